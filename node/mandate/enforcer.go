package mandate

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// Now returns the time since the machine's start, which is the same in all of its processes and includes suspensions.
func Now() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // Linux has had this clock since 2.6.39.
	return time.Duration(t.Nano())
}

const (
	// readEvery is how often a process without the control plane reads the lease.
	readEvery = 25 * time.Millisecond
	// Settle is the time in which all processes of a node follow a new lease.
	Settle = 4 * readEvery
)

// Enforcer passes leases to the proxy, and ends them on time. During and after an upgrade, a node has several processes with
// connections. The one with the control plane writes its lease to a file, and the others follow that.
type Enforcer struct {
	path  string
	write func(path string, data []byte)
	apply func(map[string]pool.Mandate)
	wake  chan struct{}

	writing sync.Mutex // It is taken before mu.

	mu      sync.Mutex
	lease   written
	applied map[string]pool.Mandate
	end     *time.Timer // It is not a part of Run, which may wait for the disk. nil: there was no lease yet.
	decides bool
	unsaved bool
	assumed bool // See Inherit.
}

// written is the content of the file.
type written struct {
	Lease
	At time.Duration `json:"at"`
}

// FileName is the name of an Enforcer's file in the data directory.
const FileName = "active.json"

// WriteFile replaces an Enforcer's file. It does not wait for the disk, since the other processes must see a new lease
// within Settle. It ignores errors: their lease then lapses.
func WriteFile(path string, data []byte) { _ = atomicfile.WriteUnsynced(path, data, 0o600) }

// NewEnforcer returns an Enforcer with its file at path. write replaces that file, and apply gives the mandates to the proxy.
func NewEnforcer(path string, write func(path string, data []byte), apply func(map[string]pool.Mandate)) *Enforcer {
	return &Enforcer{path: path, write: write, apply: apply, wake: make(chan struct{}, 1)}
}

// Inherit starts with the lease of the process that this one replaces. If that writes none, it is of a release without
// leases. Then the agreed servers count as granted until Decide.
func (k *Enforcer) Inherit(agreed map[string]pool.Mandate) {
	w, ok := k.read()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.assumed = !ok; k.assumed {
		w = written{Lease{map[string]pool.Mandate{}, Now() + Term}, 0}
		for name, m := range agreed {
			m.Right = pool.Granted
			w.Pools[name] = m
		}
	}
	k.take(w)
}

// NeverLeased reports whether no lease was ever written to the data directory. If the directory has an active server nonetheless,
// a release without leases has stored it, and a node that starts alone serves it as that release did, until it finds a leader.
func (k *Enforcer) NeverLeased() bool {
	_, err := os.Stat(k.path)
	return errors.Is(err, os.ErrNotExist)
}

// Decide says whether this process has the control plane, and so calls Set. It returns the present lease, once that is in the
// file: a later write could replace the lease of the next process.
func (k *Enforcer) Decide(decides bool) Lease {
	k.save()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.decides, k.assumed = decides, false
	k.wakeUp()
	return k.lease.Lease
}

// Set replaces the lease. The proxy has it when Set returns.
func (k *Enforcer) Set(l Lease) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := Now()
	// A lapsed lease is written again and again, so that the next process does not take the file for a leftover.
	if maps.Equal(l.Pools, k.lease.Pools) && (len(l.Pools) == 0 || l.Until == k.lease.Until && now-k.lease.At < time.Second) {
		return
	}
	k.unsaved = true
	k.take(written{l, now})
}

// take makes w the lease. The caller holds k.mu.
func (k *Enforcer) take(w written) {
	k.lease = w
	k.enforce()
	k.wakeUp()
}

// enforce gives the proxy the mandates of this moment. The caller holds k.mu.
func (k *Enforcer) enforce() {
	if k.end != nil {
		k.end.Stop()
	}
	left, mandates := k.lease.Until-Now(), maps.Clone(k.lease.Pools)
	for name, m := range mandates {
		if left <= 0 && m.Right != pool.Alone {
			m.Right = pool.Lapsed
			mandates[name] = m
		}
	}
	if left > 0 && len(mandates) > 0 {
		k.end = time.AfterFunc(left, func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.enforce()
		})
	}
	if !maps.Equal(mandates, k.applied) {
		k.applied = mandates
		k.apply(mandates)
	}
}

func (k *Enforcer) wakeUp() { tasks.Notify(k.wake) }

// Run writes or follows the file until ctx ends.
func (k *Enforcer) Run(ctx context.Context) error {
	for {
		k.save()
		k.mu.Lock()
		follows := !k.decides && len(k.lease.Pools) > 0
		k.mu.Unlock()
		var again <-chan time.Time
		if follows {
			again = time.After(readEvery)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-k.wake:
		case <-again:
			k.follow()
		}
	}
}

// save returns when the last lease that was set is in the file.
func (k *Enforcer) save() {
	k.writing.Lock()
	defer k.writing.Unlock()
	k.mu.Lock()
	lease, unsaved := k.lease, k.unsaved
	k.unsaved = false
	k.mu.Unlock()
	if unsaved {
		data, _ := json.Marshal(lease) // texts and numbers
		k.write(k.path, data)
	}
}

// follow takes a newer lease from the file.
func (k *Enforcer) follow() {
	w, ok := k.read()
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.decides:
	case k.assumed:
		k.take(written{Lease{k.lease.Pools, Now() + Term}, 0})
	case ok && w.At > k.lease.At:
		k.take(w)
	}
}

// read returns the file's content, unless it was left by an earlier run of the node.
func (k *Enforcer) read() (w written, ok bool) {
	data, err := os.ReadFile(k.path)
	if err != nil || json.Unmarshal(data, &w) != nil {
		return written{}, false
	}
	age := Now() - w.At
	return w, age >= 0 && age < Term
}
