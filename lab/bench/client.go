package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// This file has the loads for which there is no suitable tool. They run in this process, on
// both cores. Their CPU time does not count for the proxy.

// repeat calls one again and again, in several goroutines, for a certain time, and counts and times the
// calls. A goroutine goes on after a failed call.
func (b *box) repeat(ctx context.Context, d time.Duration, workers int, one func(ctx context.Context, worker int) error) (Sample, error) {
	began := time.Now()
	end := began.Add(d)
	ctx, stop := context.WithDeadline(ctx, end)
	defer stop()
	var (
		group sync.WaitGroup
		mu    sync.Mutex
		total Sample
		all   []time.Duration
	)
	for worker := range workers {
		group.Go(func() {
			var s Sample
			var latencies []time.Duration
			for {
				b.valve.wait()
				called := time.Now()
				err := one(ctx, worker)
				if ctx.Err() != nil || !time.Now().Before(end) {
					break // a call that was interrupted by the end has not failed
				}
				s.Units++
				latencies = append(latencies, time.Since(called))
				if err != nil {
					s.Failed++
					s.Why = err.Error()
				}
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, latencies...)
			total.Units += s.Units
			total.Failed += s.Failed
			total.Why = cmp.Or(total.Why, s.Why)
		})
	}
	group.Wait()
	total.Took = time.Since(began)
	if total.Units == total.Failed {
		return total, fmt.Errorf("there was no answer: %s", total.Why)
	}
	total.P50, total.P99 = medianAndTail(all)
	return total, nil
}

// handshakes is a load of new TLS connections with one request on each. All proxies use the
// same key exchange, which is X25519 by default. P-256 is also in the list, because TLS 1.2
// needs the curve of the certificate there.
type handshakes struct {
	resume bool // resume the session of the last connection
	old    bool // TLS 1.2
	hybrid bool // The key exchange is X25519MLKEM768, as with today's browsers.
}

func (h handshakes) run(ctx context.Context, b *box, _ string, d time.Duration) (Sample, error) {
	const workers = 8
	configs := make([]*tls.Config, workers)
	for i := range configs {
		configs[i] = &tls.Config{
			RootCAs: b.tls.roots, Certificates: b.tls.clients.certificates, ServerName: "bench.example", NextProtos: []string{"http/1.1"},
			CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256}, MaxVersion: tls.VersionTLS13,
		}
		if h.hybrid {
			configs[i].CurvePreferences = []tls.CurveID{tls.X25519MLKEM768}
		}
		if h.old {
			configs[i].MaxVersion = tls.VersionTLS12
		}
		if h.resume {
			configs[i].ClientSessionCache = tls.NewLRUClientSessionCache(1)
		}
	}
	connected := make([]bool, workers)
	return b.repeat(ctx, d, workers, func(ctx context.Context, worker int) error {
		resumed, err := h.once(ctx, b, configs[worker])
		if err == nil && h.resume && connected[worker] && !resumed {
			return errors.New("the session was not resumed")
		}
		connected[worker] = true
		return err
	})
}

func (h handshakes) once(ctx context.Context, b *box, config *tls.Config) (resumed bool, err error) {
	raw, err := (&net.Dialer{}).DialContext(ctx, "tcp", fmt.Sprintf("%s:%d", b.vip, httpsPort))
	if err != nil {
		return false, err
	}
	// When all data was read, close the connection by a reset, so that no port stays in
	// TIME-WAIT.
	_ = raw.(*net.TCPConn).SetLinger(0)
	c := tls.Client(raw, config)
	defer func() { _ = c.Close() }()
	if err := c.HandshakeContext(ctx); err != nil {
		return false, err
	}
	if _, err := io.WriteString(c, "GET /small HTTP/1.1\r\nHost: bench.example\r\nConnection: close\r\n\r\n"); err != nil {
		return false, err
	}
	answer, err := io.ReadAll(c)
	if err != nil {
		return false, err
	}
	if len(answer) < 12 || string(answer[9:12]) != "200" {
		return false, fmt.Errorf("the answer was %q", answer)
	}
	return c.ConnectionState().DidResume, nil
}

// calls is a load of unary gRPC calls.
type calls struct{}

func (calls) run(ctx context.Context, b *box, _ string, d time.Duration) (Sample, error) {
	const connections, each = 8, 8
	var clients []grpc_health_v1.HealthClient
	for range connections {
		c, err := grpc.NewClient(fmt.Sprintf("passthrough:///%s:%d", b.vip, grpcPort), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return Sample{}, err
		}
		defer func() { _ = c.Close() }()
		clients = append(clients, grpc_health_v1.NewHealthClient(c))
	}
	return b.repeat(ctx, d, connections*each, func(ctx context.Context, worker int) error {
		_, err := clients[worker%connections].Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		return err
	})
}

// grpcServers starts the servers for the gRPC calls.
func (b *box) grpcServers() error {
	for _, port := range grpcBackends {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			return err
		}
		s := grpc.NewServer()
		grpc_health_v1.RegisterHealthServer(s, health.NewServer())
		go func() { _ = s.Serve(l) }()
		b.stop = append(b.stop, s.Stop)
	}
	return nil
}
