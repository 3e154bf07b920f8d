package views

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// arpStatus has whether a node answers for a VIP in ARP mode, and why.
type arpStatus struct {
	Held        bool         `json:"held"`
	Holder      string       `json:"holder,omitempty"`
	Code        string       `json:"code"`
	Message     string       `json:"message"`
	Since       *time.Time   `json:"since,omitempty"`
	Epoch       uint64       `json:"epoch,omitempty"`
	Conflicts   uint64       `json:"conflicts"`
	Transitions uint64       `json:"transitions"`
	Addresses   []arpAddress `json:"addresses,omitempty"`
}

type arpAddress struct {
	Address   string `json:"address"`
	Interface string `json:"interface,omitempty"`
	Carrier   bool   `json:"carrier"`
	Trouble   string `json:"trouble,omitempty"`
}

func arpOf(a *pharosv1.ARPStatus) *arpStatus {
	if a == nil {
		return nil
	}
	view := &arpStatus{
		Held: a.GetHeld(), Holder: a.GetHolder(), Code: a.GetCode(), Message: a.GetMessage(), Since: cli.Timestamp(a.GetSince()),
		Epoch: a.GetEpoch(), Conflicts: a.GetConflicts(), Transitions: a.GetTransitions(),
	}
	for _, at := range a.GetAddresses() {
		view.Addresses = append(view.Addresses, arpAddress{
			Address: at.GetAddress(), Interface: at.GetInterface(), Carrier: at.GetCarrier(), Trouble: at.GetTrouble(),
		})
	}
	return view
}

// explainARP prints whether a node holds a VIP, and why.
func explainARP(w io.Writer, node string, v VIP, now time.Time) {
	a := v.ARP
	if a.Held {
		fmt.Fprintf(w, "%s: holds %s%s\n", node, cli.List(v.Addresses), since(a.Since))
	} else {
		fmt.Fprintf(w, "%s: does not hold the VIP%s\n", node, since(a.Since))
	}
	cli.Printf(w, "    %s%s: %s", a.Code, age(a.Since, now), a.Message)
	if a.Epoch > 0 {
		fmt.Fprintf(w, " (epoch %d)", a.Epoch)
	}
	fmt.Fprintln(w)
	for _, r := range v.Reasons {
		if v.Announcing {
			cli.Printf(w, "    despite %s%s: %s\n", r.Code, age(r.Since, now), r.Message)
		} else {
			cli.Printf(w, "    %s%s: %s\n", r.Code, age(r.Since, now), r.Message)
		}
	}
	if on := a.where(); on != "" {
		fmt.Fprintf(w, "    on %s; became the holder %d times; address conflicts: %d\n", on, a.Transitions, a.Conflicts)
	}
}

// where returns the names of the interfaces on which the VIP is.
func (a arpStatus) where() string {
	var names []string
	for _, at := range a.Addresses {
		if at.Interface != "" && !slices.Contains(names, at.Interface) {
			names = append(names, at.Interface)
		}
	}
	return strings.Join(names, ", ")
}

// arpTotal prints which nodes hold a VIP. It returns false if the VIP is not in ARP mode on
// any node.
func arpTotal(w io.Writer, vip string, views []Explanation) bool {
	var holders []string
	is := false
	for _, v := range views {
		if v.VIP == nil || v.VIP.ARP == nil {
			continue
		}
		is = true
		if v.VIP.ARP.Held {
			holders = append(holders, v.Node)
		}
	}
	switch {
	case !is:
	case len(holders) == 0:
		fmt.Fprintf(w, "No node holds VIP %s.\n", vip)
	case len(holders) == 1:
		fmt.Fprintf(w, "%s holds VIP %s.\n", holders[0], vip)
	default:
		// The nodes did not answer at the same moment, or the network is partitioned.
		fmt.Fprintf(w, "%s report that they hold VIP %s: it may be moving between them, or the network may be partitioned.\n", strings.Join(holders, " and "), vip)
	}
	return is
}
