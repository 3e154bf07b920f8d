package trial

import (
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestANodeThatServesOnlySomeNetworksCanBeTheCanary(t *testing.T) {
	for code, want := range map[string]bool{"firewall_restricts": false, "firewall_blocks": true} {
		vip := &pharosv1.VIPStatus{Reasons: []*pharosv1.Reason{{Code: code}}}
		if got := troubled(&pharosv1.NodeStatusResponse{Vips: []*pharosv1.VIPStatus{vip}}); got != want {
			t.Errorf("%s: troubled is %v", code, got)
		}
	}
}
