package nodefile

import (
	"reflect"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config/hint"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

func TestTheTargetsOfHintsExist(t *testing.T) {
	for _, g := range hint.Guesses() {
		if g.Kind == hint.NodeFile && schema.Of(reflect.TypeFor[Config]()).ByKey[g.Target] == nil {
			t.Errorf("the node file has no key %s", g.Target)
		}
	}
}

func TestGuessesGetHints(t *testing.T) {
	for key, want := range map[string]string{
		"drainTimeout": "did you mean drain_timeout?",
		"prometheus":   "use metrics",
		"pools":        "use pools (in the cluster's configuration, not in the node file)",
		"facility":     "did you mean access_log_syslog.facility?",
	} {
		if _, err := loadText(t, "name: n1\naddress: 10.0.0.1\n"+key+": x\n"); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", key, err, want)
		}
	}
}
