package views

import (
	"io"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Change is an object that a version of the configuration adds, changes or removes.
type Change struct {
	Kind   string   `json:"kind"`
	Name   string   `json:"name"`
	Action string   `json:"action"`
	Fields []string `json:"fields,omitempty"`
}

// Applied says whether a node runs a change.
type Applied struct {
	Node    string `json:"node"`
	Applied bool   `json:"applied"`
	Reason  string `json:"reason,omitempty"`
	Took    string `json:"took"`
	// InProgress says that the wait has ended before the node's change of neighbors or VIPs.
	InProgress bool `json:"in_progress,omitempty"`
}

// ChangesOf converts the API's messages.
func ChangesOf(changes []*pharosv1.Change) []Change {
	return cli.Map(changes, func(c *pharosv1.Change) Change {
		return Change{Kind: c.GetKind(), Name: c.GetName(), Action: c.GetAction(), Fields: c.GetFields()}
	})
}

// ChangeLines writes a line for each change, with +, - or ~.
func ChangeLines(w io.Writer, changes []Change) {
	for _, c := range changes {
		sign, fields := "~ ", ""
		switch c.Action {
		case "add":
			sign = "+ "
		case "remove":
			sign = "- "
		case "change":
			fields = ": " + strings.Join(c.Fields, ", ")
		}
		cli.Printf(w, "%s%s %s%s\n", sign, c.Kind, c.Name, fields)
	}
}

// AppliedOf converts the API's messages.
func AppliedOf(nodes []*pharosv1.NodeApplied) (all []Applied) {
	for _, n := range nodes {
		all = append(all, Applied{
			Node: n.GetNode(), Applied: n.GetApplied(), Reason: n.GetReason(), Took: cli.Duration(n.GetTook().AsDuration()),
			InProgress: n.GetInProgress(),
		})
	}
	return all
}

// AppliedTable writes a row for each node.
func AppliedTable(w io.Writer, nodes []Applied) {
	cli.Row(w, "NODE", "APPLIED", "TOOK", "REASON")
	for _, n := range nodes {
		cli.Row(w, n.Node, cli.YesNo(n.Applied), n.Took, n.Reason)
	}
}

// Unapplied returns the names of the nodes that do not run a change.
func Unapplied(nodes []Applied) (names []string) {
	for _, n := range nodes {
		if !n.Applied {
			names = append(names, n.Node)
		}
	}
	return names
}
