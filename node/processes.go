package node

import (
	"context"
	"os"
	"time"

	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/retired"
)

// answerProcesses lets the node's other processes see and end this one's work, for as long as the proxy runs.
func (r *run) answerProcesses() {
	if r.opts.Process == nil {
		return
	}
	memory.Beside(r.reconciler.Retired().Pids)
	context.AfterFunc(r.proxyGroup.Context(), func() { memory.Beside(nil) }) // A process that stays as the parent must not keep the node's memory.
	var err error
	if r.answerer, err = retired.Listen(r.proxy); err != nil {
		r.logger.Warn("after an upgrade, the connections of this process can only be estimated", "error", err)
		return
	}
	r.startData(r.proxyGroup, "questions of other processes", r.answerer.Run)
}

// self returns how the node's other processes find this one.
func (r *run) self() retired.Process {
	if r.answerer == nil {
		return retired.Process{Pid: os.Getpid()}
	}
	return r.answerer.Process()
}

// untilCut returns a context that ends when a drain by another process cuts this one's connections.
func (r *run) untilCut() context.Context {
	if r.answerer == nil {
		return r.base
	}
	return r.answerer.Cut()
}

// retiredPoll is the shortest time between two questions to the node's other processes.
const retiredPoll = 200 * time.Millisecond

// followRetired makes the proxy count the work of the processes that this one has replaced, until they have ended.
func (n *Node) followRetired(ctx context.Context) error {
	for settled := false; ; {
		began, had := time.Now(), len(n.reconciler.Retired().Processes()) > 0
		n.reconciler.Retired().Supersede(n.proxy.ContinuedFlows())
		n.proxy.SetElsewhere(n.reconciler.RetiredWork().Servers)
		if had {
			n.access.Recent.Miss()
		}
		if len(n.reconciler.Retired().Processes()) == 0 {
			return nil
		}
		next := time.After(max(retiredPoll, 20*time.Since(began)))
		settled = settled || n.reconciler.SettleRetired(n.reconciler.View().Revision)
		select {
		case <-next:
		case <-ctx.Done():
			return nil
		}
	}
}
