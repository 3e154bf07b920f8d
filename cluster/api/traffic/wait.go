package traffic

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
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

// noteUnattended adds a reason for each node without heartbeats that may still carry connections to these servers. Nobody can
// count those. Its kernel still answers the steering probes of the other nodes, which neither a machine that is off nor a node
// that was stopped does. Then either its process is dead and the kernel forwards, or only its control ports are cut off.
// dead reports whether a node's control port refuses connections.
func noteUnattended(reasons map[string]string, c config.Config, servers []string, answers map[string]*pharosv1.NodeStatusResponse, dead func(node string) bool) {
	forwarded := slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		return l.InKernel() && slices.ContainsFunc(servers, func(name string) bool { return strings.HasPrefix(name, l.Pool+"/") })
	})
	seen := map[string]bool{}
	for _, answer := range answers {
		for _, peer := range answer.GetSteering().GetNodes() {
			name := peer.GetName()
			if !peer.GetKernelAnswers() || answers[name] != nil || reasons[name] != "" || seen[name] {
				continue
			}
			switch seen[name] = true; {
			case !dead(name):
				reasons[name] = "its machine answers, but its control ports do not, so it may still serve clients: check the firewalls between the nodes"
			case forwarded:
				reasons[name] = "its process is down, but its kernel still forwards connections: start Pharos there"
			}
		}
	}
}

// refusesControl reports whether a member's machine says that nothing listens on its control port.
func (s *Service) refusesControl(node string) bool {
	conn, err := net.DialTimeout("tcp", s.Cluster.State().Members[node].Address, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
