package sticky

import "time"

// Config has the settings for the persistence cookie of a pool.
type Config struct {
	Name     string // name of the cookie, a token (RFC 6265 section 4.1.1)
	Format   Format
	Preserve bool // do not replace a cookie that the server itself sets with this name

	// MaxIdle ends a session that was not used for this time, and MaxLife one
	// that is older than this, like maxidle and maxlife in HAProxy. 0 means
	// never. Both need a date in the cookie,
	// so Format must not be Plain. Sessions may end up to ClockSkew late, and
	// with MaxIdle by another sixteenth of its value.
	MaxIdle, MaxLife time.Duration

	Secure   bool
	HTTPOnly bool
	SameSite SameSite // empty: the attribute is left out
	Domain   string   // empty: the attribute is left out
	Path     string
}

// Format is the format of the cookie's value.
type Format string

// The formats.
const (
	Plain  Format = "plain"  // the server's name in clear text
	Signed Format = "signed" // the server's name and dates in clear text, with a MAC
	Hidden Format = "hidden" // the server's name and dates, encrypted
)

// SameSite is the cookie attribute of that name.
type SameSite string

// The values of SameSite. None needs Secure.
const (
	Lax    SameSite = "lax"
	Strict SameSite = "strict"
	None   SameSite = "none"
)
