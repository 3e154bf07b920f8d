package servercmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// unknownState is the state of a server that a node does not have yet.
const unknownState = "UNKNOWN"

// serverOnNodeView is a server as one node sees it.
type serverOnNodeView struct {
	Node            string     `json:"node"`
	State           string     `json:"state"`
	Weight          int32      `json:"weight"`
	EffectiveWeight float64    `json:"effective_weight"`
	Active          bool       `json:"active,omitempty"`
	ZoneUse         string     `json:"zone_use,omitempty"`
	Failures        int32      `json:"failures"`
	LastCheck       *time.Time `json:"last_check,omitempty"`
	LastReason      string     `json:"last_reason,omitempty"`
	EjectedUntil    *time.Time `json:"ejected_until,omitempty"`
	InFlight        int64      `json:"in_flight"`
	Connections     uint64     `json:"connections"`
	// The rest is of servers with a host name.
	Addresses   []serverAddressView `json:"addresses,omitempty"`
	Age         string              `json:"age,omitempty"` // since a resolver last had these addresses
	LookupError string              `json:"lookup_error,omitempty"`
}

// listedServerView is a server in the whole cluster. Its state, failures, last check and last
// reason are a summary of the nodes: see sum.
type listedServerView struct {
	ID               string             `json:"id"`
	Pool             string             `json:"pool"`
	Name             string             `json:"name"`
	Address          string             `json:"address"`
	Port             uint32             `json:"port"`
	Weight           int32              `json:"weight"`
	ConfiguredWeight int32              `json:"configured_weight"`
	Backup           bool               `json:"backup"`
	Zone             string             `json:"zone,omitempty"`
	OperatorState    string             `json:"operator_state"`
	State            string             `json:"state"`
	Failures         int32              `json:"failures"`
	LastCheck        *time.Time         `json:"last_check,omitempty"`
	LastReason       string             `json:"last_reason,omitempty"`
	Created          *time.Time         `json:"created,omitempty"`
	InFlight         int64              `json:"in_flight"`
	Nodes            []serverOnNodeView `json:"nodes"`
}

type serverListView struct {
	Revision uint64             `json:"revision"`
	Servers  []listedServerView `json:"servers"`
	Unasked  []views.Unasked    `json:"unasked,omitempty"` // nodes that gave no answer
}

func serverListOf(answer *pharosv1.ListServersResponse) serverListView {
	view := serverListView{Revision: answer.GetRevision(), Servers: []listedServerView{}, Unasked: views.UnaskedOf(answer.GetUnasked())}
	for _, s := range answer.GetServers() {
		server := listedServerOf(s)
		for _, n := range s.GetNodes() {
			st := n.GetStatus()
			server.Nodes = append(server.Nodes, serverOnNodeView{
				Node: n.GetNode(), State: cmp.Or(st.GetState(), unknownState), Weight: st.GetWeight(), EffectiveWeight: st.GetEffectiveWeight(), Active: st.GetActive(),
				Failures: st.GetFailures(), LastCheck: cli.Timestamp(st.GetLastCheck()), LastReason: st.GetLastReason(),
				EjectedUntil: cli.Timestamp(st.GetEjectedUntil()), InFlight: st.GetInFlight(), Connections: st.GetConnections(),
				Addresses: serverAddressesOf(st), Age: ageOf(st), LookupError: st.GetLookupError(), ZoneUse: st.GetZoneUse(),
			})
		}
		server.sum()
		view.Servers = append(view.Servers, server)
	}
	return view
}

func listedServerOf(s *pharosv1.Server) listedServerView {
	return listedServerView{
		ID: s.GetId(), Pool: s.GetPool(), Name: s.GetName(), Address: s.GetAddress(), Port: s.GetPort(),
		Weight: s.GetWeight(), ConfiguredWeight: s.GetConfiguredWeight(), Backup: s.GetBackup(), Zone: s.GetZone(),
		OperatorState: s.GetOperatorState(), Created: cli.Timestamp(s.GetCreated()), Nodes: []serverOnNodeView{},
	}
}

// sum fills in the server's state from the nodes' states. If they differ, it is the most
// common one with the number of nodes. The data of health checks come from the node with
// the most failures.
func (s *listedServerView) sum() {
	counts := map[string]int{}
	var worst *serverOnNodeView
	for i := range s.Nodes {
		n := &s.Nodes[i]
		counts[n.State]++
		s.InFlight += n.InFlight
		if worst == nil || n.Failures > worst.Failures {
			worst = n
		}
	}
	if worst != nil {
		s.Failures, s.LastCheck, s.LastReason = worst.Failures, worst.LastCheck, worst.LastReason
	}
	states := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
	switch len(states) {
	case 0:
		s.State = unknownState
	case 1:
		s.State = states[0]
	default:
		s.State = fmt.Sprintf("%d/%d %s", counts[states[0]], len(s.Nodes), states[0])
	}
}

// activity says on which nodes the server is the active one of its pool. It is empty for other servers.
func (s listedServerView) activity() string {
	var nodes []string
	for _, n := range s.Nodes {
		if n.Active {
			nodes = append(nodes, n.Node)
		}
	}
	switch len(nodes) {
	case 0:
		return ""
	case len(s.Nodes):
		return ", active"
	}
	return ", active on " + cli.List(nodes)
}

// weight returns the weight, together with the configured one and the lowest one in effect, where these differ.
func (s listedServerView) weight() string {
	var notes []string
	effective := float64(s.Weight)
	for _, n := range s.Nodes {
		if n.EffectiveWeight > 0 && len(n.Addresses) <= 1 { // That of several addresses is their sum.
			effective = min(effective, n.EffectiveWeight)
		}
	}
	if effective < float64(s.Weight) {
		notes = append(notes, fmt.Sprintf("effective %g", math.Floor(effective*100)/100))
	}
	if s.Weight != s.ConfiguredWeight {
		notes = append(notes, fmt.Sprintf("configured %d", s.ConfiguredWeight))
	}
	if len(notes) == 0 {
		return fmt.Sprint(s.Weight)
	}
	return fmt.Sprintf("%d (%s)", s.Weight, strings.Join(notes, ", "))
}

func (v serverListView) table(w io.Writer) {
	cli.Row(w, "POOL/SERVER", "ADDRESS", "STATE", "WEIGHT", "BACKUP", "IN FLIGHT", "LAST REASON", cli.Wide("FAILURES"), cli.Wide("LAST CHECK"), cli.Wide("CREATED"), cli.Wide("ID"))
	for _, s := range v.Servers {
		cli.Row(w, s.Pool+"/"+s.Name, s.where(), s.State+s.activity(), s.weight(), cli.YesNo(s.Backup), s.InFlight, s.LastReason, s.Failures, cli.Time(s.LastCheck), cli.Time(s.Created), s.ID)
	}
	v.zones(w)
	v.names(w)
	views.PrintUnasked(w, v.Unasked)
}

// zones shows the servers that have a zone, and how the nodes of other zones use them.
func (v serverListView) zones(w io.Writer) {
	headed := false
	for _, s := range v.Servers {
		if s.Zone == "" {
			continue
		}
		if !headed {
			fmt.Fprintln(w)
			cli.Row(w, "POOL/SERVER", "ZONE", "IN RESERVE FOR", "CROSSING FROM")
			headed = true
		}
		nodes := map[string][]string{}
		for _, n := range s.Nodes {
			nodes[n.ZoneUse] = append(nodes[n.ZoneUse], n.Node)
		}
		cli.Row(w, s.Pool+"/"+s.Name, s.Zone, cli.List(nodes["reserve"]), cli.List(nodes["crossing"]))
	}
}

// operationView is the result of a change of servers.
type operationView struct {
	Revision  uint64              `json:"revision"`
	Servers   []operatedView      `json:"servers"`
	Nodes     []views.Applied     `json:"nodes,omitempty"`
	InFlight  int64               `json:"in_flight,omitempty"` // requests and connections that did not end in time
	Unasked   []views.Unasked     `json:"unasked,omitempty"`   // nodes whose part in InFlight or Unhealthy is not known
	Unhealthy []awaitedServerView `json:"unhealthy,omitempty"` // servers that did not become healthy in time
}

type awaitedServerView struct {
	Server string `json:"server"`
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

type operatedView struct {
	ID               string `json:"id"`
	Pool             string `json:"pool"`
	Name             string `json:"name"`
	OperatorState    string `json:"operator_state"`
	Weight           int32  `json:"weight"`
	ConfiguredWeight int32  `json:"configured_weight"`
}

func operationOf(answer *pharosv1.OperateServersResponse) operationView {
	view := operationView{Revision: answer.GetRevision(), Servers: []operatedView{}, InFlight: answer.GetInFlight(), Unasked: views.UnaskedOf(answer.GetUnasked())}
	for _, s := range answer.GetServers() {
		view.Servers = append(view.Servers, operatedView{
			ID: s.GetId(), Pool: s.GetPool(), Name: s.GetName(), OperatorState: s.GetOperatorState(),
			Weight: s.GetWeight(), ConfiguredWeight: s.GetConfiguredWeight(),
		})
	}
	for _, u := range answer.GetUnhealthy() {
		view.Unhealthy = append(view.Unhealthy, awaitedServerView{Server: u.GetServer(), Node: u.GetNode(), Reason: u.GetReason()})
	}
	view.Nodes = views.AppliedOf(answer.GetNodes())
	return view
}

func (v operationView) table(w io.Writer) {
	cli.Row(w, "SERVER", "OPERATOR", "WEIGHT")
	for _, s := range v.Servers {
		cli.Row(w, s.Pool+"/"+s.Name, s.OperatorState, listedServerView{Weight: s.Weight, ConfiguredWeight: s.ConfiguredWeight}.weight())
	}
	if len(v.Nodes) == 0 {
		return
	}
	fmt.Fprintln(w)
	views.AppliedTable(w, v.Nodes)
}

// unfinished returns an error if a node has not applied the change, if requests or
// connections are still in flight, or if a server is not healthy yet.
func (v operationView) unfinished() error {
	names := views.Unapplied(v.Nodes)
	switch {
	case len(names) > 0:
		return fmt.Errorf("the cluster has accepted the change, but %s has not applied it yet: see the reason that is shown", strings.Join(names, ", "))
	case v.InFlight > 0:
		return fmt.Errorf("the servers get no new requests, but %d request(s) or connection(s) are still in flight: wait longer with --timeout", v.InFlight)
	case len(v.Unhealthy) > 0:
		u := v.Unhealthy[0]
		return fmt.Errorf("the servers are back in service, but %s is not healthy on %s (last check: %s): see \"pharos server list\", or wait longer with --timeout", u.Server, u.Node, u.Reason)
	case len(v.Unasked) > 0 && len(v.Servers) > 0 && v.Servers[0].OperatorState == view.StateReady:
		return fmt.Errorf("the servers are back in service, but it is unknown whether they are healthy on %s: %s", v.Unasked[0].Node, v.Unasked[0].Reason)
	case len(v.Unasked) > 0:
		return fmt.Errorf("the servers get no new requests, but it is unknown what is still in flight on %s: %s", v.Unasked[0].Node, v.Unasked[0].Reason)
	}
	return nil
}

// serverAddressView is one of the addresses of a server with a host name, as one node sees it.
type serverAddressView struct {
	Address     string `json:"address"`
	State       string `json:"state"`
	Failures    int32  `json:"failures"`
	LastReason  string `json:"last_reason,omitempty"`
	InFlight    int64  `json:"in_flight"`
	Connections uint64 `json:"connections"`
}

func serverAddressesOf(s *pharosv1.ServerStatus) (views []serverAddressView) {
	for _, a := range s.GetAddresses() {
		views = append(views, serverAddressView{
			Address: a.GetAddress(), State: a.GetState(), Failures: a.GetFailures(), LastReason: a.GetLastReason(),
			InFlight: a.GetInFlight(), Connections: a.GetConnections(),
		})
	}
	return views
}

// ageOf returns how long ago a resolver last had the addresses of a server.
func ageOf(s *pharosv1.ServerStatus) string {
	if s.GetAge() == nil {
		return ""
	}
	return s.GetAge().AsDuration().Round(time.Second).String()
}

// where returns the address of a server, or says where nodes find it: by a host name, SRV records
// or a file.
func (s listedServerView) where() string {
	if s.Port == 0 {
		return s.Address
	}
	return net.JoinHostPort(s.Address, fmt.Sprint(s.Port))
}

// names shows the addresses of servers that nodes find. Each node does that independently, so there is
// a line for each result that differs.
func (v serverListView) names(w io.Writer) {
	headed := false
	for _, s := range v.Servers {
		var texts []string
		nodes := map[string][]serverOnNodeView{}
		for _, n := range s.Nodes {
			if n.Age == "" && n.LookupError == "" {
				continue
			}
			addresses := cli.Map(n.Addresses, func(a serverAddressView) string { return a.Address + mark(a.State) })
			text := strings.Join(addresses, ", ")
			if !slices.Contains(texts, text) {
				texts = append(texts, text)
			}
			nodes[text] = append(nodes[text], n)
		}
		for _, text := range texts {
			if !headed {
				fmt.Fprintln(w)
				cli.Row(w, "FOUND FOR", "ADDRESSES", "AGE", "NODES", "LAST ERROR")
				headed = true
			}
			names := cli.Map(nodes[text], func(n serverOnNodeView) string { return n.Node })
			first := nodes[text][0]
			cli.Row(w, s.Pool+"/"+s.Name, text, first.Age, strings.Join(names, ", "), first.LookupError)
		}
	}
}

// mark returns the state of an address, unless it is the usual one.
func mark(state string) string {
	if state == "HEALTHY" {
		return ""
	}
	return " (" + state + ")"
}
