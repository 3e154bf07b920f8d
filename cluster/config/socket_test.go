package config_test

import "github.com/pharos-lb/pharos/cluster/config"

import "testing"

func TestEndpointsOfServers(t *testing.T) {
	for text, want := range map[string]struct {
		endpoint     config.Endpoint
		socket, host string
		port         uint16
	}{
		"/run/App.sock":        {"unix:/run/App.sock", "/run/App.sock", "", 0},
		"unix@/run/App.sock":   {"unix:/run/App.sock", "/run/App.sock", "", 0},
		"unix:///run/App.sock": {"unix:/run/App.sock", "/run/App.sock", "", 0},
		"unix:/run/app:80":     {"unix:/run/app:80", "/run/app:80", "", 0},
		"Unix:80":              {"unix:80", "", "unix", 80},
		"10.0.0.1:80":          {"10.0.0.1:80", "", "", 80},
	} {
		var e config.Endpoint
		e.SetCanonical(text, "server_address")
		host, port := e.Split()
		if e != want.endpoint || e.Socket() != want.socket || e.Host() != want.host || port != want.port {
			t.Errorf("%s: %s with socket %q, host %q and port %d; want %+v", text, e, e.Socket(), e.Host(), port, want)
		}
		if want.socket != "" && host != string(e) {
			t.Errorf("%s is shown as %s", e, host)
		}
	}
}

func TestTheKernelLeavesUnixSocketsToTheProcess(t *testing.T) {
	c := config.Config{
		Listeners: []config.Listener{{Name: "db", Protocol: config.ProtocolTCP, Dataplane: config.DataplaneAuto, Pool: "db"}},
		Pools:     []config.Pool{{Name: "db", Servers: []config.Server{{Name: "a", Address: "10.0.0.1:5432"}, {Name: "b", Address: "unix:/run/db.sock"}}}},
	}
	const want = "pools[0].servers[1].address is a unix socket, which needs the user-space proxy to connect to it"
	if got := c.Index().Unforwardable("db"); len(got) != 1 || got[0] != want {
		t.Errorf("%q, want %q", got, want)
	}
}
