package status

import (
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/reconcile"
)

// Heartbeat returns the data for this node's heartbeats.
func (r *Reporter) Heartbeat() member.Meta {
	v := r.Reconciler.View()
	held, sessions := r.Holder.Status(), r.Speaker.Status()
	status := withARP(describeVIPs(v, sessions), held)
	// Status lists the failures of all partial nodes. A node that only waits because of another one has nothing to add.
	ownFailure := v.Network.Failure != nil && v.Network.Report.Phase != member.Waiting
	m := member.Meta{
		Control: r.Self.Address, Addresses: texts(r.Self.Addresses),
		Ready: ready(withoutOwnersVIPs(status, v)), Draining: status.Draining, AppliedVersion: status.AppliedVersion,
		Load: loadPerCore(), Memory: memory.Limit(),
		Revision: v.Revision, Shifts: v.Shifts, Shortfalls: new(v.Shortfalls), Rollout: v.Network.Report,
		Partial: len(v.OwnerFailures)+len(v.Unbound) > 0 || ownFailure,
	}
	if r.Store.Outdated() != nil {
		m.Outdated, m.Ready = true, false
	}
	m.LogFailed = r.Store.Failure() != nil
	addUnwell(&m, v, held, announce.Carriers(sessions))
	return m
}

// withoutOwnersVIPs removes from a status the closed VIPs that only one owner uses. An owner must not be able to make a
// node unready, which would stop the platform's drills and upgrades.
func withoutOwnersVIPs(status *pharosv1.NodeStatusResponse, v *reconcile.View) *pharosv1.NodeStatusResponse {
	if sole := announce.SoleOwners(&v.Config); len(sole) > 0 {
		status.Vips = slices.DeleteFunc(status.Vips, func(vip *pharosv1.VIPStatus) bool { return sole[vip.Name] != "" && !v.Gates[vip.Name].Open })
	}
	return status
}

// loadPerCore is the 1-minute load average divided by the number of cores.
func loadPerCore() float64 {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return 0
	}
	first, _, _ := strings.Cut(string(b), " ")
	load, _ := strconv.ParseFloat(first, 64) // It is 0 if the text is not a number.
	return load / float64(runtime.NumCPU())
}

// addUnwell adds to the heartbeat data the VIPs that this node does not announce, or
// announces in spite of a fault. If that is so for only some addresses of a VIP, it adds
// these too. A VIP is not unwell because of an address that this node is not meant to
// announce to any neighbor. carriers has the addresses that a router has got: no node may
// withdraw in favor of one whose BGP sessions are down.
func addUnwell(m *member.Meta, v *reconcile.View, links []holder.Status, carriers map[netip.Addr][]int) {
	var unwell []netip.Addr
	apart := false
	for _, vip := range v.Config.VIPs {
		gate := v.Gates[vip.Name]
		troubles := announce.LinkTroubles(vip, links)
		i := holder.Find(links, vip.Name)
		unable := i >= 0 && !links[i].Able()
		ill := !gate.Open || unable || len(troubles) > 0
		var some []netip.Addr
		for _, a := range vip.Addresses {
			g := v.Gate(vip.Name, a)
			routed := vip.Mode == config.ModeARP || len(carriers[a]) > 0
			if g.Well() && routed && troubles[a] == "" && !unable {
				continue
			}
			some = append(some, a)
			ill = ill || !slices.Equal(announce.Codes(g.Reasons), []announce.ReasonCode{announce.ReasonNoNeighbor})
		}
		if ill {
			m.Unwell = append(m.Unwell, member.VIPHash(vip.Name))
		}
		apart = apart || ill != (len(some) > 0) || len(some) > 0 && len(some) < len(vip.Addresses)
		unwell = append(unwell, some...)
	}
	slices.Sort(m.Unwell)
	if apart {
		m.Apart = member.Tell(unwell)
	}
}

// LivingOthers returns a function that returns the heartbeat data of the other living
// members.
func LivingOthers(members *member.Membership, self string) func() []member.Meta {
	return func() []member.Meta {
		var out []member.Meta
		for _, m := range members.Members() {
			if m.Name != self && m.Alive {
				out = append(out, m.Meta)
			}
		}
		return out
	}
}
