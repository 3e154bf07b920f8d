package advice

import (
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// unnamedSessions warns of the platform's forward auth that gets all cookies, since Pharos must then keep most of them from owners.
func unnamedSessions(c config.Config) []string {
	if len(c.Owners) == 0 {
		return nil
	}
	var places []string
	for _, l := range c.Listeners {
		if l.Owner == "" && getsAllCookies(l.Auth) {
			places = append(places, l.Name)
		}
		for _, r := range l.Routes {
			if r.Owner == "" && getsAllCookies(r.Auth) {
				places = append(places, l.Name+"/"+r.Name)
			}
		}
	}
	if len(places) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("owners get only the cookies that their servers have set, because any other may be the session of "+
		`the forward auth of %s: name that cookie in request_headers, as in Cookie: "sso=${cookie.sso}"`, some(places))}
}

func getsAllCookies(a *config.Auth) bool {
	if !a.On() || a.Forward == nil {
		return false
	}
	for name := range a.Forward.RequestHeaders {
		if strings.EqualFold(name, "cookie") {
			return false
		}
	}
	return true
}
