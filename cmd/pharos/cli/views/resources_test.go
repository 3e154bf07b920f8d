package views

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestStatusShowsTheLimitsAndTheirSources(t *testing.T) {
	for want, r := range map[string]*pharosv1.Resources{
		"": nil,
		"event loops 2 memory the limit is unknown": {EventLoops: 2},
		"event loops 16: raise TasksMax memory at most 512 MiB, limited by LimitAS": {
			EventLoops: 16, EventLoopsRemedy: "raise TasksMax", MemoryLimit: 512 << 20, MemorySource: "LimitAS",
		},
	} {
		var out strings.Builder
		StatusOf(&pharosv1.StatusResponse{Node: &pharosv1.NodeStatusResponse{Resources: r}}).Resources.rows(&out)
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
