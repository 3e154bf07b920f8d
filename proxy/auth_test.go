package proxy

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/crypto/bcrypt"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/cache"
)

// telling answers with the name of the user, as the proxy names it.
func telling(w http.ResponseWriter, r *http.Request) {
	_, _ = io.WriteString(w, strings.Join(r.Header.Values("X-User"), "+"))
}

// authServer keeps no connection open. The end of a test would wait for ten seconds until an idle one is closed.
func authServer(t *testing.T, h http.HandlerFunc) netip.AddrPort {
	return webServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		h(w, r)
	})
}

func TestUsersWithPasswords(t *testing.T) {
	var users []string
	for i := range 8 {
		hash, err := bcrypt.GenerateFromPassword([]byte(fmt.Sprint("secret", i)), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		users = append(users, fmt.Sprintf("user%d:%s", i, hash))
	}
	config := oneHTTPS(t, telling)
	config.Listeners[0].HTTP.Log = true
	config.Listeners[0].Unrouted = []step.Step{auth.NewBasic(model.BasicAuth{Realm: "staff", Users: users}, "X-User")}
	config.Listeners[0].Routes = []Route{{
		Name: "open", Match: route.Rule{Path: "/open", PathKind: route.Prefix}, Targets: []Target{{Pool: "web", Weight: 1}},
	}}
	config.Listeners[0].HTTP.Identity = []string{"X-User"}
	out := new(lockedBuffer)
	p := startWith(t, Options{AccessLog: accesslog.New(out)}, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		get := func(path, name, password string) (status int, body, challenge string) {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+listening(p)+path, http.NoBody)
			if err != nil {
				t.Error(err)
				return
			}
			req.Header.Set("X-User", "root") // which is a lie
			if name != "" {
				req.SetBasicAuth(name, password)
			}
			res, err := c.Do(req)
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = res.Body.Close() }()
			b, err := io.ReadAll(res.Body)
			if err != nil {
				t.Error(err)
			}
			return res.StatusCode, string(b), res.Header.Get("WWW-Authenticate")
		}
		var all sync.WaitGroup
		for i := range len(users) {
			all.Go(func() {
				name := fmt.Sprint("user", i)
				for range 5 {
					if status, body, _ := get("/", name, fmt.Sprint("secret", i)); status != 200 || body != name {
						t.Errorf("%s gets %d, %q", name, status, body)
					}
					if status, _, challenge := get("/", name, fmt.Sprint("secret", i+1)); status != 401 || challenge != `Basic realm="staff", charset="UTF-8"` {
						t.Errorf("%s with another's password gets %d, %s", name, status, challenge)
					}
				}
			})
		}
		all.Wait()
		if status, _, challenge := get("/", "", ""); status != 401 || challenge == "" {
			t.Errorf("nobody gets %d, %s", status, challenge)
		}
		if status, body, _ := get("/open", "", ""); status != 200 || body != "" {
			t.Errorf("a route for everybody says %d, %q", status, body)
		}
	})
	proxytest.Eventually(t, "the log names the user", func() bool {
		return slices.ContainsFunc(out.lines(t), func(line map[string]any) bool { return line["user"] == "user7" && line["status"] == 200.0 })
	})
	for _, line := range out.lines(t) {
		if said := fmt.Sprint(line); strings.Contains(said, "secret") || strings.Contains(said, "root") {
			t.Errorf("the log has a password, or what a client claims: %s", said)
		}
	}
}

// variables shows some fields as a server sees them that follows CGI, such as PHP.
func variables(r *http.Request) string {
	all := map[string][]string{}
	for name, values := range r.Header {
		name = strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		all[name] = append(all[name], values...)
	}
	return fmt.Sprint(all["X_USER"], all["API_KEY"], all["X_ORIGINAL_METHOD"])
}

func TestAnUnderscoreDoesNotForgeAUser(t *testing.T) {
	password := rand.Text()
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	judge := authServer(t, func(w http.ResponseWriter, r *http.Request) { w.Header().Set("X-User", "saw "+variables(r)) })
	forward := auth.NewForward(model.ForwardAuth{URL: "http://" + judge.String(), Timeout: patience, Headers: []string{"X-User"}}, "X-User")
	for _, tt := range []struct {
		name        string
		step        step.Step
		underscores frontend.Underscores
		want        string
	}{
		{"no login", &step.Rewrite{}, frontend.KeepUnderscores, "[] [7] [PUT]"},
		{"a password", auth.NewBasic(model.BasicAuth{Realm: "staff", Users: []string{"ann:" + string(hash)}}, "X-User"), frontend.KeepUnderscores, "[ann] [7] [PUT]"},
		{"another server", forward, frontend.KeepUnderscores, "[saw [] [7] [GET]] [7] [PUT]"},
		{"a listener that drops such fields", forward, frontend.DropUnderscores, "[saw [] [] [GET]] [] []"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			config := oneListener(HTTP, backend.Server{Name: "a", Weight: 1, Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.WriteString(w, variables(r))
			})})
			config.Listeners[0].Unrouted, config.Listeners[0].HTTP.Underscores = []step.Step{tt.step}, tt.underscores
			config.Listeners[0].HTTP.Identity = []string{"X-User"}
			got := curl(t, "-u", "ann:"+password, "-H", "x_user: root", "-H", "api_key: 7", "-H", "X-Original_Method: PUT", "http://"+listening(start(t, config))+"/")
			if got != tt.want {
				t.Errorf("the server sees %s, want %s", got, tt.want)
			}
		})
	}
}

func TestEachUserGetsTheOwnRenewedSessionWithACachedPage(t *testing.T) {
	judge := authServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Set-Cookie"] = []string{"a=" + r.Header.Get("X-Key"), "b=" + r.Header.Get("X-Key")}
	})
	config := oneListener(HTTP, backend.Server{Name: "a", Weight: 1, Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "public, max-age=86400")
		_, _ = io.WriteString(w, "made for "+r.Header.Get("X-Key"))
	})})
	config.Listeners[0].Unrouted = []step.Step{
		auth.NewForward(model.ForwardAuth{URL: "http://" + judge.String(), Timeout: patience, ClientHeaders: []string{"Set-Cookie"}}, "X-User"),
		&cache.Step{MaxSize: 1 << 20, MaxObject: 1 << 20, Known: true, Ignore: []model.CacheField{model.IgnoreSetCookie}, Store: cache.NewStore(1 << 20)},
	}
	p := start(t, config)
	for _, user := range []string{"ann", "bob"} {
		got := curl(t, "-i", "-H", "X-Key: "+user, "http://"+listening(p)+"/")
		if strings.Count(got, "Set-Cookie") != 2 || strings.Count(got, "="+user) != 2 || !strings.HasSuffix(got, "made for ann") {
			t.Errorf("%s gets:\n%s", user, got)
		}
	}
}

// The other server decides, as with nginx's auth_request and Traefik's ForwardAuth.
func TestAnotherServerKnowsTheUsers(t *testing.T) {
	judge := webServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-User") != "" || r.Header.Get("X-Forwarded-Method") != http.MethodPost || r.Header.Get("X-Forwarded-Proto") != "https" || r.Header.Get("X-Forwarded-Uri") != "/a?b=c" {
			t.Errorf("it is asked with %v", r.Header)
		}
		switch cookie, err := r.Cookie("session"); {
		case err != nil:
			w.Header().Set("Location", "https://login.example/")
			w.Header().Add("Set-Cookie", "a=1")
			w.Header().Add("Set-Cookie", "b=2")
			w.WriteHeader(http.StatusFound)
			_, _ = io.WriteString(w, "log in")
		case cookie.Value == "broken":
			panic(http.ErrAbortHandler)
		default:
			w.Header().Set("X-User", cookie.Value)
		}
	})
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%s: %s", r.Header.Values("X-User"), b)
	})
	config.Listeners[0].Unrouted = []step.Step{auth.NewForward(model.ForwardAuth{URL: "http://" + judge.String() + "/verify", Timeout: patience, Headers: []string{"X-User"}}, "X-User")}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		for _, tt := range []struct {
			session, want string
		}{
			{"alice", "200 [alice]: hello"},
			{"bob", "200 [bob]: hello"},
			{"", "302 log in"},
			{"broken", "503 503 Service Unavailable\n"},
		} {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+listening(p)+"/a?b=c", strings.NewReader("hello"))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("X-User", "root")
			if tt.session != "" {
				req.AddCookie(&http.Cookie{Name: "session", Value: tt.session})
			}
			res, err := c.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if got := fmt.Sprintf("%d %s", res.StatusCode, b); err != nil || got != tt.want {
				t.Errorf("session %q gets %q (%v), want %q", tt.session, got, err, tt.want)
			}
			if tt.session == "" && (res.Header.Get("Location") == "" || len(res.Header.Values("Set-Cookie")) != 2) {
				t.Errorf("the client is not sent to log in: %v", res.Header)
			}
		}
	})
}

func TestNobodyPassesWithoutAnAnswerOfTheOtherServer(t *testing.T) {
	config := oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, telling), Weight: 1})
	config.Listeners[0].Unrouted = []step.Step{auth.NewForward(model.ForwardAuth{URL: "http://" + deadAddress(t).String(), Timeout: time.Second}, "X-User")}
	config.Listeners[0].HTTP.Log = true
	out := new(lockedBuffer)
	p := startWith(t, Options{AccessLog: accesslog.New(out)}, config)
	if got := curl(t, "-w", "%{http_code}", "-o", "/dev/null", "http://"+listening(p)+"/"); got != "503" {
		t.Errorf("the client gets %s", got)
	}
	proxytest.Eventually(t, "the cause is in the access log", func() bool {
		return slices.ContainsFunc(out.lines(t), func(line map[string]any) bool {
			return line["why"] == "auth-unanswered" && strings.Contains(fmt.Sprint(line["fields"]), "auth_error:dial tcp")
		})
	})
}

func TestCurlSendsAPassword(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("sécret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	config := oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, telling), Weight: 1})
	config.Listeners[0].Unrouted = []step.Step{auth.NewBasic(model.BasicAuth{Realm: "staff", Users: []string{"alice:" + string(hash)}}, "X-User")}
	p := start(t, config)
	// Of HTTP/2 by prior knowledge, curl 7.88 cannot send a second request.
	for version, way := range map[string]string{"--http1.1": "--anyauth", "--http2-prior-knowledge": "--basic"} {
		if got := curl(t, version, way, "-u", "alice:sécret", "http://"+listening(p)+"/"); got != "alice" {
			t.Errorf("curl %s gets %q", version, got)
		}
	}
}

func TestUsersWithTokens(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	keys := webServer(t, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "one"}}})
	})
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "one"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	config := oneHTTPS(t, telling)
	config.Listeners[0].Unrouted = []step.Step{auth.NewJWT(model.JWTAuth{Keys: "http://" + keys.String(), Claim: "sub"}, "X-User")}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		var all sync.WaitGroup
		for i := range 8 {
			name := fmt.Sprint("user", i)
			token, err := jwt.Signed(signer).Claims(map[string]any{"sub": name, "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
			if err != nil {
				t.Fatal(err)
			}
			all.Go(func() {
				for _, tt := range []struct{ token, want string }{{token, "200 " + name}, {token, "200 " + name}, {token[:len(token)-8], "401 401 Unauthorized\n"}} {
					req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+listening(p)+"/", http.NoBody)
					if err != nil {
						t.Error(err)
						return
					}
					req.Header.Set("Authorization", "Bearer "+tt.token)
					res, err := c.Do(req)
					if err != nil {
						t.Error(err)
						return
					}
					b, err := io.ReadAll(res.Body)
					_ = res.Body.Close()
					if got := fmt.Sprintf("%d %s", res.StatusCode, b); err != nil || got != tt.want {
						t.Errorf("%s gets %q (%v), want %q", name, got, err, tt.want)
					}
				}
			})
		}
		all.Wait()
	})
}
