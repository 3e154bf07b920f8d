package drill

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/yamlnode"
)

// Control returns a command that runs the product's CLI, as an operator of the cluster would.
type Control func(ctx context.Context, args ...string) *exec.Cmd

// ApplyLatency is how long "pharos apply --wait" took. That is the time of the whole command,
// from the start of its process to its end, when every live node runs the new version.
type ApplyLatency struct {
	Changes       int
	P50, P99, Max time.Duration
	// Startup is the median time of "pharos version". Each apply needs about as much before
	// it does anything.
	Startup time.Duration
}

// ErrNoServer means that the configuration has no server whose weight could be changed.
var ErrNoServer = errors.New("the cluster's configuration has no pool with a server")

// MeasureApply changes the weight of one server the given number of times, each time by apply
// --wait. Then it restores the configuration.
func MeasureApply(ctx context.Context, control Control, changes int) (l ApplyLatency, err error) {
	if changes < 1 || changes > 100_000 {
		return l, fmt.Errorf("changes: %d is not between 1 and 100000", changes)
	}
	original, err := ConfigurationFrom(control(ctx, "get", "-o", "yaml"))
	if err != nil {
		return l, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	variants, err := reweigh(original)
	if err != nil {
		return l, err
	}
	restore := func(ctx context.Context) error { return apply(ctx, control, original) }
	defer func() { err = errors.Join(err, Restore(ctx, restoreTimeout, restore)) }()
	var took, startup []time.Duration
	for i := range changes {
		start := time.Now()
		if err := apply(ctx, control, variants[i%len(variants)]); err != nil {
			return l, fmt.Errorf("change %d of %d: %w", i+1, changes, err)
		}
		took = append(took, time.Since(start))
	}
	for range min(changes, 20) {
		start := time.Now()
		if _, err := subprocess.Output(control(ctx, "version")); err != nil {
			return l, fmt.Errorf("measure the CLI's startup time: %w", err)
		}
		startup = append(startup, time.Since(start))
	}
	slices.Sort(took)
	slices.Sort(startup)
	return ApplyLatency{
		Changes: changes, P50: oracle.Percentile(took, 50), P99: oracle.Percentile(took, 99), Max: took[len(took)-1],
		Startup: oracle.Percentile(startup, 50),
	}, nil
}

// restoreTimeout is the time limit of the last apply, which restores the configuration.
const restoreTimeout = 30 * time.Second

func apply(ctx context.Context, control Control, document []byte) error {
	cmd := control(ctx, "apply", "--wait", "-f", "-")
	cmd.Stdin = bytes.NewReader(document)
	_, err := subprocess.Output(cmd)
	return err
}

// ConfigurationFrom returns the document that a "get -o yaml" prints, without its first line. That names the
// version, and apply would refuse to put the document back after a change.
func ConfigurationFrom(get *exec.Cmd) ([]byte, error) {
	document, err := subprocess.Output(get)
	if bytes.HasPrefix(document, []byte("# version ")) {
		_, document, _ = bytes.Cut(document, []byte("\n"))
	}
	return document, err
}

// reweigh returns two variants of a document. They differ from it, and from each other, only
// in the weight of the first server of the first pool that has one.
func reweigh(document []byte) (out [2][]byte, err error) {
	root, server, err := firstServer(document)
	if err != nil {
		return out, err
	}
	for i, weight := range []int{101, 102} {
		if err = yamlnode.Set(server, weight, "weight"); err == nil {
			out[i], err = yaml.Dump(root)
		}
		if err != nil {
			return out, fmt.Errorf("write the changed configuration: %w", err)
		}
	}
	return out, nil
}

// withWeightOf returns the current document with the first server of another one.
func withWeightOf(other, current []byte) ([]byte, error) {
	_, wanted, otherErr := firstServer(other)
	root, server, err := firstServer(current)
	if err := errors.Join(otherErr, err); err != nil {
		return nil, err
	}
	if name := yamlnode.Text(wanted, "name"); name != yamlnode.Text(server, "name") {
		return nil, fmt.Errorf("another change has moved or removed server %s during the drill", name)
	}
	*server = *wanted
	return yaml.Dump(root)
}

func firstServer(document []byte) (root, server *yaml.Node, err error) {
	root = new(yaml.Node)
	if err := yaml.Load(document, root); err != nil {
		return nil, nil, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	for _, pool := range yamlnode.Items(root, "pools") {
		if servers := yamlnode.Items(pool, "servers"); len(servers) > 0 {
			return root, servers[0], nil
		}
	}
	return nil, nil, ErrNoServer
}

// Restore calls a function that restores the cluster's configuration, even if ctx has ended.
func Restore(ctx context.Context, limit time.Duration, restore func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	if err := restore(ctx); err != nil {
		return fmt.Errorf("the configuration was NOT restored: %w", err)
	}
	return nil
}
