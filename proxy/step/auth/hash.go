package auth

import (
	"strings"

	"github.com/GehirnInc/crypt"
	_ "github.com/GehirnInc/crypt/apr1_crypt" // registers itself
	_ "github.com/GehirnInc/crypt/sha256_crypt"
	_ "github.com/GehirnInc/crypt/sha512_crypt"
	"golang.org/x/crypto/bcrypt"
)

// matches reports whether a password matches a hash. It accepts the salted hashes that htpasswd
// makes: bcrypt, apr1, and SHA-256 and SHA-512 of crypt(3). Most take milliseconds.
func matches(hash, password string) bool {
	if strings.HasPrefix(hash, "$2") {
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	}
	for prefix, kind := range map[string]crypt.Crypt{"$apr1$": crypt.APR1, "$5$": crypt.SHA256, "$6$": crypt.SHA512} {
		if strings.HasPrefix(hash, prefix) {
			return kind.New().Verify(hash, []byte(password)) == nil
		}
	}
	return false
}
