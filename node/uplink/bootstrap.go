package uplink

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/vip/link"
)

const fileName = "uplinks.json"

// Load returns the neighbors through which the node in dir was last reachable. Their passwords are sealed.
func Load(dir string) (proven []config.Neighbor, err error) {
	if err := statefile.Read(filepath.Join(dir, fileName), &proven); err != nil {
		return nil, fmt.Errorf("read %s: %w", filepath.Join(dir, fileName), err)
	}
	return proven, nil
}

// Save replaces the result of Load.
func Save(dir string, proven []config.Neighbor) error {
	return statefile.Write(filepath.Join(dir, fileName), proven, len(proven) == 0)
}

// LoadOpened is Load with the passwords in clear text.
func LoadOpened(dir string) ([]config.Neighbor, error) {
	proven, err := Load(dir)
	if len(proven) == 0 {
		return nil, err
	}
	identity, err := security.Load(dir)
	if err != nil {
		return nil, err
	}
	c, err := config.Config{Neighbors: proven}.MapPasswords(identity.OpenSecret)
	return c.Neighbors, err
}

// SaveSealed is Save for passwords in clear text. A new node uses the neighbors until it has the cluster's configuration.
func SaveSealed(dir string, neighbors []config.Neighbor) error {
	if len(neighbors) == 0 {
		return nil
	}
	identity, err := security.Load(dir)
	if err != nil {
		return err
	}
	return Save(dir, identity.SealConfig(config.Config{Neighbors: neighbors}).Neighbors)
}

// Of returns the neighbors to which a node announces its own addresses.
func Of(c config.Config, node string) []config.Neighbor {
	return announcers(slices.Collect(c.NeighborsOf(node)))
}

// Bootstrap announces the addresses of a machine that is not a member yet, so that it can reach the members. The methods
// of a nil Bootstrap do nothing.
type Bootstrap struct {
	speaker *bgp.Speaker
	address netip.Addr
	stop    func()
}

// Start announces the node's addresses until Stop is called. It returns nil if there is nothing to announce. The
// passwords in c must be in clear text.
func Start(c config.Config, self nodefile.Config) (*Bootstrap, error) {
	neighbors := Of(c, self.Name)
	if len(neighbors) == 0 {
		return nil, nil
	}
	interfaces, err := link.List()
	own := onLoopback(self, interfaces, plan.VIPAddresses(c))
	if len(own) == 0 {
		return nil, err
	}
	if !slices.ContainsFunc(neighbors, func(n config.Neighbor) bool { return n.LocalASN != 0 }) {
		return nil, fmt.Errorf("announce the address %s of %s: %s", own[0], self.Name, config.NoLocalASN)
	}
	p := newPeering(neighbors, self, own, interfaces)
	b := &Bootstrap{speaker: bgp.New(bgp.Config{Logger: slog.New(slog.DiscardHandler)}), address: own[0]}
	ctx, cancel := context.WithCancel(context.Background())
	state, err := plan.BGPState(config.Config{Neighbors: p.Neighbors}, self, nil)
	if err == nil {
		err = b.speaker.Reconcile(ctx, p.AddTo(state))
	}
	if err != nil {
		cancel()
		return nil, fmt.Errorf("announce the address %s: %w", b.address, err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = b.speaker.Run(ctx) // Trouble reports that there is no session.
	}()
	b.stop = func() { cancel(); <-ended }
	return b, nil
}

// Stop withdraws the addresses, and closes the sessions.
func (b *Bootstrap) Stop() {
	if b != nil {
		b.stop()
	}
}

// Trouble returns why no router has the node's address. It is nil if one has.
func (b *Bootstrap) Trouble() error {
	if b == nil {
		return nil
	}
	sessions := b.speaker.Status()
	var why []string
	for _, s := range sessions {
		if carries(sessions, s.Neighbor, b.address) {
			return nil
		}
		if s.LastError != "" {
			why = append(why, fmt.Sprintf(" (%s: %s)", s.Neighbor, s.LastError))
		}
	}
	return errors.New("no BGP neighbor has this node's address " + b.address.String() + strings.Join(why, ""))
}

// Await returns when the routes have spread so far that one of the members answers. If ctx ends first, it returns Trouble.
func (b *Bootstrap) Await(ctx context.Context, members []string) error {
	for b != nil && ctx.Err() == nil && (b.Trouble() != nil || !Reaches(ctx, members)) {
		tasks.Sleep(ctx, 100*time.Millisecond)
	}
	return b.Trouble()
}

// Reaches reports whether packets get to one of the control addresses, and back.
func Reaches(ctx context.Context, members []string) bool {
	return slices.ContainsFunc(members, func(member string) bool {
		conn, err := (&net.Dialer{Timeout: 500 * time.Millisecond}).DialContext(ctx, "tcp", member)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil || errors.Is(err, syscall.ECONNREFUSED)
	})
}
