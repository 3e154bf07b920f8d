package advice

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAnUnnamedSessionCookieIsWorthAWarningOnlyWithOwners(t *testing.T) {
	login := &config.ForwardAuth{URL: "http://192.0.2.1/"}
	c := config.Config{Listeners: []config.Listener{{
		Name:   "web",
		Routes: []config.Route{{Name: "staff", Auth: &config.Auth{Forward: login}}},
	}}}
	if got := unnamedSessions(c); got != nil {
		t.Errorf("without owners: %q", got)
	}
	c.Owners = []config.Owner{{Name: "shop"}}
	if got := unnamedSessions(c); len(got) != 1 || !strings.Contains(got[0], "web/staff") {
		t.Errorf("with an owner: %q", got)
	}
	login.RequestHeaders = map[string]string{"Cookie": "sso=${cookie.sso}"}
	if got := unnamedSessions(c); got != nil {
		t.Errorf("with its name: %q", got)
	}
}
