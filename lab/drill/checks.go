package drill

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/wait"
)

// Controller is an Environment on whose nodes the product's CLI can be run.
type Controller interface {
	// Control returns a command that runs the product's CLI on a node.
	Control(ctx context.Context, node string, args ...string) *exec.Cmd
}

// controlOf returns the environment as a Controller. If it is none, the error wraps ErrNoControl.
func controlOf(env Environment) (Controller, error) {
	c, ok := env.(Controller)
	if !ok {
		return nil, fmt.Errorf("%w on %s", ErrNoControl, env.Name())
	}
	return c, nil
}

// LeaderLimit is the longest wait for a leader. An election takes about a second.
const LeaderLimit = 15 * time.Second

// leader returns the name of the Raft leader. It asks one node after the other until one
// knows it.
func leader(ctx context.Context, env Environment) (name string, err error) {
	if s, ok := env.(interface {
		Leader(context.Context) (string, error)
	}); ok {
		return s.Leader(ctx)
	}
	control, err := controlOf(env)
	if err != nil {
		return "", fmt.Errorf("find the leader: %w: select a node with --node", err)
	}
	err = wait.Within(ctx, LeaderLimit, func(ctx context.Context) error {
		for turn := 0; ; turn++ {
			node := env.Nodes()[turn%len(env.Nodes())]
			out, err := subprocess.Output(control.Control(ctx, node, "member", "list", "-o", "json"))
			if err == nil {
				if name, err = leaderOf(out); err == nil {
					return nil
				}
			}
			if e := wait.Pause(ctx, 50*time.Millisecond); e != nil {
				return fmt.Errorf("find the leader: %w (%w)", e, err)
			}
		}
	})
	return name, err
}

// leaderOf finds the leader in the output of "pharos member list -o json".
func leaderOf(list []byte) (string, error) {
	var members []struct {
		Name          string
		Leader, Alive bool
	}
	if err := json.Unmarshal(list, &members); err != nil {
		return "", fmt.Errorf("read the list of members: %w", err)
	}
	for _, m := range members {
		if m.Leader && m.Alive {
			return m.Name, nil
		}
	}
	return "", errors.New("the cluster has no leader")
}

// check calls try, and returns the result as an oracle.Check.
func check(what string, try func() error) oracle.Check {
	c := oracle.Check{What: what, At: time.Now()}
	if err := try(); err != nil {
		c.Wrong = err.Error()
	}
	return c
}

// Checks is a function that tries something as an operator would, during the fault or after
// it. It returns the results.
type Checks func(ctx context.Context, op *operator, p Plan) []oracle.Check

// operator uses the product's CLI on the nodes of an environment.
type operator struct {
	env      Environment
	control  Controller
	document []byte    // the cluster's configuration before the drill
	variants [2][]byte // the same document, with one weight changed
	changed  bool      // the cluster may have a variant now
}

// newOperator returns an operator that has read the cluster's configuration.
func newOperator(ctx context.Context, env Environment) (*operator, error) {
	control, err := controlOf(env)
	if err != nil {
		return nil, err
	}
	op := &operator{env: env, control: control}
	if op.document, err = ConfigurationFrom(control.Control(ctx, env.Nodes()[0], "get", "-o", "yaml")); err != nil {
		return nil, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	op.variants, err = reweigh(op.document)
	return op, err
}

func (op *operator) apply(ctx context.Context, node string, document []byte) error {
	cmd := op.control.Control(ctx, node, "apply", "-f", "-", "--timeout", "15s")
	cmd.Stdin = bytes.NewReader(document)
	_, err := subprocess.Output(cmd)
	return err
}

// applyWeight applies the current configuration with the weight that a document has. The document itself may be
// outdated: the removal of a node rotates the key that seals its secrets.
func (op *operator) applyWeight(ctx context.Context, node string, document []byte) error {
	current, err := ConfigurationFrom(op.control.Control(ctx, node, "get", "-o", "yaml"))
	if err == nil {
		document, err = withWeightOf(document, current)
	}
	if err != nil {
		return err
	}
	return op.apply(ctx, node, document)
}

// change changes the configuration on a node, and restores it.
func (op *operator) change(ctx context.Context, node string) error {
	op.changed = true
	if err := op.applyWeight(ctx, node, op.variants[1]); err != nil {
		return err
	}
	return op.restore(ctx, node)
}

// restore restores the original configuration.
func (op *operator) restore(ctx context.Context, node string) error {
	err := op.applyWeight(ctx, node, op.document)
	op.changed = op.changed && err != nil
	return err
}

// ChangeLimit is how long a change is tried until it is accepted.
const ChangeLimit = 30 * time.Second

// refused tries a change, and checks that it is refused because there is no majority. The
// caller sets op.changed: the next leader may still carry out a change that was refused when
// there was no leader.
func (op *operator) refused(ctx context.Context, node string) oracle.Check {
	return check("a change on "+node+" is refused, since there is no majority", func() error {
		switch err := op.apply(ctx, node, op.variants[0]); {
		case err == nil:
			return errors.New("it was accepted")
		case !strings.Contains(err.Error(), "majority"):
			return fmt.Errorf("the error does not mention the missing majority: %w", err)
		}
		return nil
	})
}

// accepted checks that the cluster accepts a change as soon as it has a leader. It then
// restores the configuration.
func (op *operator) accepted(ctx context.Context, node string) oracle.Check {
	return check("a change on "+node+" is accepted", func() error {
		return Insist(ctx, func(ctx context.Context) error { return op.change(ctx, node) })
	})
}

// Insist calls try until it succeeds, for at most ChangeLimit.
func Insist(ctx context.Context, try func(context.Context) error) error {
	return wait.Within(ctx, ChangeLimit, func(ctx context.Context) error { return wait.Retry(ctx, 100*time.Millisecond, try) })
}

// refusedOnAll tries a change on all nodes at the same time, and checks that each refuses it.
func refusedOnAll(ctx context.Context, op *operator, _ Plan) []oracle.Check {
	op.changed = true
	out := make([]oracle.Check, len(op.env.Nodes()))
	var wait sync.WaitGroup
	for i, node := range op.env.Nodes() {
		wait.Go(func() { out[i] = op.refused(ctx, node) })
	}
	wait.Wait()
	return out
}

// refusedOnVictim checks that the node that is cut off refuses a change, and that the others
// accept one.
func refusedOnVictim(ctx context.Context, op *operator, p Plan) []oracle.Check {
	first := op.accepted(ctx, otherThan(op.env, p.Node))
	op.changed = true
	return []oracle.Check{first, op.refused(ctx, p.Node)}
}

// acceptedByOthers checks that a node other than the victim accepts a change.
func acceptedByOthers(ctx context.Context, op *operator, p Plan) []oracle.Check {
	return []oracle.Check{op.accepted(ctx, otherThan(op.env, p.Node))}
}

// acceptedAgain checks that the victim accepts a change after the fault.
func acceptedAgain(ctx context.Context, op *operator, p Plan) []oracle.Check {
	return []oracle.Check{op.accepted(ctx, p.Node)}
}

func otherThan(env Environment, node string) string {
	i := slices.IndexFunc(env.Nodes(), func(n string) bool { return n != node })
	if i < 0 {
		return node
	}
	return env.Nodes()[i]
}

// saysWhy checks that each broken node reports the reason, and whether it still announces the
// VIP.
func saysWhy(code string, announcing bool) Checks {
	return func(ctx context.Context, op *operator, p Plan) (out []oracle.Check) {
		what := "withdraws for"
		if announcing {
			what = "announces in spite of"
		}
		for _, step := range p.Steps {
			out = append(out, check(fmt.Sprintf("%s says that it %s %s", step.Node, what, code), func() error {
				return Insist(ctx, func(ctx context.Context) error { // nodes check once a second
					text, err := subprocess.Output(op.control.Control(ctx, step.Node, "status", "-o", "json"))
					if err != nil {
						return err
					}
					return says(text, op.env.Target().Addr().String(), code, announcing)
				})
			}))
		}
		return out
	}
}

// says checks in the output of "pharos status -o json" what saysWhy needs for one node.
func says(text []byte, address, code string, announcing bool) error {
	var status struct {
		VIPs []struct {
			Name       string
			Addresses  []string
			Announcing bool
			Reasons    []struct{ Code string }
		} `json:"vips"`
	}
	if err := json.Unmarshal(text, &status); err != nil {
		return fmt.Errorf("read the status: %w", err)
	}
	for _, v := range status.VIPs {
		if !slices.Contains(v.Addresses, address) {
			continue
		}
		var codes []string
		for _, r := range v.Reasons {
			codes = append(codes, r.Code)
		}
		if !slices.Contains(codes, code) || v.Announcing != announcing {
			return fmt.Errorf("the node reports for VIP %s: announcing %v, reasons [%s]", v.Name, v.Announcing, strings.Join(codes, ", "))
		}
		return nil
	}
	return fmt.Errorf("the node has no VIP with address %s", address)
}
