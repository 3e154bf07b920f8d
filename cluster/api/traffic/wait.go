package traffic

import (
	"context"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// serverPoll is how often the nodes are asked about servers that a request waits for.
const serverPoll = 200 * time.Millisecond

// awaitServers asks the live nodes until all answer and done is true of their answers, or until the deadline. It returns the
// nodes that did not answer last. done may add reasons for further nodes.
func (s *Service) awaitServers(ctx context.Context, deadline time.Time, done func(all outage.Statuses, reasons map[string]string) bool) []*pharosv1.Unasked {
	tick := time.NewTicker(serverPoll)
	defer tick.Stop()
	for {
		_ = admission.Resume(ctx) // The change is made, so the call must not be refused any more.
		answers, reasons := s.Statuses.OfLive(ctx, s.Peers.Live())
		admission.Pause(ctx)
		if done(answers, reasons) && len(reasons) == 0 || ctx.Err() != nil || !time.Now().Before(deadline) {
			return peers.Unasked(reasons)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// noteUnattended adds a reason for each node without heartbeats that may still carry connections. Nobody can count those. Its kernel
// still answers the steering probes of the other nodes, which neither a machine that is off nor a node that was stopped does.
// Then either its process is dead, or only its control ports are cut off. A firewall that rejects makes both look the same.
func noteUnattended(reasons map[string]string, answers map[string]*pharosv1.NodeStatusResponse) {
	for _, answer := range answers {
		for _, peer := range answer.GetSteering().GetNodes() {
			if name := peer.GetName(); peer.GetKernelAnswers() && answers[name] == nil && reasons[name] == "" {
				reasons[name] = "its machine answers, but its control ports do not, so it may still serve clients: " +
					"start Pharos there, or check the firewalls between the nodes"
			}
		}
	}
}
