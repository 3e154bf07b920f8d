package credentials

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/node/tasks"
)

// certified returns a node that has what its certificates need.
func certified(t *testing.T, dir string, identity *security.Identity) *Maintainer {
	t.Helper()
	members, err := member.New(member.Config{Name: identity.Name(), BindAddr: netip.MustParseAddrPort("192.0.2.1:7946"), SecretKeys: identity.GossipKeys()})
	if err != nil {
		t.Fatal(err)
	}
	return &Maintainer{Dir: dir, Identity: identity, Members: members, Logger: slog.New(slog.DiscardHandler)}
}

// A node that runs for years must not lose its cluster to the date: certificates are
// valid for one.
func TestANodeOutlivesItsCertificate(t *testing.T) {
	const year = 365 * 24 * time.Hour
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		identity, err := security.Create(dir, "n1")
		if err != nil {
			t.Fatal(err)
		}
		n := certified(t, dir, identity)
		renew := func(ctx context.Context) {
			if err := n.RenewCertificate(ctx); err != nil {
				t.Error(err)
			}
		}
		stop := tasks.Start(t.Context(), renew)
		time.Sleep(2*year + year/2)
		synctest.Wait()
		if identity, err = security.Load(dir); err != nil {
			t.Fatal(err)
		}
		if end := identity.NotAfter(); time.Until(end) < year/4 {
			t.Errorf("it ends in %v", time.Until(end))
		}
		if trouble := n.Trouble(); trouble != "" {
			t.Errorf("trouble: %v", trouble)
		}

		// An expired certificate that cannot be renewed is reported, and renewed as soon as that is possible.
		stop()
		file, key := filepath.Join(security.Path(dir), "node.crt"), filepath.Join(security.Path(dir), "node.key")
		ending, err := security.Certify(dir, time.Second)
		if err := errors.Join(err, os.WriteFile(file, ending, 0o600)); err != nil {
			t.Fatal(err)
		}
		if end := n.Identity.NotAfter(); time.Until(end) > time.Second { // as a handshake looks
			t.Fatalf("it ends in %v", time.Until(end))
		}
		if err := os.Rename(key, key+".away"); err != nil {
			t.Fatal(err)
		}
		defer tasks.Start(t.Context(), renew)()
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if trouble := n.Trouble(); !strings.Contains(trouble, "this node's certificate expired at") {
			t.Errorf("trouble: %s", trouble)
		}
		if err := os.Rename(key+".away", key); err != nil {
			t.Fatal(err)
		}
		time.Sleep(renewAgain)
		synctest.Wait()
		if end := n.Identity.NotAfter(); time.Until(end) < year/2 || n.Trouble() != "" {
			t.Errorf("it ends in %v; trouble: %s", time.Until(end), n.Trouble())
		}
	})
}

// Two nodes run for years, and connect to each other every week. No connection fails, although each
// certificate is valid for one year. The expiry of the CA is announced a year before, and a
// rotation puts it off.
//
//test:norace
func TestNodesConnectForYears(t *testing.T) {
	const day = 24 * time.Hour
	folder := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var nodes []*Maintainer
		first, err := security.Create(filepath.Join(folder, "n1"), "n1")
		if err != nil {
			t.Fatal(err)
		}
		files, err := security.ClusterFiles(filepath.Join(folder, "n1"))
		if err != nil {
			t.Fatal(err)
		}
		second, err := security.Adopt(filepath.Join(folder, "n2"), "n2", files)
		if err != nil {
			t.Fatal(err)
		}
		for _, identity := range []*security.Identity{first, second} {
			nodes = append(nodes, certified(t, filepath.Join(folder, identity.Name()), identity))
		}
		run := func() (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			var group sync.WaitGroup
			for _, n := range nodes {
				group.Go(func() { _ = n.RenewCertificate(ctx) })
			}
			synctest.Wait()
			return func() {
				cancel()
				group.Wait()
			}
		}
		connect := func(from, to *Maintainer) error {
			client, server := net.Pipe()
			defer client.Close()
			defer server.Close()
			answered := make(chan error, 1)
			go func() {
				conn := tls.Server(server, to.Identity.ServerTLS())
				_, err := conn.Write([]byte("hello"))
				answered <- err
			}()
			conn := tls.Client(client, from.Identity.ClientTLS(to.Identity.Name(), security.ProtoRaft))
			_, err := conn.Read(make([]byte, 5))
			_ = client.Close()
			return errors.Join(err, <-answered)
		}
		ends := first.AuthorityEnds()
		warned := time.Time{}
		stop := run()
		for week := range 52*2 + 50 {
			if week == 52*2 {
				stop()
				time.Sleep(6*365*day + 300*day) // they are off
				stop = run()
			}
			time.Sleep(7 * day)
			if err := errors.Join(connect(nodes[0], nodes[1]), connect(nodes[1], nodes[0])); err != nil {
				t.Fatalf("in week %d: %v", week, err)
			}
			if text := CAWarning(first.AuthorityEnds(), time.Now()); text != "" && warned.IsZero() {
				warned = time.Now()
				if !strings.Contains(text, "pharos ca rotate") {
					t.Errorf("the warning is %q", text)
				}
			}
		}
		if left := ends.Sub(warned); left < 357*day || left > 365*day {
			t.Errorf("the end of the CA was announced %v before", left)
		}
		began, err := first.NewRotation(fsm.Authority)
		if err != nil {
			t.Fatal(err)
		}
		for step := fsm.StepLearn; step <= fsm.StepForget; step++ {
			for _, n := range nodes {
				if err := n.Identity.Rotate(fsm.Rotation{ID: began.ID, Secret: fsm.Authority, Sealed: began.Sealed, Step: step}); err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(connect(nodes[0], nodes[1]), connect(nodes[1], nodes[0])); err != nil {
					t.Fatalf("after step %d of %s: %v", step, n.Identity.Name(), err)
				}
			}
		}
		time.Sleep(365 * day)
		if err := connect(nodes[0], nodes[1]); err != nil {
			t.Errorf("a year after the rotation: %v", err)
		}
		if text := CAWarning(first.AuthorityEnds(), time.Now()); text != "" {
			t.Error(text)
		}
		stop()
	})
}
