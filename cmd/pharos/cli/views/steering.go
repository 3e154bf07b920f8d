package views

import (
	"fmt"
	"io"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Steering is the state of steering on one node.
type Steering struct {
	On         bool           `json:"on"`
	Reason     string         `json:"reason,omitempty"`
	Interfaces []string       `json:"interfaces,omitempty"`
	Nodes      []steeringNode `json:"nodes,omitempty"`
}

type steeringNode struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Works   bool   `json:"works"`
	Reason  string `json:"reason,omitempty"`
}

// steeringOf returns nil if the node's version does not report steering.
func steeringOf(s *pharosv1.SteeringStatus) *Steering {
	if s == nil {
		return nil
	}
	view := &Steering{On: s.GetOn(), Reason: s.GetReason(), Interfaces: s.GetInterfaces()}
	for _, n := range s.GetNodes() {
		view.Nodes = append(view.Nodes, steeringNode{Name: n.GetName(), Address: n.GetAddress(), Works: n.GetWorks(), Reason: n.GetReason()})
	}
	return view
}

// sentence describes the state in one line.
func (v *Steering) sentence() string {
	if v == nil {
		return "unknown: the node's version does not report it"
	}
	if !v.On {
		if v.Reason == "" {
			return "off"
		}
		return "off: " + v.Reason
	}
	var works, fails []string
	for _, n := range v.Nodes {
		if n.Works {
			works = append(works, n.Name)
		} else {
			fails = append(fails, fmt.Sprintf("not to %s: %s", n.Name, n.Reason))
		}
	}
	text := "on " + cli.List(v.Interfaces) + ", to " + cli.List(works)
	if len(works) == 0 {
		text = "on " + cli.List(v.Interfaces) + ", to no other node"
	}
	return strings.Join(append([]string{text}, fails...), "; ")
}

// explain prints why connections would break when a router moves them to another node.
func (v *Steering) explain(w io.Writer) {
	switch {
	case v == nil:
	case !v.On && v.Reason != "":
		cli.Printf(w, "    steering is off: %s\n", v.Reason)
	case v.On:
		for _, n := range v.Nodes {
			if !n.Works {
				cli.Printf(w, "    steering to %s does not work: %s\n", n.Name, n.Reason)
			}
		}
	}
}
