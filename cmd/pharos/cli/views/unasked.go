package views

import (
	"io"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Unasked is a node that did not answer, so that a result lacks its share.
type Unasked struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// UnaskedOf converts the API's messages.
func UnaskedOf(list []*pharosv1.Unasked) (views []Unasked) {
	for _, u := range list {
		views = append(views, Unasked{Node: u.GetNode(), Reason: u.GetReason()})
	}
	return views
}

// PrintUnasked lists the nodes whose numbers are missing in the table above.
func PrintUnasked(w io.Writer, list []Unasked) {
	for _, u := range list {
		cli.Printf(w, "%s is not included: %s\n", u.Node, u.Reason)
	}
}
