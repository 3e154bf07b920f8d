package view

import (
	"fmt"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

func TestKubernetesDataIsCurrentOnlyWhileALeaderReadsIt(t *testing.T) {
	read, failed := fsm.KubernetesStatus{Services: 2}, fsm.KubernetesStatus{Failure: "n1: open /etc/prod", Read: time.Unix(7, 0)}
	for name, c := range map[string]struct {
		status      *fsm.KubernetesStatus
		led         bool
		owner, want string
	}{
		"read":                    {&read, true, "", "true 0 []"},
		"before the first report": {nil, true, "", "false 0 [the Services of Kubernetes cluster prod stay as they are: it has not been read yet]"},
		"without a leader":        {&read, false, "", "false 0 [the Services of Kubernetes cluster prod stay as they are: no node reads it, since Pharos has no leader]"},
		"failed":                  {&failed, true, "", "false 7 [the Services of Kubernetes cluster prod stay as they are: it cannot be read on n1: open /etc/prod]"},
		"failed, for its owner":   {&failed, true, "kubernetes-prod", "false 7 [the Services of Kubernetes cluster prod stay as they are: it cannot be read (the platform's operators see the details)]"},
	} {
		var state fsm.State
		if state.Snapshot.Config.Kubernetes = []config.Kubernetes{{Name: "prod"}}; c.status != nil {
			state.Kubernetes = map[string]fsm.KubernetesStatus{"prod": *c.status}
		}
		all := Kubernetes(state, c.led, c.owner)
		if got := fmt.Sprint(all[0].GetCurrent(), all[0].GetRead().GetSeconds(), KubernetesWarnings(all)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
