package bgp

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	gobgplog "github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// This is the only file that uses GoBGP. Each neighbor has its own engine, which
// is an embedded BgpServer. Each session thus has its own local ASN, next hops
// and attributes, and a change to one session does not affect others.
//
// GoBGP v3.37.0 does not connect to the router itself. It would dial 1 to 2 s
// late, and keep a lost session in Idle for a fixed 5 s (fsm.go: holdtimeIdle;
// the setting idle-hold-time-after-reset applies only to an administrative
// reset). Instead, the session dials the router and relays the connection to
// GoBGP over loopback, where it arrives as an incoming connection. The GoBGP peer
// is created for this connection and deleted with it, so there is no idle time.

// engine is one GoBGP server. Its methods are safe for concurrent use, except
// stop.
type engine struct {
	params params
	log    *slog.Logger
	server *server.BgpServer
	hook   *hook
	local  netip.Addr    // replaces an unspecified next hop; guarded by session.giving
	port   int           // where GoBGP listens, on 127.0.0.1
	served chan struct{} // closed when Serve has ended
}

// hook is called by GoBGP's main goroutine after each of its steps.
type hook struct {
	stepped chan struct{}         // has room for one value; an FSM has changed since the last receive
	order   atomic.Pointer[order] // executed at the end of the step that armed it
	armed   bool                  // used only by the main goroutine
	peers   atomic.Int64          // This counts the peers that were added and whose goroutines have not ended yet.
}

// peerEnded is what GoBGP logs on its main goroutine when the goroutines of a deleted peer have ended.
const peerEnded = "freed fsm.h"

// orderKey is the name of a policy whose deletion triggers an order. GoBGP logs
// the deletion on its main goroutine during the step. The hook therefore knows
// that the step which ends next belongs to that call, and that the caller has got
// its answer. (If the order were executed at the end of another step, the call
// would never be answered.)
const orderKey = "pharos order"

// order stops GoBGP's main goroutine until release is closed. If release is nil,
// the goroutine ends.
type order struct {
	obeyed  chan struct{}
	release chan struct{}
}

func (h *hook) Observe(op server.FSMOperation, _, _ time.Duration) {
	switch op {
	case server.FSMMessage:
		select {
		case h.stepped <- struct{}{}:
		default:
		}
	case server.FSMMgmtOp:
		if !h.armed {
			return
		}
		h.armed = false
		o := h.order.Swap(nil)
		close(o.obeyed)
		if o.release == nil {
			// There is no other way to end Serve. Without this, each removed
			// neighbor would leave a goroutine behind.
			runtime.Goexit()
		}
		<-o.release
	}
}

// newEngine starts a GoBGP server for one neighbor, without a session. others are
// all engines that may have a session. They are paused meanwhile, since StartBgp writes to
// variables that all GoBGP servers share.
func newEngine(p params, others []*engine, log *slog.Logger) (*engine, error) {
	e := &engine{
		params: p,
		log:    log,
		hook:   &hook{stepped: make(chan struct{}, 1)},
		served: make(chan struct{}),
	}
	e.server = server.NewBgpServer(server.LoggerOption(gobgpLogger{log, e.hook}), server.TimingHookOption(e.hook))
	go func() {
		defer close(e.served)
		e.server.Serve()
	}()
	for _, o := range others {
		defer o.pause()()
	}
	if err := e.start(); err != nil {
		e.stop()
		return nil, fmt.Errorf("start a BGP engine for neighbor %s: %w", p.name, err)
	}
	if err := e.rejectAll(); err != nil {
		e.stop()
		return nil, fmt.Errorf("set the import policy for neighbor %s: %w", p.name, err)
	}
	return e, nil
}

// start makes GoBGP listen on a free port of the loopback interface. GoBGP needs
// a port number, so start looks for a free port first, and tries another one if a
// different process takes it in the meantime.
func (e *engine) start() error {
	const attempts = 10
	var err error
	for range attempts {
		var l net.Listener
		if l, err = net.Listen("tcp4", "127.0.0.1:0"); err != nil {
			return err
		}
		e.port = l.Addr().(*net.TCPAddr).Port
		if err = l.Close(); err != nil {
			return err
		}
		err = e.server.StartBgp(context.Background(), &api.StartBgpRequest{Global: &api.Global{
			Asn:             e.params.localASN,
			RouterId:        e.params.routerID.String(),
			ListenPort:      int32(e.port),
			ListenAddresses: []string{"127.0.0.1"},
			// These are IPv4 and IPv6 unicast (oc.IntToAfiSafiTypeMap). With all
			// families that GoBGP knows, an engine takes five times the memory.
			Families: []uint32{0, 1},
		}})
		if err == nil {
			return nil
		}
	}
	return err
}

// rejectAll makes GoBGP refuse every route except this node's own, to which its
// import policy also applies. This is only a second safeguard, since the relay
// does not forward UPDATEs of the router at all.
func (e *engine) rejectAll() error {
	own := &api.Policy{Name: "own", Statements: []*api.Statement{{
		Name:       "own",
		Conditions: &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_LOCAL},
		Actions:    &api.Actions{RouteAction: api.RouteAction_ACCEPT},
	}}}
	if err := e.server.AddPolicy(context.Background(), &api.AddPolicyRequest{Policy: own}); err != nil {
		return err
	}
	return e.server.SetPolicyAssignment(context.Background(), &api.SetPolicyAssignmentRequest{
		Assignment: &api.PolicyAssignment{
			Name:          "global",
			Direction:     api.PolicyDirection_IMPORT,
			Policies:      []*api.Policy{{Name: "own"}},
			DefaultAction: api.RouteAction_REJECT,
		},
	})
}

// pause stops GoBGP's main goroutine until the returned function is called.
func (e *engine) pause() (resume func()) {
	o := &order{obeyed: make(chan struct{}), release: make(chan struct{})}
	e.give(o)
	return func() { close(o.release) }
}

func (e *engine) give(o *order) {
	e.hook.order.Store(o)
	p := &api.Policy{Name: orderKey}
	_ = e.server.AddPolicy(context.Background(), &api.AddPolicyRequest{Policy: p})
	_ = e.server.DeletePolicy(context.Background(), &api.DeletePolicyRequest{Policy: p, All: true})
	<-o.obeyed
}

// stop ends the server and its goroutines.
func (e *engine) stop() {
	// StopBgp clears the router ID without a lock, and a peer reads it when it gets an OPEN.
	// A half-written string could crash the process, so all peers have to end first.
	_ = e.server.ListPeer(context.Background(), &api.ListPeerRequest{}, func(p *api.Peer) { // fails only if start has failed
		e.detach(netip.MustParseAddr(p.GetConf().GetNeighborAddress()))
	})
	for e.hook.peers.Load() > 0 {
		<-e.hook.stepped
	}
	_ = e.server.StopBgp(context.Background(), &api.StopBgpRequest{}) // cannot fail
	e.give(&order{obeyed: make(chan struct{})})
	<-e.served
}

// announce adds r to the announced routes, and replaces an older route to the
// same prefix. If the session is established, the UPDATE is queued when announce
// returns.
func (e *engine) announce(r Route) error {
	path, err := e.path(r)
	if err != nil {
		return fmt.Errorf("encode route %s: %w", r.Prefix, err)
	}
	if _, err := e.server.AddPath(context.Background(), &api.AddPathRequest{TableType: api.TableType_GLOBAL, Path: path}); err != nil {
		return fmt.Errorf("announce %s to neighbor %s: %w", r.Prefix, e.params.name, err)
	}
	return nil
}

// withdraw withdraws r's prefix.
func (e *engine) withdraw(r Route) error {
	path, err := e.path(r)
	if err != nil {
		return fmt.Errorf("encode route %s: %w", r.Prefix, err)
	}
	path.IsWithdraw = true
	// Path must be set: without it GoBGP withdraws everything.
	if err := e.server.DeletePath(context.Background(), &api.DeletePathRequest{TableType: api.TableType_GLOBAL, Path: path}); err != nil {
		return fmt.Errorf("withdraw %s from neighbor %s: %w", r.Prefix, e.params.name, err)
	}
	return nil
}

// path converts a route to GoBGP's format. ORIGIN is always IGP, because ECMP
// requires equal routes from all nodes.
func (e *engine) path(r Route) (*api.Path, error) {
	var err error
	pack := func(m proto.Message) *anypb.Any {
		a, packErr := anypb.New(m)
		err = errors.Join(err, packErr)
		return a
	}
	family := &api.Family{Afi: api.Family_AFI_IP, Safi: api.Family_SAFI_UNICAST}
	nlri := pack(&api.IPAddressPrefix{Prefix: r.Prefix.Addr().String(), PrefixLen: uint32(r.Prefix.Bits())})
	attrs := []*anypb.Any{pack(&api.OriginAttribute{Origin: 0})}
	if r.Prepend > 0 {
		numbers := slices.Repeat([]uint32{e.params.localASN}, r.Prepend)
		attrs = append(attrs, pack(&api.AsPathAttribute{Segments: []*api.AsSegment{
			{Type: api.AsSegment_AS_SEQUENCE, Numbers: numbers},
		}}))
	}
	if r.NextHop.IsUnspecified() {
		r.NextHop = e.local
	}
	if r.Prefix.Addr().Is6() {
		family.Afi = api.Family_AFI_IP6
	}
	if r.NextHop.Is4() {
		attrs = append(attrs, pack(&api.NextHopAttribute{NextHop: r.NextHop.String()}))
	} else {
		attrs = append(attrs, pack(&api.MpReachNLRIAttribute{
			Family: family, NextHops: []string{r.NextHop.String()}, Nlris: []*anypb.Any{nlri},
		}))
	}
	if r.MED != nil {
		attrs = append(attrs, pack(&api.MultiExitDiscAttribute{Med: *r.MED}))
	}
	if r.LocalPref != nil {
		attrs = append(attrs, pack(&api.LocalPrefAttribute{LocalPref: *r.LocalPref}))
	}
	if e.params.role.MarksRoutes() {
		const transitive, onlyToCustomer = 0xc0, 35 // RFC 9234 5
		asn := binary.BigEndian.AppendUint32(nil, e.params.localASN)
		attrs = append(attrs, pack(&api.UnknownAttribute{Flags: transitive, Type: onlyToCustomer, Value: asn}))
	}
	if len(r.Communities) > 0 {
		attrs = append(attrs, pack(&api.CommunitiesAttribute{Communities: r.Communities}))
	}
	if len(r.LargeCommunities) > 0 {
		large := make([]*api.LargeCommunity, len(r.LargeCommunities))
		for i, c := range r.LargeCommunities {
			large[i] = &api.LargeCommunity{GlobalAdmin: c.ASN, LocalData1: c.Function, LocalData2: c.Value}
		}
		attrs = append(attrs, pack(&api.LargeCommunitiesAttribute{Communities: large}))
	}
	if r.Bandwidth > 0 {
		attrs = append(attrs, pack(&api.ExtendedCommunitiesAttribute{Communities: []*anypb.Any{pack(linkBandwidth(e.params.localASN, r.Bandwidth))}}))
	}
	return &api.Path{Family: family, Nlri: nlri, Pattrs: attrs}, err
}

// attach makes a GoBGP peer for one connection, and returns the relay's end of
// the connection to GoBGP. The peer must be removed with detach.
func (e *engine) attach(ctx context.Context) (net.Conn, netip.Addr, error) {
	// GoBGP identifies its peers by address. A random address in 127.0.0.0/8
	// prevents other local processes from impersonating the router.
	addr := randomLoopback()
	err := e.addPeer(ctx, addr)
	if err != nil {
		return nil, netip.Addr{}, fmt.Errorf("add a BGP peer for neighbor %s: %w", e.params.name, err)
	}
	conn, err := e.connect(ctx, addr)
	if err != nil {
		e.detach(addr)
		return nil, netip.Addr{}, fmt.Errorf("reach the BGP engine of neighbor %s: %w", e.params.name, err)
	}
	return conn, addr, nil
}

// addPeer makes a GoBGP peer that waits for an incoming connection.
func (e *engine) addPeer(ctx context.Context, addr netip.Addr) error {
	seconds := uint64(e.params.holdTime / time.Second)
	err := e.server.AddPeer(ctx, &api.AddPeerRequest{Peer: &api.Peer{
		Conf:      &api.PeerConf{NeighborAddress: addr.String(), PeerAsn: e.params.asn, LocalAsn: e.params.localASN},
		Transport: &api.Transport{PassiveMode: true},
		Timers:    &api.Timers{Config: &api.TimersConfig{HoldTime: seconds, KeepaliveInterval: max(seconds/3, 1), ConnectRetry: 1}},
		AfiSafis: []*api.AfiSafi{
			{Config: &api.AfiSafiConfig{Family: &api.Family{Afi: api.Family_AFI_IP, Safi: api.Family_SAFI_UNICAST}, Enabled: true}},
			{Config: &api.AfiSafiConfig{Family: &api.Family{Afi: api.Family_AFI_IP6, Safi: api.Family_SAFI_UNICAST}, Enabled: true}},
		},
		// Never use graceful restart, since the router would keep the routes of a
		// dead node.
	}})
	if err == nil {
		e.hook.peers.Add(1)
	}
	return err
}

// connect connects to GoBGP from addr, and returns when GoBGP is ready for the router's OPEN.
func (e *engine) connect(ctx context.Context, addr netip.Addr) (net.Conn, error) {
	// GoBGP closes incoming connections in the state Idle.
	if err := e.await(ctx, addr, api.PeerState_ACTIVE); err != nil {
		return nil, err
	}
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr, 0))}
	conn, err := d.DialContext(ctx, "tcp4", fmt.Sprintf("127.0.0.1:%d", e.port))
	if err != nil {
		return nil, err
	}
	// GoBGP starts the handler of a state before it records that handler (peer.go: startFSMHandler). If it refuses an OPEN
	// in between, it finds no connection, so it sends no NOTIFICATION and never closes the connection.
	if err := e.await(ctx, addr, api.PeerState_OPENSENT); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// await waits until the peer at addr is in the given state. GoBGP answers only between two steps of its main goroutine,
// so the change to that state is complete when await returns.
func (e *engine) await(ctx context.Context, addr netip.Addr, state api.PeerState_SessionState) error {
	for {
		reached := false
		err := e.server.ListPeer(ctx, &api.ListPeerRequest{Address: addr.String()}, func(p *api.Peer) {
			reached = p.GetState().GetSessionState() == state
		})
		if err != nil || reached {
			return err
		}
		select {
		case <-e.hook.stepped:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// detach removes the peer that attach made. GoBGP then closes its end of the
// connection.
func (e *engine) detach(peer netip.Addr) {
	if err := e.server.DeletePeer(context.Background(), &api.DeletePeerRequest{Address: peer.String()}); err != nil {
		e.log.Error("cannot remove a BGP peer", "error", err)
	}
}

// shutdown makes GoBGP end an established session with CEASE, administrative
// shutdown (RFC 4486), after all queued UPDATEs.
func (e *engine) shutdown(peer netip.Addr, communication string) {
	if err := e.server.ShutdownPeer(context.Background(), &api.ShutdownPeerRequest{Address: peer.String(), Communication: communication}); err != nil {
		e.log.Error("cannot shut down a BGP peer", "error", err)
	}
}

func randomLoopback() netip.Addr {
	b := [4]byte{127}
	_, _ = rand.Read(b[1:]) // never fails (crypto/rand)
	// Avoid 127.0.0.x, which is often used, and broadcast addresses.
	b[1] |= 1
	b[3] = b[3]&0x7f | 1
	return netip.AddrFrom4(b)
}

// gobgpLogger forwards GoBGP's log to slog. Sessions log their own events, so
// GoBGP's messages of level Info are logged as Debug.
type gobgpLogger struct {
	log  *slog.Logger
	hook *hook
}

func (l gobgpLogger) Panic(msg string, f gobgplog.Fields) {
	l.write(slog.LevelError, msg, f)
	panic("gobgp: " + msg) // GoBGP's state is unknown now, and a process that has ended at least gets no traffic
}
func (l gobgpLogger) Fatal(msg string, f gobgplog.Fields) { l.Panic(msg, f) }
func (l gobgpLogger) Error(msg string, f gobgplog.Fields) { l.write(slog.LevelError, msg, f) }
func (l gobgpLogger) Warn(msg string, f gobgplog.Fields)  { l.write(slog.LevelDebug, msg, f) }
func (l gobgpLogger) Info(msg string, f gobgplog.Fields)  { l.write(slog.LevelDebug, msg, f) }
func (l gobgpLogger) SetLevel(gobgplog.LogLevel)          {}

func (l gobgpLogger) Debug(msg string, f gobgplog.Fields) {
	if f["Key"] == orderKey {
		l.hook.armed = true
		return
	}
	if msg == peerEnded {
		l.hook.peers.Add(-1)
	}
	l.write(slog.LevelDebug, msg, f)
}

func (l gobgpLogger) GetLevel() gobgplog.LogLevel {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		return gobgplog.DebugLevel
	}
	return gobgplog.WarnLevel
}

func (l gobgpLogger) write(level slog.Level, msg string, f gobgplog.Fields) {
	ctx := context.Background()
	if !l.log.Enabled(ctx, level) {
		return
	}
	attrs := []slog.Attr{slog.String("event", msg)}
	for _, k := range slices.Sorted(maps.Keys(f)) {
		attrs = append(attrs, slog.Any(k, f[k]))
	}
	l.log.LogAttrs(ctx, level, "gobgp", attrs...)
}

// linkBandwidth returns the Link Bandwidth Extended Community (RFC 10005): a two-octet ASN, and bytes per second
// as a float. It is the transitive form, for which an FRR leaf tells its spines the sum of its nodes' bandwidths.
func linkBandwidth(asn uint32, bitsPerSecond uint64) *api.TwoOctetAsSpecificExtended {
	const subType, asTrans = 0x04, 23456
	if asn > math.MaxUint16 {
		asn = asTrans // RFC 6793 9
	}
	return &api.TwoOctetAsSpecificExtended{IsTransitive: true, SubType: subType, Asn: asn, LocalAdmin: math.Float32bits(float32(bitsPerSecond) / 8)}
}
