package canary

import (
	"fmt"
	"slices"
	"strings"
)

// Candidate is a live node that may become the canary.
type Candidate struct {
	Name       string
	Silent     string // why it gave no status; empty if it did
	Draining   bool
	ApplyError string
	Troubled   bool // it does not serve a VIP as it should, which would count against the configuration
	Leader     bool
	Busy       bool     // it is the canary of a trial that concerns the same traffic: see Account
	VIPs       []string // those whose traffic it gets now
}

// Choose returns the node that tries a configuration: the one that was asked for, if it can, or one that is not the
// only one to serve a VIP. A node that is neither busy nor troubled is preferred, and the leader comes last, since it has to judge.
func Choose(candidates []Candidate, asked string) (string, error) {
	var able []Candidate
	var refusals []string
	for _, c := range candidates {
		switch why := c.unfit(candidates, c.Name == asked); {
		case c.Name == asked && why != "":
			return "", fmt.Errorf("%s cannot be the canary: %s", asked, why)
		case c.Name == asked:
			return asked, nil
		case why != "":
			refusals = append(refusals, c.Name+": "+why)
		default:
			able = append(able, c)
		}
	}
	if asked != "" {
		return "", fmt.Errorf("%s cannot be the canary: the node is down or unreachable: no heartbeats arrive from it", asked)
	}
	if len(able) == 0 {
		return "", fmt.Errorf("no node can safely be the canary (%s): name one with --canary-node, or use --confirm", strings.Join(refusals, "; "))
	}
	return slices.MinFunc(able, func(a, b Candidate) int { return a.penalty() - b.penalty() }).Name, nil
}

func (c Candidate) penalty() (n int) {
	if c.Busy {
		n += 4
	}
	if c.Troubled {
		n += 2
	}
	if c.Leader {
		n++
	}
	return n
}

// unfit says why a node should not be the canary. Whoever names a node may take one that serves a VIP alone.
func (c Candidate) unfit(all []Candidate, named bool) string {
	switch {
	case c.Silent != "":
		return c.Silent
	case c.Draining:
		return "it is drained, so it would get no requests"
	case c.ApplyError != "":
		return "it does not run the current configuration: " + c.ApplyError
	case named:
		return ""
	}
	for _, vip := range c.VIPs {
		if !slices.ContainsFunc(all, func(o Candidate) bool { return o.Name != c.Name && slices.Contains(o.VIPs, vip) }) {
			return "it is the only one that serves VIP " + vip
		}
	}
	return ""
}
