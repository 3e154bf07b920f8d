package forward

import (
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// clockRate is the CPU's clock in GHz. It is that of the machine on which the figures
// were first measured.
const clockRate = 2.1

// batch is how many connections are measured together. Other work on the machine disturbs its
// caches and the figures. The best tenth of the batches is disturbed least.
const batch = 50

// measure reports how long programs run for each of b.N connections, which connect makes. It
// subtracts the time of the program idle. The first program sees all packets.
func measure(b *testing.B, connect func(n int), idle *ebpf.Program, programs ...*ebpf.Program) {
	b.Helper()
	enabled, err := ebpf.EnableStats(unix.BPF_STATS_RUN_TIME)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = enabled.Close() }()
	type spent struct{ time, runs float64 } // time is in ns
	look := func(programs ...*ebpf.Program) (s spent) {
		for _, p := range programs {
			stats, err := p.Stats()
			if err != nil {
				b.Fatal(err)
			}
			s.time += float64(stats.Runtime)
			s.runs += float64(stats.RunCount)
		}
		return s
	}
	var cycles []float64
	first, firstIdle := look(programs[0]), look(idle)
	b.ResetTimer()
	for done := 0; done < b.N; done += batch {
		n := min(batch, b.N-done)
		before, beforeIdle := look(programs...), look(idle)
		connect(n)
		after, afterIdle := look(programs...), look(idle)
		measuring := (afterIdle.time - beforeIdle.time) / (afterIdle.runs - beforeIdle.runs)
		cycles = append(cycles, (after.time-before.time-measuring*(after.runs-before.runs))/float64(n)*clockRate)
	}
	b.StopTimer()
	slices.Sort(cycles)
	last, lastIdle := look(programs[0]), look(idle)
	b.ReportMetric((last.runs-first.runs)/float64(b.N), "packets/op")
	b.ReportMetric((lastIdle.time-firstIdle.time)/(lastIdle.runs-firstIdle.runs), "idle-ns")
	b.ReportMetric(cycles[len(cycles)/10], "cycles/op")
	b.ReportMetric(cycles[len(cycles)/2], "median-cycles/op")
}

// BenchmarkProgram gives the program the ten packets of a short connection one by one. In the
// table, each connection takes the place of one that has ended some seconds before. With DSR,
// the program sees only the client's five packets. With native XDP, the driver's program sees
// the packets first.
func BenchmarkProgram(b *testing.B) {
	for _, row := range costs {
		b.Run(row.name, func(b *testing.B) {
			table := natTable(50000)
			table.MaxFlows, table.Services[0].Mode = 1<<16, row.mode
			r := newRig(b, table)
			r.idle = xdptest.Idle(b)
			port := uint16(0)
			connect := func(n int) {
				for range n {
					port++
					r.shortConnection(netip.AddrPortFrom(client4.Addr(), 1024+port%64512), row)
				}
			}
			connect(table.MaxFlows)
			measure(b, connect, r.idle, row.programs(r.program)...)
		})
	}
}

// cost is a mode of forwarding whose cost is measured.
type cost struct {
	name   string
	mode   Mode
	native bool
}

var costs = []cost{{"nat", ModeNAT, false}, {"nat-native", ModeNAT, true}, {"dsr", ModeDSR, false}, {"dsr-native", ModeDSR, true}}

// programs returns the programs that take part, in the order in which they see a packet.
func (c cost) programs(p *program) []*ebpf.Program {
	if c.native {
		return []*ebpf.Program{p.objects.PharosNative, p.objects.Forward}
	}
	return []*ebpf.Program{p.objects.Forward}
}

// shortConnection simulates a connection with one request and one answer. The client closes
// first.
func (r *rig) shortConnection(client netip.AddrPort, c cost) {
	r.t.Helper()
	send := func(p packet) []byte {
		if c.native {
			if action, after := r.driver(xdptest.Ethernet(p.bytes())); action == nativeSend {
				return after[xdptest.EthernetSize:]
			}
		}
		action, after := r.run(p.bytes())
		if action != actionRedirect {
			r.t.Fatalf("%+v: action %d", p, action)
		}
		return after
	}
	var at packet
	for i, flags := range []uint8{xdptest.SYN, xdptest.ACK, xdptest.ACK, xdptest.ACK | xdptest.FIN, xdptest.ACK} {
		p := packet{from: client, to: vip4, flags: flags}
		if i == 2 {
			p.data = request
		}
		after := send(p)
		if c.mode != ModeNAT {
			continue
		}
		if i == 0 {
			at = parse(after)
		}
		send(at.reply([]uint8{synACK, xdptest.ACK, xdptest.ACK, xdptest.ACK, xdptest.ACK | xdptest.FIN}[i]))
	}
}

var request = strings.Repeat("x", 100)

// BenchmarkShortConnection measures the same with real connections through the kernel's
// network, at the ingress alone and with native XDP.
func BenchmarkShortConnection(b *testing.B) {
	for _, row := range costs {
		b.Run(row.name, func(b *testing.B) {
			s := newSegment(b)
			s.In("r", func() { s.Wire("n1") })
			table := s.table("n1", row.mode)
			table.Native = row.native
			table.MaxFlows = 1 << 15 // enough for free places, as if all were swept in time
			f, _ := s.forward("n1", table)
			for _, name := range []string{"s1", "s2"} {
				s.answer(name)
			}
			s.In("c", func() { // lets the client make any number of connections
				s.Command("sysctl", "-qw", "net.ipv4.tcp_tw_reuse=1", "net.ipv4.ip_local_port_range=1024 65535")
			})
			s.shortConnections(5000)
			idle := xdptest.Idle(b)
			s.In("n1", func() {
				if err := (attach.Filter{Name: "idle", Priority: 1}).Attach("eth0", idle.FD()); err != nil {
					b.Fatal(err)
				}
			})
			measure(b, s.shortConnections, idle, row.programs(f.latest().program)...)
			s.nothingIsLeft(f)
		})
	}
}

// nothingIsLeft waits until all flows have ended and have given back their places and ports.
func (s *segment) nothingIsLeft(f *Forwarding) {
	s.t.Helper()
	r := &rig{t: s.t, program: f.latest().program}
	s.await(f, "no flow", func() bool { return f.Status().Services[0].Counts.Active == 0 })
	s.await(f, "no key", func() bool { held, counted, others := r.inUse(); return held+counted+others == 0 })
	if refused := f.Status().Services[0].Refused; refused != (Refused{}) {
		s.t.Errorf("refused: %+v", refused)
	}
}

// answer makes a server answer one request on each connection.
func (s *segment) answer(name string) {
	s.t.Helper()
	s.Accept(name, ":80", func(c net.Conn) {
		defer func() { _ = c.Close() }()
		request := make([]byte, 100)
		if _, err := io.ReadFull(c, request); err == nil {
			_, _ = c.Write(request)
			_, _ = c.Read(request) // the client closes first
		}
	})
}

// shortConnections makes n connections, one after the other. None may fail.
func (s *segment) shortConnections(n int) {
	s.t.Helper()
	s.In("c", func() {
		request := make([]byte, 100)
		for i := range n {
			c, err := net.DialTimeout("tcp", vip4.String(), xdptest.Patience)
			if err != nil {
				s.t.Fatalf("connection %d: %v", i, err)
			}
			_ = c.SetDeadline(time.Now().Add(xdptest.Patience))
			_, err = c.Write(request)
			if err == nil {
				_, err = io.ReadFull(c, request)
			}
			if err != nil {
				s.t.Fatalf("connection %d: %v", i, err)
			}
			_ = c.Close()
		}
	})
}
