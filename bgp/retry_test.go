package bgp

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/bgp/bfd"
)

func TestPausesGrowUntilASessionHasLasted(t *testing.T) {
	const ms = time.Millisecond
	var p pauses
	for i, step := range []struct{ established, want time.Duration }{
		{0, 100 * ms},
		{0, 200 * ms},
		{5 * ms, 400 * ms}, // as after an announcement of too many prefixes
		{lasting - 1, 800 * ms},
		{0, time.Second},
		{0, time.Second},
		{lasting, 100 * ms}, // a lost session, whose router may be back at once
		{0, 200 * ms},
	} {
		if got := p.next(step.established, time.Second); got != step.want {
			t.Errorf("step %d: %s, want %s", i, got, step.want)
		}
	}
}

func TestTheBestReasonStays(t *testing.T) {
	closed, refused, asn, role := blame{wordless, "closed"}, blame{unreached, "refused"}, blame{told, "bad peer AS"}, blame{told, "role"}
	for _, tt := range []struct {
		name string
		come []blame
		want string
	}{
		{"a refusal, then silence", []blame{role, closed, closed}, "role"},
		{"another refusal", []blame{role, closed, asn}, "bad peer AS"},
		{"the router's BGP is gone", []blame{role, closed, refused}, "refused"},
		{"and back", []blame{refused, closed}, "closed"},
	} {
		var b blame
		for _, next := range tt.come {
			b = b.then(next)
		}
		if b.reason != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, b.reason, tt.want)
		}
	}
}

// A router may have accepted the speaker's OPEN when the speaker refuses the
// router's. This does not count as a session.
func TestASessionThatWeRefuseWasNeverEstablished(t *testing.T) {
	r := newFakeRouter(t, openMessage(65001, 3))
	s := startSpeaker(t)
	n := r.neighbor("one")
	n.ASN = 65099
	reconcile(t, s, state(n))
	for range 3 {
		p := r.acceptOnly()
		p.send(slices.Concat(r.open, appendMessage(nil, typeKeepalive)))
		p.await(typeNotification)
		_ = p.conn.Close()
	}
	st := awaitStatus(t, s, "one", "the reason", func(st SessionStatus) bool { return strings.Contains(st.LastError, "65001") })
	if st.Flaps != 0 || !st.Since.IsZero() || !strings.Contains(st.LastError, "65099") {
		t.Errorf("status: %+v", st)
	}
}

// A router closes the connection as soon as it has read our NOTIFICATION, and the relay may notice this before its write
// has returned. The reason for the end must still be ours.
func TestOurRefusalIsTheReasonEvenIfTheConnectionEndsFirst(t *testing.T) {
	r := newFakeRouter(t, openMessage(65001, 3))
	router, err := net.DialTCP("tcp4", nil, r.listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = router.Close() }()
	if err := router.CloseWrite(); err != nil { // The connection thus ends during the relay's write.
		t.Fatal(err)
	}
	s := newSession(paramsOf(state(), r.neighbor("one")), transport{}, nil, nil, slog.New(slog.DiscardHandler), func(bool) {})
	relay, engine := net.Pipe()
	l := &link{session: s, router: router, engine: relay, observer: newObserver(s.params)}
	l.observer.received(r.open)
	go func() {
		_, _ = engine.Write(appendMessage(nil, typeNotification, codeOpen, openBadPeerAS))
		_ = engine.Close()
	}()
	l.toRouter()
	if got := l.observer.reason; !strings.Contains(got, "the router reports AS 65001") {
		t.Errorf("the reason is %q, want the router's AS", got)
	}
}

// Routers report once why they refuse a neighbor, and then close its connections for
// a while without a message. The status must keep the first reason.
func TestTheReasonOfTheFirstRefusalStays(t *testing.T) {
	r := newFakeRouter(t, bothFamilies())
	s := startSpeaker(t)
	reconcile(t, s, state(r.neighbor("one")))
	p := r.acceptOnly()
	p.await(typeOpen)
	p.send(appendMessage(nil, typeNotification, codeOpen, openRoleMismatch))
	_ = p.conn.Close()
	awaitStatus(t, s, "one", "the reason", func(st SessionStatus) bool { return strings.Contains(st.LastError, "local_role") })
	for range 2 {
		_ = r.acceptOnly().conn.Close()
	}
	_ = r.acceptOnly() // a new connection shows that the earlier ones have been handled
	if st := s.Status()[0]; !strings.Contains(st.LastError, "local_role") {
		t.Errorf("status: %+v", st)
	}
}

// Without a hold time, each side sends only the first KEEPALIVE, and there is no hold
// timer (RFC 4271 4.2 and 4.4).
func TestASessionWithoutAHoldTimeStaysUp(t *testing.T) {
	r := newFakeRouter(t, openMessage(65000, 0))
	s := startSpeaker(t)
	reconcile(t, s, state(r.neighbor("one", route(vip4, "10.0.1.2"))))
	p := r.accept()
	p.awaitPrefixes([]string{vip4}, nil)
	// GoBGP has a hold time of 3 s.
	_ = p.conn.SetReadDeadline(time.Now().Add(4 * time.Second))
	if msg, err := readMessage(p.conn, p.buf); err == nil {
		t.Errorf("a message of type %d behind the announcement", typeOf(msg))
	}
	if st := s.Status()[0]; !st.Established || st.Flaps != 0 {
		t.Errorf("status: %+v", st)
	}
	reconcile(t, s, state(r.neighbor("one")))
	p.awaitPrefixes(nil, []string{vip4})
}

func TestWhichAddressIsTriedNext(t *testing.T) {
	a, b := netip.MustParseAddr("10.0.1.2"), netip.MustParseAddr("10.0.1.9")
	var o origin
	var got []netip.Addr
	for range 3 {
		got = append(got, o.pick([]netip.Addr{a, b}))
		o.ended(wordless)
	}
	o.ended(told) // a router that sends a reason knows the address
	got = append(got, o.pick([]netip.Addr{a, b}))
	o.established(b)
	for range 5 {
		got = append(got, o.pick([]netip.Addr{b, a}))
		o.ended(unreached)
	}
	if want := []netip.Addr{a, b, a, a, b, b, b, a, b}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if o.pick(nil).IsValid() {
		t.Error("an address out of none")
	}
}

func TestWhenARouterWaitsForBFD(t *testing.T) {
	start := time.Unix(1000, 0)
	at := func(s int) time.Time { return start.Add(time.Duration(s) * time.Second) }
	calls, up, down := bfd.Status{State: bfd.Down, Calls: true}, bfd.Status{State: bfd.Up}, bfd.Status{State: bfd.Down}

	var w watch
	w.failed(wordless, at(0))
	if w.awaited {
		t.Error("it says nothing by BFD")
	}
	w.heard(calls, at(1))
	w.failed(wordless, at(2))
	if w.awaited {
		t.Error("it may be starting")
	}
	w.failed(told, at(5))
	if w.awaited {
		t.Error("it has another reason")
	}
	w.failed(wordless, at(5))
	if !w.awaited {
		t.Error("it does")
	}
	if !w.heard(up, at(6)) || w.heard(up, at(7)) {
		t.Error("BGP is to be tried once BFD is up, and not again without a reason")
	}
	w.established(at(7))
	w.lost()
	if !w.awaited {
		t.Error("it is known from before")
	}

	// The session was switched off at the router, so that BGP comes up later.
	w = watch{}
	w.heard(calls, at(0))
	w.failed(wordless, at(3))
	w.heard(up, at(4))
	w.failed(wordless, at(5))
	w.established(at(9))
	w.lost()
	w.heard(down, at(9))
	if w.awaited {
		t.Error("BFD came first by chance")
	}
}

func TestLongPausesEndTogetherAndKeepTheirJitter(t *testing.T) {
	for _, pause := range []time.Duration{firstRetry, 800 * time.Millisecond, time.Second, time.Hour} {
		now, seen := time.Unix(1000, 37e6), map[time.Duration]bool{}
		for range 1000 {
			d := jittered(pause, now)
			seen[d] = true
			if d < pause*3/4 || d > pause || pause > firstRetry && now.Add(d).UnixNano()%int64(retryStep) != 0 {
				t.Fatalf("a pause of %s became %s", pause, d)
			}
		}
		if len(seen) < 2 {
			t.Errorf("a pause of %s has no jitter", pause)
		}
	}
}

func TestAttemptsThatFailAlikeAreNoNews(t *testing.T) {
	var news []bool
	s := newSession(params{}, transport{}, nil, nil, slog.New(slog.DiscardHandler), func(is bool) { news = append(news, is) })
	attempt := func(reason string) []bool {
		news = nil
		s.setState(stateConnect)
		s.setError(reason)
		s.setState(stateActive)
		return news
	}
	for i, tt := range []struct {
		reason string
		want   []bool
	}{
		{"refused", []bool{true, true, false}},
		{"refused", []bool{false, false, false}},
		{"unreachable", []bool{false, true, false}},
	} {
		if got := attempt(tt.reason); !slices.Equal(got, tt.want) {
			t.Errorf("attempt %d made the news %v, want %v", i, got, tt.want)
		}
	}
}
