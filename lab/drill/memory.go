package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// memoryPressure lets other processes take all the memory that a node's machine has left.
func memoryPressure() Scenario {
	return Scenario{
		Name:    "memory-pressure",
		Summary: "other processes take all memory that one node has left, again and again",
		Story: `Puts the node's process into a control group whose limit is twice its present memory plus 64 MiB. Other processes in that
group take all free memory, again and again. Each time, the kernel has to kill one of them, and the node has to wait for
memory meanwhile. This is refused where the kernel has no memory controller for control groups.

Judged: a gap of 1 s at most, since the node stands still while it waits; half of all connections are answered within 50 ms;
and nothing fails once there is memory again. Whether the node keeps the VIP depends on how long it waits, and is not judged.
Should the kernel end the node's process all the same, it is started again at the end.`,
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
	s.Summary = "one node's machine out of memory, so that the kernel ends the node's process; and its start"
	s.Story = `Takes all memory that the node has left, as memory-pressure does, and makes the kernel choose the node's process when
it has to kill one. Once the router has settled, there is memory again, and the process is started.

Judged: as node-kill, a gap of 120 ms at most, and no failure while the node comes back.`
	s.Kind, s.Inject = OutOfMemory, "out of memory"
	s.Segment.Story = "as node-kill, a gap of 150 ms at most."
	return s
}
