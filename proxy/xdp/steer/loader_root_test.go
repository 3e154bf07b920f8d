package steer

import (
	"errors"
	"os"
	"testing"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// Without root, the whole program comes from the loader.
func TestSteeringWithoutRoot(t *testing.T) {
	if socket := os.Getenv(loader.EnvSocket); socket != "" {
		p, err := load()
		if err != nil || p.blind != nil {
			t.Fatalf("with the loader: %v, %+v", err, p)
		}
		p.close()
		t.Setenv(loader.EnvSocket, socket+"-missing")
		if _, err := load(); !errors.Is(err, loader.ErrUnavailable) {
			t.Errorf("with a loader that does not run: %v", err)
		}
		t.Setenv(loader.EnvSocket, "")
		if _, err := load(); !errors.Is(err, attach.ErrForbidden) {
			t.Errorf("without a loader: %v", err)
		}
		return
	}
	socket := xdptest.NewNet(t, "n1").Loader("n1", Object(), BlindObject())
	if out, err := xdptest.Unprivileged(t.Name(), socket).Output(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
