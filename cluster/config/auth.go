package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Auth requires authentication, and passes the user's name to the server and the access log. Set one of `basic`, `jwt`,
// `forward` and `certificate`. A route's auth replaces that of the listener and of outer routes.
// The headers that any auth of a listener sets
// (user_header, forward.headers, forward.server_headers and jwt.claim_headers) are removed from all its requests before
// routing, except for Authorization, Cookie and the headers that Pharos itself writes.
type Auth struct {
	Enabled     *bool            `json:"enabled" default:"true"` // false on a route turns off the auth of the listener and of outer routes
	Basic       *BasicAuth       `json:"basic"`                  // HTTP basic authentication, with htpasswd entries
	JWT         *JWTAuth         `json:"jwt"`                    // validation of JWT bearer tokens, such as those of OAuth 2 and OpenID Connect (OIDC)
	Forward     *ForwardAuth     `json:"forward"`                // forward authentication by an external service, as for single sign-on (SSO)
	Certificate *CertificateAuth `json:"certificate"`            // authentication by client certificate (mTLS)
	// UserHeader is the header that tells the server the user's name. A client's own value never reaches the server. With
	// `forward`, the value comes from the authentication server's response.
	UserHeader string `json:"user_header" default:"X-Forwarded-User" format:"header"`
}

// BasicAuth is HTTP basic authentication (RFC 7617). The user name and password are sent in plain text unless the
// listener uses HTTPS.
type BasicAuth struct {
	Realm string `json:"realm" default:"restricted" format:"header_value" max:"200"` // the name that browsers show in the login dialog
	// Users are htpasswd lines, as `htpasswd -nB` writes them, with bcrypt, apr1, SHA-256 or SHA-512. The cluster stores the
	// hashes encrypted.
	Users []string `json:"users" required:"true" format:"htpasswd" least:"have at least one user" max:"10000"`
}

// ForwardAuth asks an authentication server about each request, like nginx's auth_request and Traefik's ForwardAuth.
// That server gets the request's headers, plus X-Forwarded-Method, -Proto, -Host and -Uri, and X-Original-Method, -URI
// and -URL, which the client cannot supply. A 2xx status allows the request, and any other response is sent to the
// client. The client gets 503 if there is no response, or if its body is incomplete or larger than 1 MiB.
type ForwardAuth struct {
	URL     string        `json:"url" required:"true" format:"http_url"` // the URL of the authentication server
	Headers []string      `json:"headers" format:"header" max:"32"`      // headers to copy from its response into the request to the pool's server
	Timeout time.Duration `json:"timeout" default:"5s" range:"10ms..1m"` // how long the authentication server may take to respond
	// RequestHeaders are headers to set in the request to the authentication server. Their values can use variables, except
	// regex groups. A question mark before an empty ${query} at the end is omitted. An empty value removes the header.
	RequestHeaders map[string]string `json:"request_headers" keys:"header" max:"32"`
	// ServerHeaders are headers to set in the request to the pool's server, replacing the client's. Their values can use the
	// same variables as request_headers, and ${auth.NAME} for a header of the authentication server's response. An empty
	// value removes the header.
	ServerHeaders map[string]string `json:"server_headers" keys:"header" max:"32"`
	// ClientHeaders are headers to copy from the authentication server's response into the response to the client, such as
	// Set-Cookie for a renewed session. Every response gets them, including errors and redirects of Pharos itself. The cache
	// does not store them, and a response with such a cookie also gets Cache-Control: private.
	ClientHeaders []string `json:"client_headers" format:"header" max:"32"`
	// SignIn is the URL of a login page. If the authentication server responds with 401, the client is redirected there with
	// status 302. It can use the variables of server_headers, whose values are inserted without further encoding. With only
	// ${auth.Location}, the authentication server chooses the page; if it sends no Location, the client gets its response.
	SignIn string `json:"sign_in"`
}

// CertificateAuth requires a client certificate (mTLS) from a CA in the listener's tls.client_ca. The certificate must
// match at least one entry of each list that is set here, where `*` is a wildcard. Other clients get 403. The user's
// name is the common name or, without one, the first subject alternative name.
type CertificateAuth struct {
	CommonNames   []string `json:"common_names" format:"header_value" max:"1000"`  // the accepted common names (CN) of the subject
	Organizations []string `json:"organizations" format:"header_value" max:"1000"` // the accepted organizations (O) of the subject
	// Names are the accepted subject alternative names (SAN): host names, email addresses, IP addresses, and URIs such as
	// spiffe://example.com/shop.
	Names        []string `json:"names" format:"header_value" max:"1000"`
	Fingerprints []string `json:"fingerprints" format:"fingerprint" max:"1000"` // the accepted SHA-256 fingerprints of the certificate, in hexadecimal
}

// signInStart matches the addresses that cannot become an open redirect. A path such as /${query.to} could become //other.example.
var signInStart = formats.LazyRegexp(`^(?:(?:https?|\$\{scheme\})://(?:[\w.:\[\]-]|\$\{(?:host|port)\})+(?:$|[/?]|\$\{path\})|/(?:$|[^/\\$\s])|\$\{auth\.[\w-]+\}$)`)

// NotSignIn says why a text cannot be the SignIn of a ForwardAuth, or "".
func NotSignIn(text string) string {
	if !signInStart().MatchString(text) {
		return "must begin like /login or https://login.example.com/, or be ${auth.NAME}: only ${scheme}, ${host} and ${port} may stand before the path"
	}
	return ""
}

// check checks the rules for several fields together.
func (a *Auth) check(c *Checker, path string, owner authOwner) {
	if a == nil {
		return
	}
	off := a.Enabled != nil && !*a.Enabled
	if !c.Alone(path, *a, "basic", "jwt", "forward", "certificate") && !off && c.Sure(path+".enabled") {
		c.Add(path, "checks nothing: give it basic, jwt, forward or certificate")
	}
	if a.JWT != nil {
		a.checkJWT(c, path+".jwt", owner)
	}
	if f := a.Forward; f != nil {
		t := templateChecker{Checker: c, groups: noGroups, hostGroups: noGroups}
		t.fields(path+".forward.request_headers", f.RequestHeaders, early)
		t.fields(path+".forward.server_headers", f.ServerHeaders, afterAuth)
		t.text(path+".forward.sign_in", f.SignIn, afterAuth, func(sample string) string { return cmp.Or(NotSignIn(f.SignIn), formats.NotHeaderValue(sample)) })
	}
	if a.Basic != nil {
		seen := map[string]int{}
		for i, line := range a.Basic.Users {
			name, _, _ := strings.Cut(line, ":")
			if first, twice := seen[name]; twice {
				c.Add(diag.Element(path+".basic.users", i), "%s is already the name of element %d of this list", diag.Quote(name), first+1)
				continue
			}
			seen[name] = i
		}
	}
}

// checkCertificateAuth refuses to ask for certificates where clients cannot show any.
func (l Listener) checkCertificateAuth(c *Checker, path string) {
	if l.TLS != nil && l.TLS.ClientAuth != "" && l.TLS.ClientAuth != ClientAuthNone || !c.Sure(path+".tls") || l.TLS != nil && !c.Sure(path+".tls.client_auth") {
		return
	}
	refuse := func(path string, a *Auth) {
		if a != nil && a.Certificate != nil {
			c.Add(path+".auth.certificate", "needs tls.client_auth optional or require on the listener: otherwise no client sends a certificate")
		}
	}
	refuse(path, l.Auth)
	for i := range l.Routes {
		if a := l.Routes[i].Auth; a != nil {
			refuse(diag.Element(path+".routes", i), a)
		}
	}
}

// JWTAuth requires a signed JSON Web Token (JWT) in Authorization: Bearer (RFC 7519, RFC 6750). The token must have an
// expiry (exp), and clocks may differ by 60 s. Set one of `keys`, `public_keys` and `secrets`.
type JWTAuth struct {
	// Keys is the URL of the issuer's JWKS (RFC 7517). The keys are refreshed every 10 minutes while tokens arrive, and at
	// most once a second when a token matches none of them. A withdrawn key stops working within 25 minutes. While the
	// issuer is down, the last keys stay in use.
	Keys string `json:"keys" format:"http_url"`
	// AllowHTTP allows an http:// URL in `keys`. Anybody on the path to the issuer can then forge tokens. A loopback address
	// does not need it.
	AllowHTTP bool `json:"allow_http"`
	// PublicKeys are the issuer's public keys or certificates in PEM, for an issuer without a JWKS. A token may be signed
	// with any of them, so list both the old and the new key during a rotation. Only the key of a certificate is used, not
	// its validity period.
	PublicKeys string `json:"public_keys" format:"public_keys" max:"16384"`
	// Secrets is the HMAC secret with which the issuer signs (HS256, HS384 or HS512). It needs at least 32 bytes, or 48 and
	// 64 for the longer hashes (RFC 7518 section 3.2). During a rotation, write a mapping with a name for each secret.
	// Anybody who has a secret can create tokens, so prefer public keys.
	Secrets map[string]Secret `json:"secrets" single:"ok" max:"4"`
	Cookie  string            `json:"cookie" format:"token" max:"64"`          // the cookie that has the token, which must occur only once; default: the token is in Authorization
	Issuer  string            `json:"issuer" format:"header_value" max:"1024"` // the required value of the iss claim; default: any issuer that signs with these keys
	// Audience lists the accepted audiences: the aud claim must have one of them, and "*" accepts any. Default: only tokens
	// without that claim pass (RFC 7519 section 4.1.3).
	Audience []string `json:"audience" format:"header_value" max:"32"`
	// Claim is the claim that has the user's name, as a string or a number. Dots select nested claims, as in user.id.
	Claim string `json:"claim" default:"sub" format:"header_value"`
	// ClaimHeaders passes claims to the server: it maps header names to claim names. Dots select nested claims, as in
	// realm_access.roles, and the items of a list are joined by commas. The header is omitted if an item contains a comma,
	// or is an object or null, since the server would misread the list. A client's own value of such a header never reaches
	// the server, even if the token lacks the claim. Route conditions and ${header.NAME} still see the client's value, so
	// never use them to test a claim.
	ClaimHeaders map[string]string `json:"claim_headers" keys:"header" format:"header_value" max:"32"`
}

// These are the limits for the length of a shared secret, in bytes. A shorter one can be guessed from a single token.
const (
	MinTokenSecret = 32
	MaxTokenSecret = 1024
)

// authOwner names the listener or the route that has an Auth. route is empty for the listener itself.
type authOwner struct{ listener, route string }

// purpose returns the purpose for which one of the owner's token secrets is sealed.
func (o authOwner) purpose(name string) string {
	purpose := "tokens"
	if o.route != "" {
		purpose += " at route " + o.route
	}
	if purpose += " in listener " + o.listener; name != schema.SingleKey {
		purpose += " (" + name + ")"
	}
	return purpose
}

// checkJWT checks the rules for several fields of a.JWT together.
func (a Auth) checkJWT(c *Checker, p string, owner authOwner) {
	if !c.Alone(p, *a.JWT, "keys", "public_keys", "secrets") && c.Sure(p) {
		c.Add(p, "cannot verify tokens: give it keys, public_keys or secrets")
	}
	if a.JWT.Keys == "" && c.Sure(p+".keys") {
		c.Useless(p, *a.JWT, "keys only", "allow_http")
	}
	for name, secret := range a.JWT.Secrets {
		path := p + ".secrets"
		if name != schema.SingleKey {
			path = diag.Join(path, name)
			if formats.CheckName(name) != nil {
				c.Add(p+".secrets", "has a key that is not a name: write a name such as old or new before each secret")
				continue
			}
		} else if len(a.JWT.Secrets) > 1 {
			c.Add(path, "has a secret without a name: write a name before each secret")
		}
		secret, known := c.opened(path, "value", owner.purpose(name), secret)
		if known && (len(secret) < MinTokenSecret || len(secret) > MaxTokenSecret) {
			c.Add(path, "must have %d to %d bytes: make a new secret with openssl rand -hex 32, and give it to the issuer too", MinTokenSecret, MaxTokenSecret)
		}
	}
	filled := Auth{UserHeader: a.UserHeader}
	schema.FillInAll(&filled)
	taken := map[string]string{sameField(filled.UserHeader): "user_header"}
	for _, field := range slices.Sorted(maps.Keys(a.JWT.ClaimHeaders)) {
		path := diag.Join(p+".claim_headers", field)
		if other, twice := taken[sameField(field)]; twice {
			c.Add(path, "is the same header field as %s: give each claim its own field", other)
		} else if a.JWT.ClaimHeaders[field] == "" && c.Sure(path) {
			c.Add(path, "is empty, must be the name of a claim")
		}
		taken[sameField(field)] = field
	}
}

// sameField returns one spelling for all names that many servers read as the same header field.
func sameField(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// mapTokenSecrets replaces each shared secret for tokens by the result of change. It copies only the listeners and
// the lists of routes that have one, since most have none and may be very large.
func (c *Config) mapTokenSecrets(change func(purpose, secret string) (string, error)) (err error) {
	copied := false
	for i := range c.Listeners {
		if !c.Listeners[i].hasTokenSecrets() {
			continue
		}
		if !copied {
			c.Listeners, copied = slices.Clone(c.Listeners), true
		}
		l := &c.Listeners[i]
		if l.Auth, err = l.Auth.mapSecrets(authOwner{listener: l.Name}, change); err != nil {
			return err
		}
		l.Routes = slices.Clone(l.Routes)
		for k := range l.Routes {
			r := &l.Routes[k]
			if r.Auth, err = r.Auth.mapSecrets(authOwner{l.Name, r.Name}, change); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *Listener) hasTokenSecrets() bool {
	for i := range l.Routes {
		if l.Routes[i].Auth.hasSecrets() {
			return true
		}
	}
	return l.Auth.hasSecrets()
}

// On reports whether there is a login. a may be nil.
func (a *Auth) On() bool { return a != nil && (a.Enabled == nil || *a.Enabled) }

// HasSealedSecrets reports whether the login has a secret that opens only in its present place. a may be nil.
func (a *Auth) HasSealedSecrets() bool {
	return a.hasSecrets() && slices.ContainsFunc(slices.Collect(maps.Values(a.JWT.Secrets)), func(s Secret) bool {
		return strings.HasPrefix(string(s), credential.SealedPrefix)
	})
}

func (a *Auth) hasSecrets() bool { return a != nil && a.JWT != nil && len(a.JWT.Secrets) > 0 }

// mapSecrets returns a copy in which each secret is replaced by the result of change, or a itself if it has none.
func (a *Auth) mapSecrets(owner authOwner, change func(purpose, secret string) (string, error)) (*Auth, error) {
	if !a.hasSecrets() {
		return a, nil
	}
	own, jwt := *a, *a.JWT
	own.JWT, jwt.Secrets = &jwt, make(map[string]Secret, len(a.JWT.Secrets))
	for _, name := range slices.Sorted(maps.Keys(a.JWT.Secrets)) {
		changed, err := change(owner.purpose(name), string(a.JWT.Secrets[name]))
		if err != nil {
			return nil, fmt.Errorf("secret for %s: %w", owner.purpose(name), err)
		}
		jwt.Secrets[name] = Secret(changed)
	}
	return &own, nil
}
