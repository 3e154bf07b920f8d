package rest

import (
	"net/url"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestABodyMayHaveDaysAndQuotedValues(t *testing.T) {
	var deny pharosv1.DenyRequest
	err := fromObject(deny.ProtoReflect(), "", map[string]any{"lifetime": "1d12h", "force": "true", "comment": "80"}, nil)
	if err != nil || deny.GetLifetime().AsDuration() != 36*time.Hour || !deny.GetForce() || deny.GetComment() != "80" {
		t.Errorf("got %v, %v", &deny, err)
	}
	for text, valid := range map[string]bool{"7": true, "": false, "-7": false, "7.5": false, "true": false} {
		var apply pharosv1.ApplyRequest
		if err := fromObject(apply.ProtoReflect(), "", map[string]any{"base": text}, nil); (err == nil && apply.GetBase() == 7) != valid {
			t.Errorf("base %q: got %v, %v", text, &apply, err)
		}
	}
}

func TestANodesNameMayHaveUpperCase(t *testing.T) {
	var logs pharosv1.LogsRequest
	if err := fromText(logs.ProtoReflect(), url.Values{"node": {"LB1"}}, nil); err != nil || logs.GetNode() != "lb1" {
		t.Errorf("got %v, %v", &logs, err)
	}
}
