package configcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// For these kinds, get shows more than the configuration.
const (
	neighborKind     = "neighbor"
	announcementKind = "announcement"
	bfdKind          = "bfd"
)

// nodeSessionsView has the BGP sessions of one node.
type nodeSessionsView struct {
	Node     string          `json:"node"`
	Error    string          `json:"error,omitempty"` // It says why the node gave no answer.
	Sessions []views.Session `json:"sessions"`
}

// neighborsView has the configured neighbors, and the nodes' sessions with them.
type neighborsView struct {
	Version  uint64             `json:"version"`
	Config   config.Config      `json:"config"`
	Nodes    []nodeSessionsView `json:"nodes"`
	node     string             // show only this node; empty: all
	settings config.Config      // has the nodes' own ASNs
}

func getNeighbors(ctx context.Context, cmd *cobra.Command, o *cli.Options, client *client.Client, snapshot config.Snapshot, settings []config.Node, name, node string) error {
	answer, err := client.Routing(ctx, &pharosv1.RoutingRequest{Neighbor: name, Node: node})
	if err != nil {
		return err
	}
	view := neighborsView{Version: snapshot.Version, Config: snapshot.Config, Nodes: []nodeSessionsView{}, node: node, settings: config.Config{Nodes: settings}}
	for _, n := range answer.GetNodes() {
		view.Nodes = append(view.Nodes, nodeSessionsView{Node: n.GetNode(), Error: n.GetError(), Sessions: views.SessionsOf(n.GetSessions())})
	}
	return o.Show(cmd, view, view.table)
}

// table has a line for each neighbor and each node that is configured to have a session
// with it.
func (v neighborsView) table(w io.Writer) {
	cli.Row(w, "NEIGHBOR", "ADDRESS", cli.Wide("ASN"), cli.Wide("LOCAL ASN"), "NODE", "STATE", "BFD", "SINCE", cli.Wide("FLAPS"), "ANNOUNCED", "LAST ERROR")
	for _, n := range v.Config.Neighbors {
		names := n.Nodes
		if len(names) == 0 {
			names = cli.Map(v.Nodes, func(n nodeSessionsView) string { return n.Node })
		}
		for _, name := range names {
			if v.node != "" && v.node != name {
				continue
			}
			local := cmp.Or(n.LocalASN, v.settings.Node(name).ASN)
			s, columns := v.session(n.Name, name, local)
			cli.Row(w, append([]any{n.Name, cmp.Or(s.Address, n.Where()), views.ASNText(cmp.Or(s.ASN, n.ASN)), views.ASNText(local), name}, columns...)...)
		}
	}
}

// session returns the session of a node with a neighbor, if it has one, and the columns for it.
func (v neighborsView) session(neighbor, node string, localASN uint32) (views.Session, []any) {
	without := func(state, why string) (views.Session, []any) {
		return views.Session{}, []any{state, "", "", "", "", why}
	}
	i := slices.IndexFunc(v.Nodes, func(n nodeSessionsView) bool { return n.Node == node })
	if i < 0 {
		return without("unknown", "the node is not a member of the cluster")
	}
	n := v.Nodes[i]
	j := slices.IndexFunc(n.Sessions, func(s views.Session) bool { return s.Neighbor == neighbor })
	switch {
	case n.Error != "":
		return without("unknown", n.Error)
	case j < 0 && localASN == 0:
		return without("none", config.NoLocalASN)
	case j < 0:
		return without("none", "the node does not run a configuration with this neighbor yet")
	}
	s := n.Sessions[j]
	return s, []any{s.State, s.BFDState(), cli.Time(s.Since), s.Flaps, cli.List(s.Announced), s.Trouble()}
}

// announcementView is the state of one address of a VIP, as one node announces it to one
// neighbor or, in ARP mode, on its link.
type announcementView struct {
	VIP              string         `json:"vip"`
	Prefix           string         `json:"prefix"`
	Node             string         `json:"node"`
	Neighbor         string         `json:"neighbor"`
	Interface        string         `json:"interface,omitempty"` // in ARP mode, in place of a neighbor
	Announced        bool           `json:"announced"`
	Rank             string         `json:"rank,omitempty"`
	NextHop          string         `json:"next_hop,omitempty"`
	ASPath           []uint32       `json:"as_path,omitempty"` // as the router sees it
	MED              *uint32        `json:"med,omitempty"`
	LocalPreference  *uint32        `json:"local_preference,omitempty"`
	Communities      []string       `json:"communities,omitempty"`
	LargeCommunities []string       `json:"large_communities,omitempty"`
	LinkBandwidth    uint64         `json:"link_bandwidth,omitempty"` // in bits per second
	Reasons          []views.Reason `json:"reasons,omitempty"`        // They say why the address is not announced, or soon will not be.
}

type announcementsView struct {
	Announcements []announcementView `json:"announcements"`
	Unasked       []views.Unasked    `json:"unasked,omitempty"` // nodes that gave no answer
}

func getAnnouncements(ctx context.Context, cmd *cobra.Command, o *cli.Options, client *client.Client, request *pharosv1.RoutingRequest) error {
	answer, err := client.Routing(ctx, request)
	if err != nil {
		return err
	}
	view := announcementsOf(answer)
	return o.Show(cmd, view, view.table)
}

// announcementsOf merges the announcements of all nodes, grouped by VIP.
func announcementsOf(answer *pharosv1.RoutingResponse) announcementsView {
	view := announcementsView{Announcements: []announcementView{}}
	vips := map[string]int{} // by name, in the order of the configuration
	for _, n := range answer.GetNodes() {
		if n.GetError() != "" {
			view.Unasked = append(view.Unasked, views.Unasked{Node: n.GetNode(), Reason: n.GetError()})
		}
		for _, a := range n.GetAnnouncements() {
			if _, ok := vips[a.GetVip()]; !ok {
				vips[a.GetVip()] = len(vips)
			}
			view.Announcements = append(view.Announcements, announcementView{
				VIP: a.GetVip(), Prefix: a.GetPrefix(), Node: n.GetNode(), Neighbor: a.GetNeighbor(), Interface: a.GetInterface(), Announced: a.GetAnnounced(),
				Rank: a.GetRank(), NextHop: a.GetNextHop(), ASPath: a.GetAsPath(), MED: a.Med, LocalPreference: a.LocalPreference, LinkBandwidth: a.GetLinkBandwidth(),
				Communities: a.GetCommunities(), LargeCommunities: a.GetLargeCommunities(), Reasons: views.ReasonsOf(a.GetReasons()),
			})
		}
	}
	slices.SortStableFunc(view.Announcements, func(a, b announcementView) int {
		return cmp.Or(cmp.Compare(vips[a.VIP], vips[b.VIP]), cmp.Compare(a.Prefix, b.Prefix))
	})
	return view
}

func (v announcementsView) table(w io.Writer) {
	cli.Row(w, "VIP", "PREFIX", "NODE", "NEIGHBOR", "ANNOUNCED", cli.Wide("NEXT HOP"), cli.Wide("AS PATH"), cli.Wide("OTHER ATTRIBUTES"), "WHY NOT")
	announced := 0
	for _, a := range v.Announcements {
		if a.Announced {
			announced++
		}
		why := cli.Map(a.Reasons, func(r views.Reason) string { return r.Code + ": " + r.Message })
		to := a.Neighbor
		if a.Interface != "" {
			to = "on " + a.Interface
		}
		cli.Row(w, cmp.Or(a.VIP, "(node)"), a.Prefix, a.Node, to, views.Ranked(cli.YesNo(a.Announced), a.Rank), a.NextHop, a.asPath(), a.others(), strings.Join(why, "; "))
	}
	fmt.Fprintf(w, "%d of %d are announced.\n", announced, len(v.Announcements))
	views.PrintUnasked(w, v.Unasked)
}

// asPath returns the AS path as text. It is empty within one AS.
func (a announcementView) asPath() string {
	return strings.Trim(fmt.Sprint(a.ASPath), "[]")
}

// others returns the attributes that have no column of their own.
func (a announcementView) others() string {
	var all []string
	if a.MED != nil {
		all = append(all, fmt.Sprintf("med %d", *a.MED))
	}
	if a.LocalPreference != nil {
		all = append(all, fmt.Sprintf("local preference %d", *a.LocalPreference))
	}
	if a.LinkBandwidth > 0 {
		all = append(all, "link bandwidth "+views.Bandwidth(a.LinkBandwidth))
	}
	return strings.Join(slices.Concat(all, a.Communities, a.LargeCommunities), ", ")
}

// bfdView is a BFD session of a node.
type bfdView struct {
	Neighbor            string     `json:"neighbor"`
	Address             string     `json:"address"`
	State               string     `json:"state"`
	Since               *time.Time `json:"since,omitempty"`
	RemoteState         string     `json:"remote_state"`
	Transmit            string     `json:"transmit"`
	Detection           string     `json:"detection"`
	Diagnostic          string     `json:"diagnostic"`
	RemoteDiagnostic    string     `json:"remote_diagnostic"`
	Flaps               int32      `json:"flaps"`
	Discriminator       uint32     `json:"discriminator"`
	RemoteDiscriminator uint32     `json:"remote_discriminator"`
	Reason              string     `json:"reason,omitempty"`
}

// nodeBFDView has the BFD sessions of one node.
type nodeBFDView struct {
	Node     string    `json:"node"`
	Error    string    `json:"error,omitempty"` // It says why the node gave no answer.
	Sessions []bfdView `json:"sessions"`
}

// bfdViews has the BFD sessions of all nodes, or of the one that was asked for.
type bfdViews []nodeBFDView

// getBFD prints the BFD sessions. With a name, it prints only those with that neighbor.
func getBFD(ctx context.Context, o *cli.Options, cmd *cobra.Command, client *client.Client, name, node string) error {
	answer, err := client.Routing(ctx, &pharosv1.RoutingRequest{Neighbor: name, Node: node})
	if err != nil {
		return err
	}
	views, found := bfdViews{}, false
	for _, n := range answer.GetNodes() {
		view := nodeBFDView{Node: n.GetNode(), Error: n.GetError(), Sessions: []bfdView{}}
		for _, s := range n.GetSessions() {
			if s.GetBfd() != nil && (name == "" || name == s.GetNeighbor()) {
				view.Sessions = append(view.Sessions, bfdOf(s))
			}
		}
		found = found || view.Error != "" || len(view.Sessions) > 0
		views = append(views, view)
	}
	if name != "" && !found {
		return fmt.Errorf("no node has a BFD session with the neighbor %q", name)
	}
	return o.Show(cmd, views, views.table)
}

func bfdOf(s *pharosv1.SessionStatus) bfdView {
	b := s.GetBfd()
	return bfdView{
		Neighbor: s.GetNeighbor(), Address: s.GetAddress(), State: b.GetState(), Since: cli.Timestamp(b.GetSince()), RemoteState: b.GetRemoteState(),
		Transmit: b.GetTransmit().AsDuration().String(), Detection: b.GetDetection().AsDuration().String(),
		Diagnostic: b.GetDiagnostic(), RemoteDiagnostic: b.GetRemoteDiagnostic(), Flaps: b.GetFailures(),
		Discriminator: b.GetDiscriminator(), RemoteDiscriminator: b.GetRemoteDiscriminator(), Reason: b.GetReason(),
	}
}

// table has a line for each session, and for each node that gave no answer.
func (v bfdViews) table(w io.Writer) {
	cli.Row(w, "NODE", "NEIGHBOR", cli.Wide("ADDRESS"), "STATE", "SINCE", cli.Wide("TRANSMIT"), "DETECTION", "FLAPS", cli.Wide("LAST DIAGNOSTIC"), "ROUTER SAYS", "REASON")
	for _, n := range v {
		if n.Error != "" {
			cli.Row(w, n.Node, "", "", "unknown", "", "", "", "", "", "", n.Error)
		}
		for _, s := range n.Sessions {
			router := s.RemoteState
			if s.RemoteDiagnostic != "none" {
				router += ": " + s.RemoteDiagnostic
			}
			cli.Row(w, n.Node, s.Neighbor, s.Address, s.State, cli.Time(s.Since), s.Transmit, s.Detection, s.Flaps, s.Diagnostic, router, s.Reason)
		}
	}
}
