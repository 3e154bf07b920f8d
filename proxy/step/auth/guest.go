package auth

import (
	"bytes"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// A guest is an owner with routes in the platform's listener. The platform's logins decide on a guest's requests too, but
// the guest's servers learn only the user's name: neither the credentials, nor what the login adds for the platform's servers.

// NewForGuests is like [New], for the requests of guests.
func NewForGuests(a *config.Auth) step.Step {
	s := New(a)
	if l, is := s.(interface{ serveGuests() }); is {
		l.serveGuests()
	}
	return s
}

// IsForGuests reports whether a step is a result of [NewForGuests].
func IsForGuests(s step.Step) bool {
	l, is := s.(interface{ servesGuests() bool })
	return is && l.servesGuests()
}

func (l *login) serveGuests()      { l.forGuests = true }
func (l login) servesGuests() bool { return l.forGuests }

// admit lets a request of a user pass.
func (b *Basic) admit(user string) step.Result {
	result := identified(user, b.userHeader)
	if b.forGuests {
		result.RequestEdits.Remove = authorization
	}
	return result
}

var authorization = []string{"Authorization"}

func (j *JWT) serveGuests() {
	j.forGuests = true
	j.ClaimHeaders = nil // The listener removes the client's own.
}

func (f *Forward) serveGuests() {
	f.forGuests = true
	f.copied = slices.DeleteFunc(f.copied, func(field http1.Field) bool { return !http1.EqualNames(field.Name, f.userHeader) })
	for i, h := range f.serverHeaders {
		if !strings.EqualFold(h.name, f.userHeader) {
			f.serverHeaders[i].value = step.ParseText("")
		}
	}
	for _, name := range f.tokenHeaders(f.RequestHeaders) {
		f.serverHeaders = slices.Insert(f.serverHeaders, 0, textHeader{name, step.ParseText("")})
	}
}

// tokenHeaders returns the client's headers by which the authentication server may judge, in lower case. Cookie is not among
// them, since it also has the guest's own cookies.
func (q *question) tokenHeaders(configured map[string]string) []string {
	names := slices.Sorted(slices.Values(variablesIn(configured, variable.Header)))
	if q.passes([]byte("authorization")) {
		names = append(names, "authorization")
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "cookie" || !credential.Suggests(name) })
}

// gets reports whether the authentication server gets a whole header of the client, whose name is in lower case.
func (q *question) gets(name string, configured map[string]string) bool {
	return q.passes([]byte(name)) || slices.Contains(variablesIn(configured, variable.Header), name)
}

// variablesIn returns the names of the headers or cookies that some texts read.
func variablesIn(texts map[string]string, kind variable.Name) (names []string) {
	for _, text := range texts {
		pieces, _ := variable.Parse(text) // It has been validated.
		for _, p := range pieces {
			if p.Variable == kind {
				names = append(names, p.Name)
			}
		}
	}
	return names
}

// readsFields reports whether some texts read a header or a cookie.
func readsFields(texts map[string]string) bool {
	return len(variablesIn(texts, variable.Header))+len(variablesIn(texts, variable.Cookie)) > 0
}

// Secrets hides the platform's credentials from the later steps of a guest's route, and from its servers. Browsers also
// send passwords and cookies to the paths that need none, so it works whether or not a login has seen the request.
type Secrets struct {
	Sessions
	users    map[string]bool
	anyBasic bool     // An authentication server may accept basic logins, of users that only it knows.
	tokens   []string // A login removes these headers from the requests that it sees.
}

// NewSecrets returns the step for the owners' routes in a listener, or nil if the platform has no login that concerns them.
func NewSecrets(l *config.Listener, sessions Sessions) *Secrets {
	s, seen := &Secrets{Sessions: sessions, users: map[string]bool{}}, map[*config.Auth]bool{}
	add := func(a *config.Auth, onGuestHosts bool) {
		if !a.On() || seen[a] || !onGuestHosts || l.Owner != "" {
			return
		}
		switch seen[a] = true; {
		case a.JWT != nil && a.JWT.Cookie == "":
			s.tokens = append(s.tokens, "authorization")
		case a.Forward != nil:
			q := newQuestion(*a.Forward)
			s.tokens = append(s.tokens, q.tokenHeaders(a.Forward.RequestHeaders)...)
			s.anyBasic = s.anyBasic || q.gets("authorization", a.Forward.RequestHeaders)
		case a.Basic != nil:
			for _, line := range a.Basic.Users {
				name, _, _ := strings.Cut(line, ":")
				s.users[name] = true
			}
		}
	}
	add(l.Auth, true)
	guestHosts := map[string]bool{}
	for i := range l.Routes {
		for _, host := range l.Routes[i].Hosts {
			if l.Routes[i].Owner != l.Owner {
				guestHosts[strings.ToLower(host)] = true
			}
		}
	}
	shared := func(host string) bool {
		host = strings.ToLower(host)
		for i := range len(host) {
			if host[i] == '.' && guestHosts["*"+host[i:]] {
				return true
			}
		}
		return guestHosts[host] || strings.HasPrefix(host, "*")
	}
	for i := range l.Routes {
		if r := &l.Routes[i]; r.Owner == l.Owner {
			add(r.Auth, len(r.Hosts) == 0 || slices.ContainsFunc(r.Hosts, shared))
		}
	}
	if len(seen)+len(s.cookies)+len(s.servers) == 0 {
		return nil
	}
	s.tokens = slices.Compact(slices.Sorted(slices.Values(s.tokens)))
	return s
}

// Trusts reports whether a guest's login may see the credentials: it checks them itself, or asks a server of the platform
// and copies nothing of the request to another place. s may be nil.
func (s *Secrets) Trusts(a *config.Auth) bool {
	if s == nil || a == nil || a.Forward == nil {
		return true
	}
	f := a.Forward
	for _, texts := range []map[string]string{f.ServerHeaders, {"": f.SignIn}} {
		if readsFields(texts) {
			return false
		}
	}
	for name := range f.RequestHeaders { // The server might repeat any other header in its response.
		one := map[string]string{name: f.RequestHeaders[name]}
		if !hasHeader([]string{"Cookie", "Authorization"}, name) && readsFields(one) {
			return false
		}
	}
	return slices.Contains(s.servers, f.URL)
}

// Request implements [step.Step].
func (s *Secrets) Request(step.Request) step.Result { return step.Result{Withhold: s} }

// Tested implements [step.Withholder]. Of a token, a condition sees only that there is one, and its scheme.
func (s *Secrets) Tested(f http1.Field) (value []byte, shown bool) {
	value, shown = s.Shown(f)
	switch {
	case !shown || !isAmong(f.Name, s.tokens):
		return value, shown
	case len(value) > len("bearer ") && http1.EqualFold(value[:len("bearer ")], "bearer "):
		return hiddenBearer, true
	}
	return hiddenBearer[len("Bearer "):], true
}

var hiddenBearer = []byte("Bearer -")

// Shown implements [step.Withholder].
func (s *Secrets) Shown(f http1.Field) (value []byte, shown bool) {
	if http1.EqualFold(f.Name, "authorization") {
		name, _, ok := read(f.Value)
		return f.Value, !ok || !s.anyBasic && !s.users[name]
	}
	mentioned := func(name string) bool { return bytes.Contains(f.Value, []byte(name)) }
	if f.Kind != http1.Cookie || !s.unnamedCookie && !slices.ContainsFunc(s.cookies, mentioned) {
		return f.Value, true
	}
	pairs := slices.DeleteFunc(bytes.Split(f.Value, []byte(";")), func(pair []byte) bool {
		return slices.ContainsFunc(s.cookies, parseCookie(pair).isPartOf)
	})
	if s.unnamedCookie {
		pairs = withReceipts(pairs)
	}
	value = bytes.TrimLeft(bytes.Join(pairs, []byte(";")), " \t")
	return value, len(value) > 0
}
