package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// chooseCanary returns the node that tries a configuration: the one that was asked for, if it can, or
// one that is not the only one to serve a VIP. A node that serves all VIPs well is better than another,
// and the leader comes last, since it has to judge.
func (s *Server) chooseCanary(ctx context.Context, asked string) (string, error) {
	if err := known("node", asked, s.nodeNames(s.cluster.State())); err != nil {
		return "", err
	}
	live := s.live()
	if len(live) < 2 {
		return "", status.Errorf(codes.FailedPrecondition, "a canary needs a second live node to be compared with, and only %s is alive: start another one, or use --confirm", s.identity.Name())
	}
	answers, reasons := s.askAll(ctx, live)
	leader, _ := s.cluster.Leader()
	var able []string
	var refusals []string
	rank := map[string]int{}
	for _, m := range live {
		why := reasons[m.Name]
		if why == "" {
			why = unfit(m, answers, asked == m.Name)
		}
		switch {
		case m.Name == asked && why != "":
			return "", status.Errorf(codes.FailedPrecondition, "%s cannot be the canary: %s", asked, why)
		case m.Name == asked:
			return asked, nil
		case why != "":
			refusals = append(refusals, m.Name+": "+why)
		default:
			able = append(able, m.Name)
			if troubled(answers[m.Name]) {
				rank[m.Name] += 2
			}
			if m.Name == leader {
				rank[m.Name]++
			}
		}
	}
	if asked != "" {
		return "", status.Errorf(codes.FailedPrecondition, "%s cannot be the canary: the node is down or unreachable: no heartbeats arrive from it", asked)
	}
	if len(able) == 0 {
		return "", status.Errorf(codes.FailedPrecondition, "no node can safely be the canary (%s): name one with --canary-node, or use --confirm", strings.Join(refusals, "; "))
	}
	return slices.MinFunc(able, func(a, b string) int { return rank[a] - rank[b] }), nil
}

// troubled reports whether a node does not serve a VIP as it should. That would count against the
// configuration.
func troubled(n *pharosv1.NodeStatusResponse) bool {
	return slices.ContainsFunc(n.GetVips(), func(v *pharosv1.VIPStatus) bool {
		return slices.ContainsFunc(v.GetReasons(), func(r *pharosv1.Reason) bool { return r.GetCode() != "node_not_selected" })
	})
}

// unfit says why a node should not be the canary. Whoever names a node may take one that serves a VIP
// alone.
func unfit(m LiveMember, answers map[string]*pharosv1.NodeStatusResponse, named bool) string {
	own := answers[m.Name]
	switch {
	case own.GetDraining():
		return "it is drained, so it would get no requests"
	case own.GetApplyError() != "":
		return "it does not run the current configuration: " + own.GetApplyError()
	case named:
		return ""
	}
	for _, v := range own.GetVips() {
		if draws(v) && !slices.ContainsFunc(others(answers, m.Name), func(o *pharosv1.NodeStatusResponse) bool {
			return slices.ContainsFunc(o.GetVips(), func(w *pharosv1.VIPStatus) bool { return w.GetName() == v.GetName() && draws(w) })
		}) {
			return fmt.Sprintf("it is the only one that serves VIP %s", v.GetName())
		}
	}
	return ""
}

func others(answers map[string]*pharosv1.NodeStatusResponse, name string) []*pharosv1.NodeStatusResponse {
	var list []*pharosv1.NodeStatusResponse
	for other, answer := range answers {
		if other != name {
			list = append(list, answer)
		}
	}
	return list
}

// draws reports whether a node gets the traffic of a VIP now.
func draws(v *pharosv1.VIPStatus) bool {
	if v.GetArp() != nil {
		return v.GetArp().GetHeld()
	}
	return v.GetAnnouncing() && len(v.GetNeighbors()) > 0
}
