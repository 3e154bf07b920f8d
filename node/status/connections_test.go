package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/observe/census"
)

func TestWhatIsUnknownOfAConnectionIsAbsent(t *testing.T) {
	all := []*census.Connection{{Protocol: "tcp"}, {Protocol: "tcp", Kernel: true}, {Protocol: "HTTP/1.1"}, {Protocol: "HTTP/2.0", Requests: 1}}
	var got []string
	for _, c := range describeConnections("n1", census.Query{}, census.Result{Connections: all}, 0).GetConnections() {
		got = append(got, fmt.Sprint(c.Age != nil, c.BytesIn != nil))
	}
	if text, want := strings.Join(got, ", "), "true true, false false, true false, true true"; text != want {
		t.Errorf("age and bytes are present: %s; want %s", text, want)
	}
}

func TestUnlistedConnectionsAreNamed(t *testing.T) {
	for want, q := range map[string]census.Query{
		"opening 3, old_process 7": {Listener: "web"},
		"old_process 7":            {Pool: "web"}, // A connection in a handshake has no pool.
		"old_process 0":            {Owner: "shop"},
	} {
		var got []string
		for _, u := range describeConnections("n1", q, census.Result{Opening: 3}, 7).GetUnlisted() {
			if got = append(got, fmt.Sprint(u.GetReason(), " ", u.GetCount())); strings.ContainsAny(u.GetMessage(), "37") != (q.Owner == "") {
				t.Errorf("%+v: %s", q, u.GetMessage())
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%+v: %v, want %s", q, got, want)
		}
	}
}
