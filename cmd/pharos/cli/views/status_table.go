package views

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// serverCounts returns the number of a node's servers by state, such as "5: 3 healthy, 2
// draining".
func serverCounts(pools []Pool) string {
	counts := map[string]int{}
	total := 0
	for _, p := range pools {
		for _, s := range p.Servers {
			counts[s.State]++
			total++
		}
	}
	words := []string{}
	for _, c := range []struct{ state, word string }{
		{"HEALTHY", "healthy"}, {"UNHEALTHY", "unhealthy"}, {view.StateDraining, "draining"}, {view.StateMaintenance, "in maintenance"},
	} {
		if n := counts[c.state]; n > 0 {
			words = append(words, fmt.Sprintf("%d %s", n, c.word))
		}
	}
	if len(words) == 0 {
		return fmt.Sprint(total)
	}
	return fmt.Sprintf("%d: %s", total, strings.Join(words, ", "))
}

// Table writes the status for people.
func (v Status) Table(w io.Writer) {
	cli.Row(w, "node", v.Node)
	if mixed := mixedVersions(v.Members); mixed != "" {
		cli.Row(w, "software", v.SoftwareVersion+"; "+mixed)
	} else {
		cli.Row(w, "software", v.SoftwareVersion)
	}
	cli.Row(w, "engine", v.Engine)
	v.Resources.rows(w)
	cli.Row(w, "started", cli.Time(v.Started))
	cli.Row(w, "leader", cmp.Or(v.Leader, "none: the configuration cannot be changed; traffic is still served"))
	cli.Row(w, "version", fmt.Sprintf("%d, running %d", v.Version, v.AppliedVersion))
	if v.ApplyError != "" {
		cli.Row(w, "apply error", v.ApplyError)
	}
	if v.Trial != nil {
		cli.Row(w, "trial", v.Trial.Sentence())
	}
	for _, t := range v.OwnerTrials {
		cli.Row(w, "trial", t.Sentence())
	}
	cli.Row(w, "draining", cli.YesNo(v.Draining))
	connections := fmt.Sprint(v.Connections)
	if v.OldProcessConnections > 0 {
		connections += fmt.Sprintf(" (%d in processes from before an upgrade)", v.OldProcessConnections)
	}
	cli.Row(w, "connections", fmt.Sprintf("%s, requests in flight %d", connections, v.InFlight))
	cli.Row(w, "servers", serverCounts(v.Pools))
	if v.Owner == "" {
		cli.Row(w, "steering", v.Steering.sentence())
	}
	if v.Registry != nil {
		cli.Row(w, "registry", v.Registry.sentence(v.Leader != ""))
	}
	for _, k := range v.Kubernetes {
		cli.Row(w, "kubernetes", k.sentence(time.Now()))
		for _, problem := range k.Problems {
			cli.Row(w, "problem", k.Name+": "+problem)
		}
	}
	if v.CertificateEnds != nil && v.AuthorityEnds != nil {
		cli.Row(w, "certificate", fmt.Sprintf("until %s, the cluster's CA until %s", v.CertificateEnds.Format(time.DateOnly), v.AuthorityEnds.Format(time.DateOnly)))
	}
	for _, warning := range v.Warnings {
		cli.Row(w, "WARNING", warning)
	}

	fmt.Fprintln(w)
	cli.Row(w, "VIP", "ADDRESSES", "ANNOUNCING", cli.Wide("SINCE"), "NEIGHBORS", "REASON")
	for _, p := range v.VIPs {
		cli.Row(w, p.columns()...)
	}
	fmt.Fprintln(w)
	sessionTable(w, v.Sessions)
	fmt.Fprintln(w)
	cli.Row(w, "LISTENER", "PROTOCOL", "ADDRESSES", "ACCEPTING", "OPEN", cli.Wide("ACCEPTED"), "REQUESTS", "FAILED", "DATAPLANE")
	for _, l := range v.Listeners {
		cli.Row(w, l.Name, config.Protocol(l.Protocol).Label(l.HTTP3), cli.List(l.Addresses), cli.YesNo(l.Accepting), l.Connections, l.Accepted, l.Requests, l.Failed, l.dataplane())
	}
	fmt.Fprintln(w)
	kernelTable(w, v.Listeners)
	cli.Row(w, "POOL/SERVER", "ADDRESS", "STATE", "WEIGHT", cli.Wide("BACKUP"), "IN FLIGHT", cli.Wide("CONNECTIONS"), "LAST CHECK")
	for _, p := range v.Pools {
		for _, s := range p.Servers {
			if s.Active {
				s.State += ", active"
			}
			if s.Zone != "" {
				s.State += ", zone " + s.Zone
			}
			if s.ZoneUse != "" {
				s.State += " (" + s.ZoneUse + ")"
			}
			cli.Row(w, p.Name+"/"+s.Name, s.Address, s.State, s.Weight, cli.YesNo(s.Backup), s.InFlight, s.Connections, s.LastReason)
		}
	}
	fmt.Fprintln(w)
	if len(v.Certificates) > 0 {
		CertificateTable(w, v.Certificates)
		fmt.Fprintln(w)
	}
	MemberTable(w, v.Members)
}

// columns returns the columns of a VIP in the table of status. In ARP mode, a node announces
// the VIPs that it holds, and the reason names the holder.
func (v VIP) columns() []any {
	if v.ARP == nil {
		return []any{v.Name, cli.List(v.Addresses), Ranked(v.announced(), v.Rank), v.since(), cli.List(v.Neighbors), firstReason(v)}
	}
	reason := v.ARP.Message
	if !v.Announcing && len(v.Reasons) > 0 {
		reason = firstReason(v)
	} else if len(v.Reasons) > 0 {
		reason += ", but " + firstReason(v)
	}
	return []any{v.Name, cli.List(v.Addresses), cli.YesNo(v.ARP.Held), cli.Time(v.ARP.Since), "on " + v.ARP.where(), reason}
}

// Ranked adds a rank, if there is one, to a cell that says whether something is announced.
func Ranked(announced, rank string) string {
	if rank == "" || announced == cli.YesNo(false) {
		return announced
	}
	return announced + " (" + rank + ")"
}

func sessionTable(w io.Writer, sessions []Session) {
	cli.Row(w, "NEIGHBOR", "ADDRESS", "ASN", "STATE", "BFD", "SINCE", "FLAPS", "LAST ERROR")
	for _, s := range sessions {
		cli.Row(w, s.Neighbor, s.Address, ASNText(s.ASN), s.State, s.BFDState(), cli.Time(s.Since), s.Flaps, s.Trouble())
	}
}

// ASNText returns an ASN as in a document, or nothing if it is not known.
func ASNText(asn uint32) string {
	switch asn {
	case 0:
		return ""
	case config.ExternalASN:
		return "external"
	}
	return fmt.Sprint(asn)
}

// firstReason returns the first reason why a VIP is not announced, and the number of further
// ones. "pharos explain vip" shows all of them.
func firstReason(v VIP) string {
	if len(v.Reasons) == 0 { // the VIP has no reasons, but its addresses may have some
		for _, a := range v.AddressStatus {
			v.Reasons = append(v.Reasons, a.Reasons...)
		}
		v.Reasons = distinct(v.Reasons)
	}
	if v.RankReason != nil && v.Announcing {
		v.Reasons = append([]Reason{*v.RankReason}, v.Reasons...)
	}
	switch n := len(v.Reasons); n {
	case 0:
		return ""
	case 1:
		return v.Reasons[0].Message
	default:
		// A firewall also explains the other reasons, such as failed probes.
		first := max(0, slices.IndexFunc(v.Reasons, func(r Reason) bool { return r.Code == "firewall_blocks" }))
		return fmt.Sprintf("%s (and %d more)", v.Reasons[first].Message, n-1)
	}
}

// kernelTable writes which listeners the kernel could forward, with one row for all that would lose the same.
func kernelTable(w io.Writer, all []Listener) {
	names := map[string][]string{}
	for _, l := range all {
		if lost := strings.Join(l.KernelGivesUp, ", "); lost != "" {
			names[lost] = append(names[lost], l.Name)
		}
	}
	if len(names) == 0 {
		return
	}
	cli.Row(w, "CHEAPER WITH DATAPLANE AUTO", "WOULD GIVE UP")
	for _, lost := range slices.Sorted(maps.Keys(names)) {
		cli.Row(w, cli.List(names[lost]), lost)
	}
	fmt.Fprintln(w)
}

// dataplane returns what forwards the traffic of a listener. If the configuration asks for the kernel,
// it also says why the kernel does not forward, or which servers it cannot reach.
func (l Listener) dataplane() string {
	if l.DataplaneReason == "" {
		return l.Dataplane
	}
	return l.Dataplane + ": " + l.DataplaneReason
}
