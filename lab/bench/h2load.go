package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// h2load is a load from h2load(1), of HTTP/2 requests, or of HTTP/1.1 requests at a certain
// rate.
type h2load struct {
	port        int
	path        string
	connections int
	streams     int // concurrent streams on each connection; 0: one
	secure      bool
	http1       bool
	body        string   // Each request posts this file of the servers. If it is empty, requests have no body.
	headers     []string // further headers, as "Name: value"
}

var (
	h2loadTook  = regexp.MustCompile(`(?m)^finished in ([\d.]+\w+),`)
	h2loadCount = regexp.MustCompile(`(?m)^requests: \d+ total, \d+ started, (\d+) done, \d+ succeeded, (\d+) failed, (\d+) errored, (\d+) timeout`)
)

func (h h2load) run(ctx context.Context, b *box, cores string, d time.Duration) (Sample, error) {
	scheme := "http"
	if h.secure {
		scheme = "https"
	}
	log := filepath.Join(b.dir, "h2load-"+b.vip+".log")
	if err := os.RemoveAll(log); err != nil {
		return Sample{}, err
	}
	args := []string{
		"-c", cores, "h2load", "-t", "2", "-c", strconv.Itoa(h.connections), "-m", strconv.Itoa(max(h.streams, 1)),
		"-D", strconv.Itoa(int(d.Seconds())), "--log-file", log,
	}
	if h.http1 {
		args = append(args, "--h1")
	}
	if h.body != "" {
		args = append(args, "--data", filepath.Join(b.dir, "www", h.body))
	}
	for _, header := range h.headers {
		args = append(args, "-H", header)
	}
	if b.rate > 0 {
		args = append(args, "--rps", fmt.Sprintf("%.1f", b.rate/float64(h.connections)))
	}
	args = append(args, fmt.Sprintf("%s://%s:%d%s", scheme, b.vip, h.port, h.path))
	out, err := b.valve.output(exec.CommandContext(ctx, "taskset", args...))
	if err != nil {
		return Sample{}, fmt.Errorf("h2load: %w: %s", err, out)
	}
	s, err := parseH2load(string(out))
	if err != nil {
		return s, err
	}
	latencies, err := os.ReadFile(log)
	if err != nil {
		return s, err
	}
	s.P50, s.P99, err = percentiles(latencies)
	return s, err
}

// parseH2load reads the output of h2load.
func parseH2load(out string) (Sample, error) {
	var s Sample
	took, count := h2loadTook.FindStringSubmatch(out), h2loadCount.FindStringSubmatch(out)
	if took == nil || count == nil {
		return s, fmt.Errorf("unexpected output from h2load: %q", out)
	}
	var err error
	if s.Took, err = time.ParseDuration(took[1]); err != nil {
		return s, fmt.Errorf("unexpected output from h2load: %q", out)
	}
	s.Units, _ = strconv.Atoi(count[1])
	for _, text := range count[2:] {
		n, _ := strconv.Atoi(text)
		s.Failed += n
	}
	if s.Units == 0 {
		return s, fmt.Errorf("no request was answered: %s", out)
	}
	return s, nil
}

// percentiles reads h2load's log. Each line has the start time of a request, its status and
// its duration in microseconds.
func percentiles(log []byte) (p50, p99 time.Duration, err error) {
	var all []time.Duration
	for line := range bytes.Lines(log) {
		f := bytes.Fields(line)
		if len(f) != 3 {
			continue // the last line may be incomplete
		}
		n, err := strconv.Atoi(string(f[2]))
		if err != nil {
			return 0, 0, fmt.Errorf("unexpected line in the h2load log: %q", line)
		}
		all = append(all, time.Duration(n)*time.Microsecond)
	}
	if len(all) == 0 {
		return 0, 0, fmt.Errorf("h2load logged nothing")
	}
	p50, p99 = medianAndTail(all)
	return p50, p99, nil
}

// medianAndTail sorts one or more latencies, and returns their median and their 99th percentile.
func medianAndTail(all []time.Duration) (p50, p99 time.Duration) {
	slices.Sort(all)
	return all[(len(all)-1)/2], all[(len(all)-1)*99/100]
}
