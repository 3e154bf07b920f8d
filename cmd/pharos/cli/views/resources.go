package views

import (
	"fmt"
	"io"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Resources is what a node's process may use of its machine.
type Resources struct {
	MemoryLimit      uint64 `json:"memory_limit,omitempty"` // bytes
	MemorySource     string `json:"memory_source,omitempty"`
	EventLoops       int32  `json:"event_loops"`
	EventLoopsRemedy string `json:"event_loops_remedy,omitempty"`
}

func resourcesOf(r *pharosv1.Resources) *Resources {
	if r == nil {
		return nil
	}
	return &Resources{r.GetMemoryLimit(), r.GetMemorySource(), r.GetEventLoops(), r.GetEventLoopsRemedy()}
}

func (r *Resources) rows(w io.Writer) {
	if r == nil {
		return
	}
	loops, memory := fmt.Sprint(r.EventLoops), "the limit is unknown"
	if r.EventLoopsRemedy != "" {
		loops += ": " + r.EventLoopsRemedy
	}
	if r.MemoryLimit > 0 {
		memory = fmt.Sprintf("at most %d MiB, limited by %s", r.MemoryLimit>>20, r.MemorySource)
	}
	cli.Row(w, "event loops", loops)
	cli.Row(w, "memory", memory)
}
