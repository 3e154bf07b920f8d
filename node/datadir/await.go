package datadir

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// awaitEvery is how often Await checks again.
const awaitEvery = 100 * time.Millisecond

// Await waits until the node in dir can start, or returns the error of ctx. The directory
// must be complete, as "pharos init" or "pharos join" creates it. This machine must also have
// the node's addresses, which a container or a booting machine may get later. Await calls
// tell with what is missing, each time that this changes. If the node is meant to form a cluster
// with its peers, by env or otherwise, Await does that.
func Await(ctx context.Context, dir string, env formation.Input, tell func(missing string)) error {
	ticker := time.Tick(awaitEvery)
	said := ""
	tellOnce := func(missing string) {
		if missing != said {
			tell(missing)
			said = missing
		}
	}
	for {
		missing, err := formation.Continue(ctx, dir, env, tellOnce)
		if missing == "" && err == nil {
			missing, err = missingOf(dir)
		}
		if missing == "" || err != nil {
			return err
		}
		tellOnce(missing)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ticker:
		}
	}
}

// missingOf returns what a node in dir still needs to start. It is empty if nothing is
// missing. "pharos join" writes the node file last, with the other members in it. "pharos
// init" writes the node's state last.
func missingOf(dir string) (string, error) {
	const unmade = "pharos init or pharos join to create a node"
	c, err := nodefile.Load(dir)
	if lost := new(nodefile.LostError); errors.As(err, &lost) {
		return lost.Remedy(), nil // a join may be about to write it
	}
	if errors.Is(err, nodefile.ErrNoNode) {
		return unmade, nil
	}
	if err != nil {
		return "", err
	}
	if formation.Blank(dir) || formation.Unfinished(dir) || len(c.Peers) == 0 && !store.Opened(dir) && store.Lost(dir) == nil {
		return unmade, nil
	}
	for _, at := range []string{c.Address, c.Gossip} {
		host, _, err := net.SplitHostPort(at)
		if err != nil {
			return "", err
		}
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			return "this machine to have the address " + host, nil
		}
		if err == nil {
			_ = l.Close()
		}
	}
	return "", nil // the start reports all other errors
}
