package status

import (
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// describeResources returns the limits that are in effect for this process.
func describeResources() *pharosv1.Resources {
	allowed := memory.Current()
	text := func(s string) string { return strings.ToValidUTF8(s, "\uFFFD") } // The name of a cgroup may be any bytes.
	return &pharosv1.Resources{
		MemoryLimit: allowed.Bytes, MemorySource: text(allowed.Source),
		EventLoops: int32(cores.Count()), EventLoopsRemedy: text(cores.LimitedBy()),
	}
}
