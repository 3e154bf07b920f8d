package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/large"
)

// These cases measure what Pharos needs for a configuration of a certain size, with health checks
// of all servers every 2 s. The commands run as an operator runs them.

// sizedRounds is the number of turns for these cases, which take several seconds each.
const sizedRounds = 3

// sizedCases returns the cases for a hundredth, a tenth and the whole of the largest configuration.
func sizedCases() []benchCase {
	var all []benchCase
	for _, c := range []benchCase{
		{operation: "apply", unit: "documents"},
		{operation: "change", unit: "changes"},
		{operation: "owner-change", unit: "changes"},
		{operation: "owner-route", unit: "changes"},
		{operation: "add-pool", unit: "changes"},
		{operation: "weight", unit: "changes"},
		{operation: "set", unit: "changes"},
		{operation: "add-server", unit: "changes"},
		{operation: "dense-change", unit: "changes"},
		{operation: "dense-set", unit: "changes"},
		{operation: "dense-route", unit: "changes"},
		{operation: "files-change", unit: "changes"},
		{operation: "found-change", unit: "changes"},
		{operation: "kernel-change", unit: "changes"},
		{operation: "kernel-rest", unit: "seconds"},
		{operation: "diff", unit: "commands"},
		{operation: "status", unit: "commands"},
		{operation: "get", unit: "commands"},
		{operation: "get-pool", unit: "commands"},
		{operation: "start", unit: "starts"},
		{operation: "rest", unit: "seconds", only: []string{"haproxy"}},
		{operation: "rest-keepalive", unit: "seconds"},
		{operation: "scrape", unit: "scrapes"},
		{operation: "dashboard", unit: "overviews"},
	} {
		for _, part := range []int{100, 10, 1} {
			sized := c
			sized.pools, sized.only = large.Pools/part, append([]string{"pharos"}, c.only...)
			sized.name = fmt.Sprintf("%s-%d-servers", c.operation, sized.pools*large.Servers)
			all = append(all, sized)
		}
	}
	return all
}

// operation is something that is done with a large configuration. It is measured once for each
// turn, or as often as its unit says.
type operation struct {
	// prepare runs before the measurement. It may be nil.
	prepare func(s *sized) error
	run     func(s *sized) error
	times   int
}

// sized is a node with a configuration of a certain size.
type sized struct {
	ctx      context.Context
	binary   string
	dir      string // This is the node's data directory.
	pools    int
	document []byte
	owner    string        // whose document it is; empty: the platform's
	weight   int           // This is the weight that was set last. It also numbers new pools and servers.
	commands time.Duration // CPU time of the commands
	client   http.Client
	token    string // for the API; empty: there is none
}

var operations = map[string]operation{
	"apply":          {run: (*sized).applyWhole, times: 1},
	"change":         {prepare: (*sized).applyWhole, run: (*sized).changeServer, times: 20},
	"owner-change":   {prepare: (*sized).applyOwned, run: (*sized).changeServer, times: 20},
	"owner-route":    {prepare: (*sized).applyOwned, run: (*sized).changeOwnedRoute, times: 20},
	"add-pool":       {prepare: (*sized).applyWhole, run: (*sized).addPool, times: 10},
	"weight":         {prepare: (*sized).applyWhole, run: (*sized).overrideWeight, times: 20},
	"set":            {prepare: (*sized).applyWhole, run: (*sized).setWeight, times: 20},
	"add-server":     {prepare: (*sized).applyWhole, run: (*sized).addServer, times: 20},
	"dense-change":   {prepare: (*sized).applyDense, run: (*sized).changeServer, times: 20},
	"dense-set":      {prepare: (*sized).applyDense, run: (*sized).setWeight, times: 20},
	"dense-route":    {prepare: (*sized).applyDense, run: (*sized).changeRoute, times: 20},
	"files-change":   {prepare: (*sized).applyCertificateFiles, run: (*sized).changeServer, times: 20},
	"found-change":   {prepare: (*sized).applyServerFiles, run: (*sized).changeRoute, times: 20},
	"kernel-change":  {prepare: (*sized).applyForwarded, run: (*sized).changeServer, times: 20},
	"kernel-rest":    {prepare: (*sized).applyForwarded},
	"diff":           {prepare: (*sized).applyWhole, run: (*sized).diff, times: 5},
	"status":         {prepare: (*sized).applyWhole, run: func(s *sized) error { return s.command("status") }, times: 5},
	"get":            {prepare: (*sized).applyWhole, run: func(s *sized) error { return s.command("get", "-o", "yaml") }, times: 5},
	"get-pool":       {prepare: (*sized).applyWhole, run: func(s *sized) error { return s.command("get", "pool", "pool0") }, times: 5},
	"start":          {prepare: (*sized).applyWhole, run: nil, times: 1},
	"rest":           {prepare: (*sized).applyWhole},
	"rest-keepalive": {prepare: (*sized).applyKeepAlive},
	"scrape":         {prepare: (*sized).applyWhole, run: (*sized).scrape, times: 10},
	"dashboard":      {prepare: (*sized).logIn, run: (*sized).showOverview, times: 20},
}

// restFor is how long a node at rest is watched: all servers are checked several times.
const restFor = 6 * time.Second

func (s *sized) rest() error {
	select {
	case <-time.After(restFor):
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// idle returns the CPU time that a node at rest takes for each second.
func (s *sized) idle(p *Process) (time.Duration, error) {
	before, err := p.cpu()
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := s.rest(); err != nil {
		return 0, err
	}
	after, err := p.cpu()
	return time.Duration(float64(after-before) / time.Since(began).Seconds()), err
}

func (s *sized) applyWhole() error { return s.apply(s.document) }

// addPool applies a document with a new pool, and with the first lines that tools such as Ansible write.
func (s *sized) addPool() error {
	s.weight++
	return s.apply(fmt.Appendf(nil, "---\n# run %[1]d\n%[2]s  - {name: new%[1]d, servers: [{name: a, address: \"127.1.0.1:%[3]d\"}]}\n", s.weight, s.document, large.Port))
}

func (s *sized) changeServer() error {
	return s.apply(large.WithWeight(s.document, s.pools, s.nextWeight()))
}

func (s *sized) changeRoute() error {
	return s.apply(large.WithPath(s.document, fmt.Sprint("/new", s.nextWeight())))
}

func (s *sized) nextWeight() int {
	s.weight = s.weight%200 + 2
	return s.weight
}

func (s *sized) overrideWeight() error {
	return s.command("server", "weight", "pool0/s0", strconv.Itoa(s.nextWeight()), "--wait")
}

func (s *sized) setWeight() error {
	return s.command("set", "pools.pool0.servers.s0.weight", strconv.Itoa(s.nextWeight()), "--wait")
}

func (s *sized) addServer() error {
	s.weight++
	return s.command("server", "add", fmt.Sprint("pool0/new", s.weight), large.Server(s.pools, s.weight), "--wait")
}

func (s *sized) diff() error {
	return s.withFile(large.WithWeight(s.document, s.pools, s.nextWeight()), "diff")
}

func (s *sized) apply(document []byte) error {
	return s.withFile(document, "apply", "--wait", "--wait-timeout", "2m", "--owner", s.owner)
}

// withFile runs a command that reads a document.
func (s *sized) withFile(document []byte, args ...string) error {
	file := filepath.Join(s.dir, "document.yaml")
	if err := os.WriteFile(file, document, 0o600); err != nil {
		return err
	}
	return s.command(append(args, "-f", file, "--timeout", "3m")...)
}

// command runs a command of Pharos, and adds its CPU time.
func (s *sized) command(args ...string) error {
	_, err := s.output(args...)
	return err
}

// output does the same as command, and returns what it has printed.
func (s *sized) output(args ...string) (string, error) {
	cmd := exec.CommandContext(s.ctx, s.binary, append(args, "--dir", s.dir)...)
	var out, said strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &said
	if err := cmd.Run(); err != nil {
		text := said.String() // may have a line for each object
		return "", fmt.Errorf("pharos %s: %w: %s", args[0], err, text[:min(len(text), 600)])
	}
	s.commands += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return out.String(), nil
}

// sizedTurn measures an operation with a configuration of a certain size.
func (b *box) sizedTurn(ctx context.Context, c benchCase, p proxy) (Sample, error) {
	servers, err := serveChecks()
	if err != nil {
		return Sample{}, err
	}
	defer func() { _ = servers.Close() }()
	if p.name == "haproxy" {
		return b.haproxyAtRest(ctx, c.pools, servers)
	}
	running, dir, err := b.node(ctx, p.binary, "0,1", "")
	if err != nil {
		return Sample{}, err
	}
	defer func() { running.End() }()
	s := &sized{ctx: ctx, binary: p.binary, dir: dir, pools: c.pools, document: large.Document(c.pools)}
	defer s.client.CloseIdleConnections()
	o := operations[c.operation]
	if o.prepare != nil {
		if err := o.prepare(s); err != nil {
			return Sample{}, err
		}
		// The node may still be busy with what it does for the first time, such as its first checks.
		if err := s.rest(); err != nil {
			return Sample{}, err
		}
	}
	if c.unit == "seconds" {
		return s.atRest(running, servers)
	}
	if o.run == nil {
		running.End()
		began := time.Now()
		if running, err = b.serve(ctx, p.binary, "0,1", dir); err != nil {
			return Sample{}, err
		}
		// The listener in the middle of the document.
		if err := running.Listening(ctx, large.Listener(c.pools)); err != nil {
			return Sample{}, err
		}
		cpu, err := running.cpu()
		return Sample{Units: 1, Took: time.Since(began), P50: time.Since(began), CPU: cpu}, err
	}
	// What the node does anyway, such as its health checks, is not the cost of a command.
	var idle time.Duration // for each second
	if o.prepare != nil {
		if idle, err = s.idle(running); err != nil {
			return Sample{}, err
		}
	}
	before, err := running.cpu()
	if err != nil {
		return Sample{}, err
	}
	s.commands = 0
	out := Sample{Units: o.times}
	var each []time.Duration
	for range o.times {
		began := time.Now()
		if err := o.run(s); err != nil {
			return out, err
		}
		each = append(each, time.Since(began))
		out.Took += each[len(each)-1]
	}
	after, err := running.cpu()
	if err != nil {
		return out, err
	}
	out.CPU = max(after-before-time.Duration(out.Took.Seconds()*float64(idle)), 0) + s.commands
	out.P50, _ = medianAndTail(each)
	out.P99 = slices.Max(each) // There are fewer than 100.
	out.Memory, err = running.peak()
	return out, err
}

// These functions apply the large configuration in other shapes, which take other paths through a node.

// applyDense puts all routes into one listener, and all servers into one pool.
func (s *sized) applyDense() error {
	s.document, s.pools = large.Dense(s.pools), 1
	return s.applyWhole()
}

// applyOwned gives the pools to owners with 100 servers each. Later changes are by the one with the pool in the middle.
func (s *sized) applyOwned() error {
	platform, parts := large.Owned(s.pools)
	err := s.apply(platform)
	for i := 0; i < len(parts) && err == nil; i++ {
		s.owner = large.Owner(i)
		err = s.apply(parts[i])
	}
	middle := s.pools / 2 / large.PoolsOfOwner
	s.owner, s.document = large.Owner(middle), parts[middle]
	return err
}

func (s *sized) changeOwnedRoute() error {
	return s.apply(bytes.Replace(s.document, []byte("path: /service/"), fmt.Appendf(nil, "path: /new%d/", s.nextWeight()), 1))
}

// applyKeepAlive lets the health checks keep their connections. None of these is old enough to be replaced during a turn.
func (s *sized) applyKeepAlive() error {
	return s.apply(bytes.ReplaceAll(s.document, []byte("health_check: {"), []byte("health_check: {keep_alive: 5m, ")))
}

// applyForwarded adds a listener for each fifth pool, which the kernel forwards.
func (s *sized) applyForwarded() error {
	listeners := []byte("listeners:\n")
	for i := range s.pools / 5 {
		listeners = fmt.Appendf(listeners, "  - {name: tcp%d, vip: vip%[1]d, port: 25, protocol: tcp, pool: pool%[1]d, dataplane: auto}\n", i)
	}
	s.document = bytes.Replace(s.document, []byte("listeners:\n"), listeners, 1)
	return s.applyWhole()
}

// applyCertificateFiles puts each certificate into a file.
func (s *sized) applyCertificateFiles() error {
	return s.applyWithFiles(`(?s)chain: \|.*?END PRIVATE KEY-----`, `(?m)^      (.*)`, "files: {chain: %q, key: %[1]q}")
}

// applyServerFiles lets each pool find its servers in a file. A node treats these like the answers of DNS.
func (s *sized) applyServerFiles() error {
	return s.applyWithFiles(`servers:(\n      - .*)+`, `address: "(.*)"`, "servers_from: {file: %q}")
}

// applyWithFiles replaces each match of part in the document by a reference to a new file. That file has a line for each
// match of line within the part, with the text of its group.
func (s *sized) applyWithFiles(part, line, reference string) error {
	var errs []error
	lines := regexp.MustCompile(line)
	s.document = regexp.MustCompile(part).ReplaceAllFunc(s.document, func(part []byte) []byte {
		var text []byte
		for _, match := range lines.FindAllSubmatch(part, -1) {
			text = append(append(text, match[1]...), '\n')
		}
		file := filepath.Join(s.dir, fmt.Sprint("part", len(errs)))
		errs = append(errs, os.WriteFile(file, text, 0o600))
		return fmt.Appendf(nil, reference, file)
	})
	if len(errs) != s.pools {
		return fmt.Errorf("the document has %d parts for files, want %d", len(errs), s.pools)
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return s.applyWhole()
}
