package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"time"
)

// These are the addresses of the measured service. Proxies that run at the same time have the addresses after vip.
const (
	vip       = "198.51.100.1"
	httpPort  = 8080
	httpsPort = 8443
	tcpPort   = 8081
	tcpsPort  = 8444 // TCP within TLS
	grpcPort  = 8082
)

// load sends the units of a case, such as requests, for a certain time, and counts them.
type load interface {
	run(ctx context.Context, b *box, cores string, d time.Duration) (Sample, error)
}

// wrk is a load of HTTP/1.1 requests from wrk(1). Each connection sends the next request when
// the last one was answered.
type wrk struct {
	port        int
	path        string
	connections int
	secure      bool
	close       bool     // a new connection for each request
	cookie      string   // cookie in each request
	accept      string   // the encoding of bodies that each request accepts; empty: none
	agent       string   // the User-Agent of each request; empty: none
	headers     []string // further headers, as "Name: value"
	script      string   // name of a Lua script in the box's directory, for requests that differ or have a body; empty: none
}

var (
	wrkTotal   = regexp.MustCompile(`(?m)^ +(\d+) requests in ([\d.]+\w+),`)
	wrkRead    = regexp.MustCompile(`, ([\d.]+)([KMGT]?)B read`)
	wrkP50     = regexp.MustCompile(`(?m)^ +50% +([\d.]+\w+)`)
	wrkP99     = regexp.MustCompile(`(?m)^ +99% +([\d.]+\w+)`)
	wrkErrors  = regexp.MustCompile(`(?m)^ +Socket errors: connect (\d+), read (\d+), write (\d+), timeout (\d+)`)
	wrkRefused = regexp.MustCompile(`(?m)^ +Non-2xx or 3xx responses: (\d+)`)
)

func (w wrk) run(ctx context.Context, b *box, cores string, d time.Duration) (Sample, error) {
	scheme := "http"
	if w.secure {
		scheme = "https"
	}
	threads := min(2, w.connections)
	args := []string{
		"-c", cores, "wrk", "-t", strconv.Itoa(threads), "-c", strconv.Itoa(w.connections), "-d", fmt.Sprintf("%ds", int(d.Seconds())), "--latency",
	}
	if w.close {
		args = append(args, "-H", "Connection: close")
	}
	for _, h := range []struct{ name, value string }{{"Cookie", w.cookie}, {"User-Agent", w.agent}, {"Accept-Encoding", w.accept}} {
		if h.value != "" {
			args = append(args, "-H", h.name+": "+h.value)
		}
	}
	for _, h := range w.headers {
		args = append(args, "-H", h)
	}
	if w.script != "" {
		args = append(args, "-s", filepath.Join(b.dir, w.script))
	}
	args = append(args, fmt.Sprintf("%s://%s:%d%s", scheme, b.vip, w.port, w.path))
	cmd := exec.CommandContext(ctx, "taskset", args...)
	cmd.Env = append(cmd.Environ(), "OPENSSL_CONF="+b.tls.openssl)
	out, err := b.valve.output(cmd)
	if err != nil {
		return Sample{}, fmt.Errorf("wrk: %w: %s", err, out)
	}
	return parseWrk(string(out), w.close)
}

// parseWrk reads the output of wrk. If each request has a new connection, wrk counts the end
// of the connection as a read error.
func parseWrk(out string, closes bool) (Sample, error) {
	var s Sample
	m := wrkTotal.FindStringSubmatch(out)
	if m == nil {
		return s, fmt.Errorf("unexpected output from wrk: %q", out)
	}
	s.Units, _ = strconv.Atoi(m[1])
	s.Took, _ = time.ParseDuration(m[2])
	if m := wrkP50.FindStringSubmatch(out); m != nil {
		s.P50, _ = time.ParseDuration(m[1])
	}
	if m := wrkP99.FindStringSubmatch(out); m != nil {
		s.P99, _ = time.ParseDuration(m[1])
	}
	if m := wrkErrors.FindStringSubmatch(out); m != nil {
		for i, text := range m[1:] {
			if n, _ := strconv.Atoi(text); !closes || i != 1 {
				s.Failed += n
			}
		}
	}
	if m := wrkRefused.FindStringSubmatch(out); m != nil {
		n, _ := strconv.Atoi(m[1])
		s.Failed += n
	}
	if s.Units == 0 {
		return s, fmt.Errorf("no request was answered: %s", out)
	}
	if m := wrkRead.FindStringSubmatch(out); m != nil {
		n, _ := strconv.ParseFloat(m[1], 64)
		unit := map[string]float64{"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}[m[2]]
		s.Size = int64(n * unit / float64(s.Units))
	}
	return s, nil
}

// mixed is a load of large transfers, beside which a few clients send small requests. Its units are the transfers, and its
// latency is that of the small requests.
type mixed struct{ large, small load }

func (m mixed) run(ctx context.Context, b *box, cores string, d time.Duration) (Sample, error) {
	var small Sample
	var smallErr error
	var group sync.WaitGroup
	group.Go(func() { small, smallErr = m.small.run(ctx, b, cores, d) })
	s, err := m.large.run(ctx, b, cores, d)
	group.Wait()
	s.P50, s.P99, s.Failed, s.Why = small.P50, small.P99, s.Failed+small.Failed, cmp.Or(s.Why, small.Why)
	return s, errors.Join(err, smallErr)
}
