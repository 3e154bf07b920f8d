// Package member exchanges heartbeats between the nodes of a cluster. It knows which nodes are
// alive, the metadata that each node sends, and how far its clock is off. It uses gossip with
// hashicorp/memberlist (SWIM with Lifeguard), encrypted with a key that all nodes share. Its
// data arrives quickly but may be wrong for a moment, so it must not be used for decisions that
// need agreement.
package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/pharos-lb/pharos/cluster/pulse"
)

// Config is the configuration of a Membership.
type Config struct {
	// Name is the node's name, unique in the cluster.
	Name string
	// BindAddr is the address on which heartbeats arrive, over UDP and TCP. If the port is 0, a
	// free one is used.
	BindAddr netip.AddrPort
	// AdvertiseAddr is the address at which the other nodes reach this one. Default: the
	// BindAddr, which must not be a wildcard address then.
	AdvertiseAddr netip.AddrPort
	// SecretKeys encrypt the gossip: 32 bytes each, the same on all nodes (AES-256 in GCM). The
	// first encrypts, and all of them decrypt. See SetKeys.
	SecretKeys [][]byte
	// Build and Software are sent from the first heartbeat on: see Meta.
	Build    uint64
	Software string
	// Seeds returns the gossip addresses (host:port) of the nodes that should be in the
	// cluster. It may include this node's own address. It is called regularly, to find missing
	// nodes.
	Seeds func() []string
	// Heard receives what other members Broadcast. It must return within microseconds, and must not
	// keep the message. nil: nothing is received.
	Heard  func(message []byte)
	Logger *slog.Logger

	// Now returns the time of this node's clock, with which the others compare theirs. Default
	// time.Now.
	Now func() time.Time

	// ProbeInterval is the time between two heartbeats. Each goes to another member, in turn.
	// Default 200ms.
	ProbeInterval time.Duration
	// ProbeTimeout is how long this node waits for an answer to a heartbeat before it asks
	// other nodes to try as well. Default 100ms.
	ProbeTimeout time.Duration
	// SuspicionMult is how many intervals a suspected node has to object before it is declared
	// dead. Default 2.
	SuspicionMult int
}

func (c Config) withDefaults() Config {
	c.ProbeInterval = cmp.Or(c.ProbeInterval, 200*time.Millisecond)
	c.ProbeTimeout = cmp.Or(c.ProbeTimeout, 100*time.Millisecond)
	c.SuspicionMult = cmp.Or(c.SuspicionMult, 2)
	if !c.AdvertiseAddr.IsValid() {
		c.AdvertiseAddr = c.BindAddr
	}
	if c.Seeds == nil {
		c.Seeds = func() []string { return nil }
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Now == nil {
		c.Now = time.Now
	}
	return c
}

// Validate reports every error of the configuration at once. New calls it.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	if c.Name == "" {
		errs = append(errs, errors.New("name: missing"))
	}
	if !c.BindAddr.IsValid() {
		errs = append(errs, errors.New("bind_addr: missing"))
	} else if c.AdvertiseAddr.Addr().IsUnspecified() {
		errs = append(errs, fmt.Errorf("advertise_addr: other nodes cannot reach %s: set an address of this node", c.AdvertiseAddr))
	}
	if err := validKeys(c.SecretKeys); err != nil {
		errs = append(errs, err)
	}
	if c.ProbeTimeout > c.ProbeInterval {
		errs = append(errs, fmt.Errorf("probe_timeout: %s is more than the probe_interval, %s", c.ProbeTimeout, c.ProbeInterval))
	}
	if c.SuspicionMult < 1 {
		errs = append(errs, fmt.Errorf("suspicion_mult: %d, want 1 or more", c.SuspicionMult))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("member configuration: %w", err)
	}
	return nil
}

// Membership is this node's part in the gossip. Its methods may be called from
// any goroutine, at any time.
type Membership struct {
	cfg    Config
	keys   *memberlist.Keyring
	roster *roster
	ran    atomic.Bool
	list   atomic.Pointer[memberlist.Memberlist] // nil while Run does not run

	mu      sync.Mutex
	want    Meta   // the metadata to send
	encoded []byte // want, encoded
	wake    chan struct{}
}

// New makes a membership that has not started. See Run.
func New(cfg Config) (*Membership, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	keys, err := memberlist.NewKeyring(cfg.SecretKeys[1:], cfg.SecretKeys[0])
	if err != nil {
		return nil, fmt.Errorf("use the gossip keys: %w", err)
	}
	m := &Membership{cfg: cfg, keys: keys, roster: newRoster(cfg.Name, cfg.Logger, cfg.Now), wake: make(chan struct{}, 1)}
	return m, m.SetMeta(Meta{})
}

// SetMeta changes the metadata of this node. Important changes are sent within tens of
// milliseconds. If only Load has changed, it is sent only if the change is large, and at most
// once a second. If the metadata is too long, the error is ErrMetaTooLong and nothing changes.
func (m *Membership) SetMeta(meta Meta) error {
	meta.Build, meta.Software = m.cfg.Build, m.cfg.Software
	encoded, err := meta.encode()
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.want, m.encoded = meta, encoded
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
	return nil
}

// Members lists the nodes by name, this one included once it runs. A dead node stays listed for
// an hour.
func (m *Membership) Members() []Member {
	members, _ := m.roster.list()
	return members
}

// Watch returns the same as Members, and a channel that is closed at the next change: when a
// node becomes alive or dies, sends new metadata, or its clock becomes known.
func (m *Membership) Watch() ([]Member, <-chan struct{}) { return m.roster.list() }

// Run exchanges heartbeats until ctx ends. Then it tells the others that this node leaves, and
// returns after its goroutines have ended. It keeps trying to reach the seeds that are missing.
// It returns an error if it cannot listen on the address. A Membership can be run only once.
func (m *Membership) Run(ctx context.Context) error {
	if !m.ran.CompareAndSwap(false, true) {
		return errors.New("a membership can run only once")
	}
	m.mu.Lock()
	told := m.want // Create sends this or newer metadata
	m.mu.Unlock()
	sockets, err := listen(m.cfg.BindAddr)
	if err != nil {
		return fmt.Errorf("listen for heartbeats on %s (UDP and TCP): %w; if another program uses the port, stop it or set another port", m.cfg.BindAddr, err)
	}
	time.Sleep(pulse.Within(pulse.Interval)) // The tickers of memberlist keep the phase at which they begin.
	list, err := memberlist.Create(m.memberlistConfig(sockets))
	if err != nil {
		return errors.Join(fmt.Errorf("start the heartbeats: %w", err), sockets.Shutdown())
	}
	m.list.Store(list)
	defer m.list.Store(nil)
	var wg sync.WaitGroup
	herald := &herald{list: list, roster: m.roster}
	wg.Go(func() { m.gossipMeta(ctx, herald, told) })
	wg.Go(func() { m.seek(ctx, list) })
	<-ctx.Done()
	wg.Wait()
	if err := herald.leave(); err != nil {
		m.cfg.Logger.Info("left the cluster without telling the other nodes", "error", err)
	}
	if err := list.Shutdown(); err != nil {
		return fmt.Errorf("stop listening for heartbeats: %w", err)
	}
	return nil
}

const leaveTimeout = 500 * time.Millisecond

// memberlistConfig returns memberlist's LAN defaults, with shorter times where the defaults
// take seconds. With the defaults of Config (200ms, 100ms and 2), the death of a node is known
// within 1 s.
func (m *Membership) memberlistConfig(sockets *transport) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport = m.cfg.Name, sockets
	c.BindAddr, c.BindPort = m.cfg.BindAddr.Addr().String(), sockets.port()
	c.AdvertiseAddr, c.AdvertisePort = m.cfg.AdvertiseAddr.Addr().String(), int(m.cfg.AdvertiseAddr.Port())
	if m.cfg.BindAddr.Port() == 0 {
		c.AdvertisePort = sockets.port()
	}
	c.Keyring = m.keys
	c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult = m.cfg.ProbeInterval, m.cfg.ProbeTimeout, m.cfg.SuspicionMult
	c.AwarenessMaxMultiplier = 4 // a slow node takes at most 4 times longer to suspect others
	c.GossipInterval, c.RetransmitMult = gossipInterval, retransmits
	c.PushPullInterval = 5 * time.Second
	c.TCPTimeout = 2 * time.Second
	c.DeadNodeReclaimTime = 10 * time.Second // a node may come back at another address
	c.EnableCompression = false              // messages are small, and compression costs CPU time
	c.Logger = newListLogger(m.cfg.Logger)
	c.Delegate, c.Events, c.Ping, c.Conflict = delegate{m}, m.roster, m.roster, m.roster
	return c
}

// gossipMeta sends this node's metadata to the others when it has changed.
func (m *Membership) gossipMeta(ctx context.Context, h *herald, sent Meta) {
	at, rounds := time.Now(), 0
	for ctx.Err() == nil {
		m.mu.Lock()
		want := m.want
		m.mu.Unlock()
		wait, tell := due(sent, want, time.Since(at))
		if tell && wait == 0 {
			// This queues the metadata, and would wait until it is sent. The error only says
			// that it has not been sent yet.
			_ = h.list.UpdateNode(time.Nanosecond)
			if !sameButLoad(sent, want) { // the load is not urgent
				rounds = heraldRounds
			}
			sent, at, tell = want, time.Now(), false
		}
		if rounds > 0 {
			h.round()
			rounds--
		}
		var later <-chan time.Time
		switch {
		case rounds > 0:
			later = time.After(heraldEvery)
		case tell:
			later = time.After(wait)
		}
		select {
		case <-m.wake:
		case <-later:
		case <-ctx.Done():
		}
	}
}

const (
	seekFirst = 250 * time.Millisecond
	seekMost  = 10 * time.Second
)

// seek joins the missing seeds. It tries less and less often while their number stays the same,
// and soon again when it changes.
func (m *Membership) seek(ctx context.Context, list *memberlist.Memberlist) {
	pause, before := seekFirst, -1
	for ctx.Err() == nil {
		m.roster.forget()
		missing := m.roster.missing(m.cfg.Seeds())
		if len(missing) != before {
			pause, before = seekFirst, len(missing)
		}
		for _, seed := range missing {
			if ctx.Err() != nil {
				break
			}
			if _, err := list.Join([]string{seed}); err != nil {
				m.cfg.Logger.Debug("could not join the gossip network through a known member", "seed", seed, "error", err)
			}
		}
		select {
		case <-time.After(pause + rand.N(pause/2)): // random, since nodes may start at the same time
		case <-ctx.Done():
		}
		pause = min(2*pause, seekMost)
	}
}

// delegate gives memberlist this node's metadata, and takes messages: see Broadcast.
type delegate struct{ m *Membership }

func (d delegate) NodeMeta(int) []byte {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	return d.m.encoded
}

func (delegate) GetBroadcasts(_, _ int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}
