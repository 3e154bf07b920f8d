package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// memoryPressure lets other processes take all the memory that a node's machine has left.
func memoryPressure() Scenario {
	return Scenario{
		Name:    "memory-pressure",
		Summary: "other processes repeatedly use up one node's free memory",
		Story: `Puts the node's process into a control group whose limit is twice its current memory use plus 64 MiB. Other processes
in that group repeatedly use up all free memory. Each time, the node waits for memory until the kernel has killed one
of them. The drill is refused if the kernel has no cgroup memory controller.

Judged: the longest gap is at most 1 s (the node stalls while it waits), half of all connections are answered within
50 ms, and no connection fails after the memory is freed. Whether the node keeps the VIP depends on how long it waits,
and is not judged. If the kernel kills the node's process anyway, the drill restarts it at the end.`,
		Kind: Memory, Inject: "memory taken", Revert: "memory back", Free: true,
		Demands: func(Plan) []oracle.Demand {
			return []oracle.Demand{oracle.HalfWithin{Limit: 50 * time.Millisecond}, oracle.WholeWithin{}}
		},
		Limits: oracle.Limits{MaxGap: limit(time.Second), MaxCut: limit(0)}, Segment: OnSegment{Story: "the same."},
	}
}

// oomKill does the same, but the kernel then kills the node's process.
func oomKill() Scenario {
	s := nodeKill()
	s.Name = "oom-kill"
	s.Summary = "one node's process is killed by the OOM killer and restarted"
	s.Story = `Uses up the node's free memory, as memory-pressure does, and makes the kernel's OOM killer choose the node's process.
After the router has converged, the drill frees the memory and restarts the process.

Judged: the longest gap is at most 120 ms, and no new connection fails while the node recovers, as for node-kill.`
	s.Kind, s.Inject = OutOfMemory, "out of memory"
	s.Segment.Story = "the longest gap is at most 150 ms, as for node-kill."
	return s
}
