package member

import (
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// gossipInterval is how often memberlist looks for news to send: those of other members,
	// which it passes on, and those that have not reached everybody yet. It wakes up an idle
	// node each time, so it is not short. News of this node do not wait for it: see herald.
	gossipInterval = 100 * time.Millisecond
	// retransmits is how often memberlist sends the same news, in a cluster of up to 9 nodes:
	// at least once to each of them.
	retransmits = 8
	// heraldEvery and heraldRounds say how often the same news are sent to each member, in
	// case a message is lost.
	heraldEvery  = 10 * time.Millisecond
	heraldRounds = 4
)

// herald sends news of this node at once. It sends a heartbeat to each living member, since
// memberlist adds news to every message that it sends.
type herald struct {
	list   *memberlist.Memberlist
	roster *roster
	pings  sync.WaitGroup
}

// round sends a heartbeat to each living member. It does not wait for the answers.
func (h *herald) round() {
	// Do not ask memberlist for its members: it changes them while others read them.
	members, _ := h.roster.list()
	for _, n := range members {
		address, err := netip.ParseAddrPort(n.Gossip)
		if err != nil || n.Self || !n.Alive {
			continue
		}
		// An error means that the member has not answered. Memberlist finds that, too.
		h.pings.Go(func() { _, _ = h.list.Ping(n.Name, net.UDPAddrFromAddrPort(address)) })
	}
}

// leave tells the other members that this node leaves, and returns when they have been told.
func (h *herald) leave() error {
	defer h.pings.Wait()
	left := make(chan error, 1)
	go func() { left <- h.list.Leave(leaveTimeout) }()
	ticker := time.NewTicker(heraldEvery)
	defer ticker.Stop()
	for {
		select {
		case err := <-left:
			return err
		case <-ticker.C:
			h.round()
		}
	}
}

const (
	// minGap is the least time between two broadcasts of metadata, so that a
	// burst of changes is one message.
	minGap = 20 * time.Millisecond
	// loadGap is the least time between two broadcasts if only the load has changed.
	loadGap = time.Second
	// loadStep is the least change of load that is sent.
	loadStep = 0.1
)

// due decides whether the metadata want must be sent, and how long to wait before. sent is the
// metadata that was sent last, and since is how long ago that was.
func due(sent, want Meta, since time.Duration) (wait time.Duration, tell bool) {
	gap := minGap
	if sameButLoad(sent, want) {
		if math.Abs(sent.Load-want.Load) < loadStep {
			return 0, false
		}
		gap = loadGap
	}
	return max(0, gap-since), true
}

func sameButLoad(a, b Meta) bool {
	return a.Control == b.Control && a.Ready == b.Ready && a.Draining == b.Draining && a.Outdated == b.Outdated && a.LogFailed == b.LogFailed && a.Partial == b.Partial &&
		a.AppliedVersion == b.AppliedVersion && a.Shifts == b.Shifts && a.Rollout == b.Rollout &&
		slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Own, b.Own) &&
		a.AllUnwell == b.AllUnwell && slices.Equal(a.Unwell, b.Unwell) && sameApart(a.Apart, b.Apart) &&
		(a.Shortfalls == b.Shortfalls || a.Shortfalls != nil && b.Shortfalls != nil && *a.Shortfalls == *b.Shortfalls)
}

func sameApart(a, b *Apart) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.IPv4 == b.IPv4 && a.IPv6 == b.IPv6 && slices.Equal(a.Unwell, b.Unwell)
}

// Broadcast sends a message to each other living member, to be passed to its Config.Heard. It is sent
// once, by an encrypted datagram, and may get lost. Members of the release before ignore it. A message
// should have at most 1,200 bytes. Nothing is sent before Run and after it.
func (m *Membership) Broadcast(message []byte) {
	list := m.list.Load()
	if list == nil {
		return
	}
	members, _ := m.roster.list()
	for _, to := range members {
		if to.Alive && !to.Self {
			// An error means that the message is lost.
			_ = list.SendToAddress(memberlist.Address{Addr: to.Gossip, Name: to.Name}, message)
		}
	}
}

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(message []byte) {
	if heard := d.m.cfg.Heard; heard != nil {
		heard(message)
	}
}
