package prepare

import (
	"encoding/json"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// heapShare is the largest size of the heap, with its usual garbage, while a node runs a document. It is
// in percent of config.MemoryFor.
const heapShare = 44

// affordable refuses a document before it is parsed if this node or another member has too
// little memory for it. Otherwise the kernel would kill the process. All members count, since
// each of them runs the configuration and may have to parse the next document. need is the
// result of config.MemoryFor.
func (p *Preparer) affordable(document []byte, need uint64) error {
	who, has := p.leastMemory()
	if err := configdoc.LacksMemory(document, need, who, has); err != nil {
		return status.Error(codes.ResourceExhausted, err.Error()+"; nothing was changed")
	}
	return nil
}

// leastMemory returns the member with the least memory, and its bytes. They are 0 if no member's memory is known.
func (p *Preparer) leastMemory() (who string, has uint64) {
	if p.memory != nil {
		who, has = p.Identity.Name(), p.memory()
	}
	state := p.Cluster.State()
	for _, m := range p.liveness.Members() {
		if _, member := state.Members[m.Name]; member && m.Memory > 0 && (has == 0 || m.Memory < has) {
			who, has = m.Name, m.Memory
		}
	}
	return who, has
}

const (
	// firewallBase is the memory for a node with some clients, and for the expressions that all rule sets share.
	firewallBase = 70 << 20
	// ruleSetMemory is twice the memory of a compiled rule set, since the old and the new one exist together during a change.
	ruleSetMemory = 6 << 20
)

// ruleSets returns how many rule sets a node compiles for a configuration. WAFs with the same rules share one.
func ruleSets(c config.Config) int {
	known := map[string]bool{}
	note := func(w *config.WAF) {
		if !w.On() {
			return
		}
		rules := *w
		rules.Enabled, rules.Mode, rules.MaxTime, rules.BeyondLimits = nil, "", 0, ""
		text, _ := json.Marshal(rules) // It was read from a document.
		known[string(text)] = true
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		note(l.WAF)
		for k := range l.Routes {
			if w := l.Routes[k].WAF; w != nil {
				note(w.Over(l.WAF))
			}
		}
	}
	return len(known)
}

// firewallsFit returns an error if a member has too little memory for the WAFs of a configuration. A short document can have many.
// It may always have as many as the present one, so that a cluster which runs these can still be changed.
func (p *Preparer) firewallsFit(c config.Config) diag.FieldErrors {
	n := ruleSets(c)
	if n == 0 {
		return nil
	}
	who, has := p.leastMemory()
	need := uint64(firewallBase + n*ruleSetMemory)
	if has == 0 || need <= has || n <= ruleSets(p.Cluster.State().Snapshot.Config) {
		return nil
	}
	return diag.FieldErrors{{Path: "listeners", Message: fmt.Sprintf(
		"the WAFs have %d different rule set(s), which need %d MiB of memory, but %s has only %d MiB: provide more memory there, or let routes share the listener's waf and give its exclusions a path",
		n, need>>20, who, has>>20)}}
}

// refusalsOfDocuments returns the node's refusals behind firewallsFit, since they compile each rule set, which takes a
// tenth of a second. They may get only a part of a configuration, so the whole one must still be checked.
func (p *Preparer) refusalsOfDocuments() (all []config.Refusals) {
	for _, refusals := range p.refusals {
		all = append(all, func(c config.Config) diag.FieldErrors {
			if fieldErrs := p.firewallsFit(c); len(fieldErrs) > 0 {
				return fieldErrs
			}
			return refusals(c)
		})
	}
	return all
}
