package plan

import (
	"fmt"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

func TestTokenKeysByPlainHTTPNeedASetting(t *testing.T) {
	config := func(jwt string) config.Config {
		t.Helper()
		c, err := config.ParseWith(nil, "cluster.yaml", fmt.Appendf(nil, `
vips: [{name: web, addresses: [198.51.100.1], mode: arp}]
listeners: [{name: web, vip: web, port: 80, protocol: http, routes: [{name: api, respond: {status: 200}, auth: {jwt: {%s}}}]}]`, jwt))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	const plain, secure = `keys: "http://10.0.0.5/keys"`, `keys: "https://login.example/keys"`
	for _, tt := range []struct {
		name    string
		stored  []string // the versions of the cluster
		jwt     string
		refused bool
	}{
		{"HTTPS", nil, secure, false},
		{"HTTP", nil, plain, true},
		{"a name that begins like loopback", nil, `keys: "http://127.0.0.1.example/keys"`, true},
		{"with the setting", nil, plain + ", allow_http: true", false},
		{"loopback", nil, `keys: "http://127.0.0.1:8080/keys"`, false},
		{"loopback by IPv6", nil, `keys: "http://[::1]/keys"`, false},
		{"localhost", nil, `keys: "http://localhost/keys"`, false},
		{"stored by an earlier release", []string{plain}, plain + ", claim: email", false},
		{"a rollback to that", []string{plain, secure}, plain, false},
		{"another address than the stored one", []string{plain}, `keys: "http://10.0.0.6/keys"`, true},
		{"the setting is removed", []string{plain + ", allow_http: true"}, plain, true},
	} {
		state := fsm.New()
		for _, jwt := range tt.stored {
			state, _ = state.Apply(fsm.Command{Note: &fsm.Note{Keep: 10}, ApplyConfig: &fsm.ApplyConfig{Config: config(jwt)}})
		}
		faults := plainKeyRefusals(config(tt.jwt), state)
		if refused := len(faults) == 1 && faults[0].Path == "listeners[0].routes[0].auth.jwt.keys"; refused != tt.refused {
			t.Errorf("%s: got %v, want a refusal: %v", tt.name, faults, tt.refused)
		}
	}
	if c := config(plain); len(Refusals(c)) != 1 || len(advice.For(c)) != 1 {
		t.Errorf("without a cluster, got the refusals %v and the advice %v, want one of each", Refusals(c), advice.For(c))
	}
}
