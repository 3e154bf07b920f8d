package auth

import (
	"crypto/subtle"
	"strings"

	"github.com/GehirnInc/crypt"
	_ "github.com/GehirnInc/crypt/apr1_crypt" // registers itself
	_ "github.com/GehirnInc/crypt/sha256_crypt"
	_ "github.com/GehirnInc/crypt/sha512_crypt"
	"golang.org/x/crypto/bcrypt"
)

// maxPassword is the length of the longest password that crypt(3) takes. The time for its SHA hashes grows with the
// square of the length, so without a limit, one request could delay the checks of all users for seconds.
const maxPassword = 511

// matches reports whether a password matches a hash. It accepts the salted hashes that htpasswd
// makes: bcrypt, apr1, and SHA-256 and SHA-512 of crypt(3). Most take milliseconds.
func matches(hash, password string) bool {
	if strings.HasPrefix(hash, "$2") {
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	}
	for prefix, kind := range map[string]crypt.Crypt{"$apr1$": crypt.APR1, "$5$": crypt.SHA256, "$6$": crypt.SHA512} {
		if strings.HasPrefix(hash, prefix) && len(password) <= maxPassword {
			// The library's Verify takes the start of the digest for a part of the salt, if a short salt follows "rounds=".
			made, err := kind.New().Generate([]byte(password), []byte(hash[:strings.LastIndexByte(hash, '$')]))
			return err == nil && subtle.ConstantTimeCompare([]byte(made), []byte(hash)) == 1
		}
	}
	return false
}
