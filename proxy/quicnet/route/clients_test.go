package route

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// crash ends a process without a last message.
func (p *process) crash() {
	p.siblings.close()
	p.follow(Cluster{})
	p.running.Wait()
}

func (p *process) knows() int {
	p.others.mu.Lock()
	defer p.others.mu.Unlock()
	return p.others.places.size
}

// stepUntil runs rounds of the processes, with time for their messages to arrive.
func stepUntil(t *testing.T, what string, done func() bool, processes ...*process) {
	t.Helper()
	for deadline := time.Now().Add(10 * time.Second); !done(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("not within 10 s: ", what)
		}
		for _, p := range processes {
			p.step()
		}
	}
}

// acquainted returns two processes, of which a has had an answer from b.
func acquainted(t *testing.T) (a, b *process) {
	all := meshOf(t, "a", "b")
	a, b = all[0], all[1]
	stepUntil(t, "an answer", func() bool { return a.view.Load().peers[b.self.node()].verdict.known }, a)
	return a, b
}

func clientAt(port int) netip.AddrPort { return netip.AddrPortFrom(client.Addr(), uint16(port)) }

func TestSilentClientsOfADeadProcessAreReset(t *testing.T) {
	for name, restart := range map[string]bool{"its port stays closed": false, "another process has the port": true} {
		t.Run(name, func(t *testing.T) {
			a, b := acquainted(t)
			b.Saw(clientAt(1), vip, b.packet(40))
			b.Saw(client, vip, b.packet(40))
			stepUntil(t, "two clients", func() bool { return a.knows() == 2 }, b)
			last := b.packet(40)
			b.Saw(client, vip, last)
			b.Lost(client, vip) // That was an earlier connection from this port.
			b.Saw(client, vip, last)
			b.Lost(clientAt(1), vip)
			stepUntil(t, "one client", func() bool { return a.knows() == 1 }, b)
			b.crash()
			running := []*process{a}
			if restart {
				running = append(running, open(t, "b", b.cluster))
			}
			stepUntil(t, "a reset", func() bool { return len(a.sent) > 0 }, running...)
			got, want := <-a.sent, b.Key().reset(vip, destination(last), 1200)
			if len(got) != len(want) || !bytes.HasSuffix(got, want[len(want)-16:]) || len(a.sent) > 0 || a.knows() > 0 {
				t.Errorf("got %x and %d more, want the token of %x; %d are still known", got, len(a.sent), want, a.knows())
			}
		})
	}
}

// A frozen process runs no rounds, and the old process of an upgrade may not be the one that is asked.
func TestClientsOfALiveProcessAreForgottenAndNotReset(t *testing.T) {
	a, b := acquainted(t)
	b.Saw(client, vip, b.packet(40))
	stepUntil(t, "the client", func() bool { return a.knows() == 1 }, b)
	if successor := open(t, "b", b.cluster); successor.hasEnded(b.self) || b.hasEnded(b.self) || a.hasEnded(New("b").self) {
		t.Error("a process counts as ended")
	}
	stepUntil(t, "the client's expiry", func() bool { return a.knows() == 0 }, a)
	if len(a.sent) > 0 || a.others.rounds < forgetAfter {
		t.Errorf("%d resets after %d rounds", len(a.sent), a.others.rounds)
	}
}

func TestAClientIsToldOnceAndAgainAfterAWhile(t *testing.T) {
	b := meshOf(t, "a", "b")[1]
	data, told := b.packet(40), 0
	for range 2 * retellAfter {
		b.Saw(client, vip, data)
		told += len(b.clients.takeNews(b.self))
	}
	if told != 3 { // The first round was part of Open.
		t.Errorf("told %d times", told)
	}
}

func TestListsOfClientsAreBounded(t *testing.T) {
	all := meshOf(t, "a", "b", "c")
	a := all[0]
	for _, p := range all[1:] {
		for i := range mostClients + 1 {
			p.Saw(netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 1), vip, p.packet(40))
		}
		if n := len(p.clients.news); n != mostClients {
			t.Errorf("%d clients are news", n)
		}
		for len(p.clients.news) > 0 {
			for _, message := range p.clients.takeNews(p.self) {
				if len(message)+signatureSize > 1400 {
					t.Fatalf("a message has %d bytes", len(message))
				}
				a.learnClients(a.view.Load(), message[1:], new([16]byte))
			}
		}
	}
	a.others.end(func(owner) bool { return true })
	if a.step(); len(a.sent) != mostUnasked || a.knows() != mostClients-mostUnasked {
		t.Errorf("%d were reset in a round, and %d are left", len(a.sent), a.knows())
	}
}

func TestOneClientCannotFillTheLists(t *testing.T) {
	for name, at := range map[string]func(i int) netip.AddrPort{
		"ports": func(i int) netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr("203.0.113.99"), uint16(i)) },
		"IPv6 networks": func(i int) netip.AddrPort {
			return netip.AddrPortFrom(netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 0, 9, byte(i >> 8), byte(i)}), 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			all := meshOf(t, "a", "b", "c")
			a := all[0]
			tell := func(p *process) {
				for len(p.clients.news) > 0 {
					for _, message := range p.clients.takeNews(p.self) {
						a.learnClients(a.view.Load(), message[1:], new([16]byte))
					}
				}
			}
			for _, p := range all[1:] {
				data := p.packet(40)
				for i := range mostClients {
					p.Saw(at(i), vip, data)
				}
				tell(p)
			}
			b := all[1]
			b.Saw(client, vip, b.packet(40))
			tell(b)
			if _, known := a.others.of[b.self][path{client, vip}]; !known {
				t.Errorf("another client is not among the %d that are known", a.knows())
			}
		})
	}
}

func TestTheKernelNamesWhoRefused(t *testing.T) {
	for _, ip := range []net.IP{net.IPv4(127, 0, 0, 2), net.IPv6loopback} {
		closed, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
		if err != nil {
			t.Fatal(err)
		}
		c, err := net.DialUDP("udp", nil, closed.LocalAddr().(*net.UDPAddr))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		keepErrors(c)
		_ = closed.Close()
		_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
		_ = writeNow(c, []byte{kindPing})
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, unix.ECONNREFUSED) || !refusedByPeer(c) || refusedByPeer(c) {
			t.Errorf("%s: after %v, the refusal is not reported exactly once", ip, err)
		}
	}
}
