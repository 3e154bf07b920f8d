//test:timed
package formation

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

// peerDirVariable makes the test binary a peer that can be killed.
const peerDirVariable = "PHAROS_TEST_PEER_DIR"

func TestMain(m *testing.M) {
	stretching = 1
	if dir := os.Getenv(peerDirVariable); dir != "" {
		fmt.Println("started")
		if missing, err := Continue(context.Background(), dir, Input{}, func(string) {}); missing != "" || err != nil {
			fmt.Fprintln(os.Stderr, missing, err)
			os.Exit(1)
		}
		return
	}
	netnstest.Run(m, netnstest.LoUp)
}

const document = `
vips: [{name: web, addresses: [198.51.100.1]}]
neighbors: [{name: tor, address: 10.0.1.1, asn: 65000, local_asn: 65010, password: PASSWORD, nodes: [n1]}]
`

// machine is a data directory with the settings for it.
type machine struct {
	Settings
	dir string
}

var networks atomic.Int32

// newMachines returns three blank machines on addresses that no other test has. The first is the founder.
func newMachines(t *testing.T) []*machine {
	t.Parallel()
	network, secret := networks.Add(1), []byte(rand.Text())
	var peers []netip.AddrPort
	for i := range 3 {
		peers = append(peers, netip.MustParseAddrPort(fmt.Sprintf("127.0.%d.%d:7443", network, i+1)))
	}
	var all []*machine
	for i, address := range peers {
		all = append(all, &machine{Settings{Name: fmt.Sprint("n", i+1), Address: address, Peers: peers, Secret: secret}, filepath.Join(t.TempDir(), "data")})
	}
	return all
}

// attempt is one run of Form.
type attempt struct {
	progress chan Progress
	ended    chan struct{}
	err      error
	stop     func()
}

func (m *machine) start(t *testing.T) *attempt {
	t.Helper()
	if _, err := Request(m.dir, m.Settings); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	a := &attempt{progress: make(chan Progress, 1000), ended: make(chan struct{})}
	a.stop = func() { cancel(); <-a.ended }
	t.Cleanup(a.stop)
	go func(s Settings) {
		defer close(a.ended)
		_, a.err = Form(ctx, m.dir, s, func(p Progress) error { a.progress <- p; return nil })
	}(m.Settings)
	return a
}

// sees waits for a round with such a result.
func (a *attempt) sees(t *testing.T, what string, wanted func(Progress) bool) Progress {
	t.Helper()
	for {
		select {
		case p := <-a.progress:
			if wanted(p) {
				return p
			}
		case <-a.ended:
			t.Fatalf("it ended with %v before it saw %s", a.err, what)
		}
	}
}

func anyRound(Progress) bool { return true }

func succeed(t *testing.T, attempts ...*attempt) {
	t.Helper()
	for _, a := range attempts {
		if <-a.ended; a.err != nil {
			t.Fatal(a.err)
		}
	}
}

// oneCluster checks that the machines are members of the same cluster, that each has a log, and that no
// secret is left.
func oneCluster(t *testing.T, machines []*machine) {
	t.Helper()
	var first *security.Identity
	for i, m := range machines {
		identity, err := security.Load(m.dir)
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = identity
		}
		if identity.Name() != m.Name || identity.Fingerprint() != first.Fingerprint() {
			t.Errorf("%s is %s of cluster %s, want cluster %s", m.Name, identity.Name(), identity.ClusterID(), first.ClusterID())
		}
		if has, err := store.HasState(m.dir); !has || err != nil {
			t.Errorf("%s has a log: %t, %v", m.Name, has, err)
		}
		if file, err := nodefile.Load(m.dir); err != nil || List(PeersOf(file)) != List(m.Peers) {
			t.Errorf("the node file of %s: %+v, %v", m.Name, file, err)
		}
		if Unfinished(m.dir) {
			t.Errorf("%s still has its secret", m.Name)
		}
	}
}

// runs answers on the control port as the node of m does.
func (m *machine) runs(t *testing.T) (stop func()) {
	t.Helper()
	identity, err := security.Load(m.dir)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", m.Address.String())
	if err != nil {
		t.Fatal(err)
	}
	mux := security.NewMux(security.MuxConfig{Listener: listener, Identity: identity, Refused: func(_ net.Addr, reason error) {
		t.Errorf("%s audits a refusal: %v", m.Name, reason)
	}})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = mux.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}
