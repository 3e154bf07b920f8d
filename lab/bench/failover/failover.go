// Package failover measures the failover of Pharos, and compares it with other programs that
// share a virtual IP: keepalived on a segment without a router, and FRR's BGP without BFD
// behind a router. All get the same faults in the same labs, with the same probes. The same
// oracle judges them, only by the results of the clients. They take turns in one run, so that
// other work on the machine affects all of them alike.
//
// Each turn has a new lab, which is removed after it. So no addresses, neighbor entries or
// programs are left from an earlier turn.
//
// RunIdle measures what it costs to be ready for a failover.
package failover

import "time"

// interval is the time between two probes, each a new connection.
const interval = 2 * time.Millisecond
