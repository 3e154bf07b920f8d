package check

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

// webServer does as little as a server can, so that the benchmarks show the
// check's cost. The figures still include the work of the kernel and of this
// server.
func webServer(b *testing.B) netip.AddrPort {
	return serve(b, func(c net.Conn) {
		r := bufio.NewReader(c)
		for {
			line, err := r.ReadSlice('\n')
			if err != nil {
				return
			}
			if len(line) == 2 {
				_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nok\n")
				return
			}
		}
	})
}

func run(b *testing.B, s Spec, server netip.AddrPort) {
	p, err := Compile(filled(s))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	before := used()
	for b.Loop() {
		ctx, cancel := context.WithTimeout(b.Context(), patience)
		if err := p(ctx, server); err != nil {
			b.Fatal(err)
		}
		cancel()
	}
	b.ReportMetric(float64((used()-before).Microseconds())/float64(b.N), "cpu-µs/op")
}

// BenchmarkLoop makes the checks of BenchmarkHTTP on the event loop, for many servers at the same
// time.
func BenchmarkLoop(b *testing.B) {
	task, err := TaskOf(filled(Spec{Kind: KindHTTP}))
	if err != nil {
		b.Fatal(err)
	}
	server := webServer(b)
	var left atomic.Int64
	left.Store(int64(b.N))
	done := make(chan struct{})
	task.Server, task.Timeout = server, patience
	task.Report = func(r Result) Next {
		if !r.OK {
			b.Error(r.Reason)
		}
		if left.Add(-1) == 0 {
			close(done)
		}
		return Next{Wait: 10 * time.Millisecond}
	}
	b.ReportAllocs()
	before := used()
	r := NewRunner(0)
	var tasks []*Running
	for range 100 {
		tasks = append(tasks, r.Start(task))
	}
	<-done
	b.ReportMetric(float64((used()-before).Microseconds())/float64(b.N), "cpu-µs/op")
	for _, t := range tasks {
		t.Stop()
	}
	r.Wait()
}

// used returns the CPU time of the process.
func used() time.Duration {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

func BenchmarkTCP(b *testing.B)  { run(b, Spec{}, deaf(b)) }
func BenchmarkHTTP(b *testing.B) { run(b, Spec{Kind: KindHTTP}, webServer(b)) }

func BenchmarkHTTPBody(b *testing.B) {
	run(b, Spec{Kind: KindHTTP, Body: "^ok"}, webServer(b))
}
func BenchmarkGRPC(b *testing.B) { run(b, Spec{Kind: KindGRPC}, grpcServer(b, false)) }

func BenchmarkTLS(b *testing.B) {
	config := serverTLS(nil)
	run(b, Spec{TLS: clientTLS(b, "web.example")}, serve(b, func(c net.Conn) {
		_ = tls.Server(c, config).HandshakeContext(b.Context())
	}))
}

// BenchmarkGRPCClient makes the same check with grpc-go's own client and a new
// channel for each. It is the yardstick for BenchmarkGRPC.
func BenchmarkGRPCClient(b *testing.B) {
	server := grpcServer(b, false)
	b.ReportAllocs()
	for b.Loop() {
		channel, err := grpc.NewClient(server.String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			b.Fatal(err)
		}
		if _, err := healthpb.NewHealthClient(channel).Check(b.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			b.Fatal(err)
		}
		_ = channel.Close()
	}
}

// BenchmarkWaitingTasks measures the memory of a server that waits for its next
// check.
func BenchmarkWaitingTasks(b *testing.B) {
	task, err := TaskOf(filled(Spec{Kind: KindHTTP}))
	if err != nil {
		b.Fatal(err)
	}
	task.Timeout, task.First, task.Report = time.Second, time.Hour, func(Result) Next { return Next{} }
	r := NewRunner(0)
	heap := func() float64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc + m.StackInuse)
	}
	var tasks []*Running
	before := heap()
	for b.Loop() {
		tasks = append(tasks, r.Start(task))
	}
	b.ReportMetric((heap()-before)/float64(len(tasks)), "B/server")
	for _, t := range tasks {
		t.Stop()
	}
	r.Wait()
}
