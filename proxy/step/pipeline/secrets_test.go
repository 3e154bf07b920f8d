package pipeline

import (
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// secretsBeside returns the steps that hide a forward auth from an owner: in its listener, in another one, and in the owner's own.
func secretsBeside(t *testing.T, requestHeaders map[string]string) (all []*auth.Secrets) {
	login := &config.Auth{Forward: &config.ForwardAuth{URL: "http://192.0.2.1/", RequestHeaders: requestHeaders}}
	shop := config.Route{Name: "shop", Owner: "shop", Hosts: []string{"shop.example"}, Pool: "shop"}
	c := config.Config{Listeners: []config.Listener{
		{Name: "https", Protocol: config.ProtocolHTTP, Routes: []config.Route{shop, {Name: "staff", Path: "/staff", Auth: login}}},
		{Name: "http", Protocol: config.ProtocolHTTP, Routes: []config.Route{shop}},
		{Name: "own", Protocol: config.ProtocolHTTP, Owner: "shop", Pool: "shop"},
	}}.Effective()
	for i := range c.Listeners {
		l := New(&c.Listeners[i], Cluster{Sessions: auth.SessionsOf(c.Listeners)})
		steps := append(l.Routes, l.Unrouted)[0]
		at := slices.IndexFunc(steps, func(s step.Step) bool { _, is := s.(*auth.Secrets); return is })
		if at < 0 {
			t.Fatalf("listener %s hides nothing", c.Listeners[i].Name)
		}
		all = append(all, steps[at].(*auth.Secrets))
	}
	return all
}

func TestOwnersGetNoSessionCookieInAnyListener(t *testing.T) {
	const sent = "sso=0123456789ab; sso_0=0123456789ab; sso.1=0123456789ab; ssoC2=0123456789ab; sso_cart=0123456789ab; theme=dark"
	for _, row := range []struct{ header, value, want string }{
		{"Cookie", "sso=${cookie.sso}", "sso_cart=0123456789ab; theme=dark"},
		{"X-Language", "${cookie.lang}", "theme=dark"},
		{"Cookie", "${header.Cookie}", "theme=dark"},
		{"Cookie", "", sent},
	} {
		for i, s := range secretsBeside(t, map[string]string{row.header: row.value}) {
			if got, _ := s.Shown(http1.Field{Name: []byte("Cookie"), Value: []byte(sent), Kind: http1.Cookie}); string(got) != row.want {
				t.Errorf("with %s: %s, listener %d passes %s", row.header, row.value, i, got)
			}
		}
	}
}

func TestOwnersGetNoPasswordThatAnAuthenticationServerMayAccept(t *testing.T) {
	basic := step.Field("Authorization", "Basic YW5uOng=")
	if _, shown := secretsBeside(t, nil)[0].Shown(basic); shown {
		t.Error("the owner gets the password")
	}
	if _, shown := secretsBeside(t, map[string]string{"Authorization": ""})[0].Shown(basic); !shown {
		t.Error("the owner gets no password, although the authentication server gets none")
	}
}

func TestAReceiptIsDeletedWithItsCookie(t *testing.T) {
	s, site := secretsBeside(t, nil)[0], &url.URL{Scheme: "http", Host: "shop.example"}
	jar, _ := cookiejar.New(nil)
	set := func(cookie string) int {
		header := http.Header{}
		for _, f := range s.AppendReceipts([]http1.Field{step.Field("Set-Cookie", cookie)}, nil) {
			header.Add(string(f.Name), string(f.Value))
		}
		jar.SetCookies(site, (&http.Response{Header: header}).Cookies())
		return len(jar.Cookies(site))
	}
	for _, deletion := range []string{"state=; Max-Age=0", "state=deleted; Expires=Thu, 01 Jan 1970 00:00:01 GMT"} {
		if with, without := set("state=0123456789ab"), set(deletion); with != 2 || without != 0 {
			t.Errorf("%d cookies, and %d after %s", with, without, deletion)
		}
	}
}
