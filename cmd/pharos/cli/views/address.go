package views

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/announce"
)

// addressStatus says whether a node announces an address of a VIP, and to which neighbors.
type addressStatus struct {
	Address string `json:"address"`
	// Announced means that a router has received the address, and no withdrawal since. In
	// mode arp, it means that this node answers for the address.
	Announced bool     `json:"announced"`
	Neighbors []string `json:"neighbors,omitempty"`
	Reasons   []Reason `json:"reasons,omitempty"` // They say why the address is not announced, or not to all neighbors.
}

// vipRoutes has the state of a node's announcements, by VIP. It is nil if the node did not
// answer.
type vipRoutes map[string][]*pharosv1.Announcement

// RoutesOf asks the nodes for the state of their announcements. It leaves out nodes that do
// not answer.
func RoutesOf(ctx context.Context, c *client.Client, request *pharosv1.RoutingRequest) map[string]vipRoutes {
	answer, err := c.Routing(ctx, request)
	if err != nil {
		return nil
	}
	routes := make(map[string]vipRoutes)
	for _, n := range answer.GetNodes() {
		if n.GetError() != "" {
			continue
		}
		of := make(vipRoutes)
		for _, a := range client.AnnouncementsOf(n) {
			of[a.GetVip()] = append(of[a.GetVip()], a)
		}
		routes[n.GetNode()] = of
	}
	return routes
}

// byDesign are reasons why a neighbor never receives an address. They are not shown if
// another neighbor has received it.
var byDesign = []announce.ReasonCode{announce.ReasonNotSelected, announce.ReasonNeighborNotSelected, announce.ReasonNoNextHop, announce.ReasonOtherSession}

// ofNeighbor are the reasons that concern only one neighbor. All other reasons concern the
// address itself.
var ofNeighbor = append([]announce.ReasonCode{announce.ReasonSessionDown, announce.ReasonFamily, announce.ReasonPending, announce.ReasonWithdrawing, announce.ReasonInvalid}, byDesign[1:]...)

// AddRoutes adds the state of each address. routes are the node's announcements, or nil if it
// did not answer. If the node would announce the VIP but no router has received it, the
// reasons of its addresses become those of the VIP.
func (v *VIP) AddRoutes(routes vipRoutes) {
	if routes == nil {
		return
	}
	for _, address := range v.Addresses {
		one := addressStatus{Address: address}
		var mine []*pharosv1.Announcement
		for _, r := range routes[v.Name] {
			if host, _, _ := strings.Cut(r.GetPrefix(), "/"); host != address {
				continue
			}
			mine = append(mine, r)
			if one.Announced = one.Announced || r.GetAnnounced(); r.GetAnnounced() && r.GetNeighbor() != "" {
				one.Neighbors = append(one.Neighbors, r.GetNeighbor())
			}
		}
		if len(mine) == 0 {
			continue // the address has no announcements: the reasons of the VIP explain that
		}
		for _, r := range mine {
			for _, why := range r.GetReasons() {
				code := announce.ReasonCode(why.GetCode())
				if one.Announced && slices.Contains(byDesign, code) {
					continue
				}
				reason := reasonOf(why)
				if slices.Contains(ofNeighbor, code) {
					reason.Message = "to " + r.GetNeighbor() + ": " + reason.Message
				}
				if one.Reasons == nil {
					one.Reasons = make([]Reason, 0, len(mine)) // usually there is one for each neighbor
				}
				one.Reasons = append(one.Reasons, reason)
			}
		}
		one.Reasons = distinct(one.Reasons)
		v.AddressStatus = append(v.AddressStatus, one)
	}
	switch {
	case !v.open || v.Announcing:
	case len(v.Reasons) == 0 && len(v.AddressStatus) == 1:
		v.Reasons = slices.Clip(v.AddressStatus[0].Reasons) // these are distinct already
	default:
		for _, one := range v.AddressStatus {
			v.Reasons = append(v.Reasons, one.Reasons...)
		}
		v.Reasons = distinct(v.Reasons)
	}
}

// distinct removes reasons that repeat an earlier one. There may be hundreds.
func distinct(reasons []Reason) []Reason {
	there := make(map[[2]string]bool, len(reasons))
	return slices.DeleteFunc(reasons, func(r Reason) bool {
		key := [2]string{r.Code, r.Message}
		repeats := there[key]
		there[key] = true
		return repeats
	})
}

// told returns the addresses that a router has received.
func (v VIP) told() []string {
	var told []string
	for _, a := range v.AddressStatus {
		if a.Announced {
			told = append(told, a.Address)
		}
	}
	if v.AddressStatus == nil {
		return v.Addresses // the node gave no state for single addresses
	}
	return told
}

// explainAddresses prints which addresses are not announced, or not to all neighbors, and
// why.
func (v VIP) explainAddresses(w io.Writer, now time.Time) {
	for _, a := range v.AddressStatus {
		what := a.Address + " not announced"
		if a.Announced {
			what = a.Address + " not announced to all neighbors"
		}
		for _, r := range a.Reasons {
			cli.Printf(w, "    %s: %s%s: %s\n", what, r.Code, age(r.Since, now), r.Message)
		}
	}
}

// explained reports whether explainAddresses has printed a reason of the VIP already, since
// it concerns only one address.
func (v VIP) explained(r Reason) bool {
	return slices.ContainsFunc(v.AddressStatus, func(a addressStatus) bool {
		return !a.Announced && len(a.Reasons) > 0 && strings.HasPrefix(r.Message, a.Address+" ")
	})
}

// says reports whether one of the reasons already ends with this text.
func (v VIP) says(text string) bool {
	said := func(r Reason) bool { return strings.HasSuffix(r.Message, text) }
	return slices.ContainsFunc(v.Reasons, said) ||
		slices.ContainsFunc(v.AddressStatus, func(a addressStatus) bool { return slices.ContainsFunc(a.Reasons, said) })
}

// since returns the time since when the node announces the VIP, or does not. It is empty if
// that depends on the routers, since the time is not known then.
func (v VIP) since() string {
	if v.open && !v.Announcing {
		return ""
	}
	return cli.Time(v.Since)
}

// announced returns "yes" or "no", or the addresses that are announced if others are not.
func (v VIP) announced() string {
	told := v.told()
	if v.AddressStatus == nil || len(told) == 0 || len(told) == len(v.AddressStatus) {
		return cli.YesNo(v.Announcing)
	}
	return "only " + cli.List(told)
}

// Bandwidth returns a link bandwidth in bits per second as text.
func Bandwidth(bits uint64) string { return fmt.Sprintf("%g Mbit/s", float64(bits)/1e6) }

// bandwidth returns the end of the sentence that says where the VIP is announced.
func (v VIP) bandwidth() string {
	switch v.LinkBandwidth {
	case 0:
		return ""
	case v.FullLinkBandwidth:
		return " with link bandwidth " + Bandwidth(v.LinkBandwidth)
	}
	return fmt.Sprintf(" with link bandwidth %s, rising to %s (slow start)", Bandwidth(v.LinkBandwidth), Bandwidth(v.FullLinkBandwidth))
}
