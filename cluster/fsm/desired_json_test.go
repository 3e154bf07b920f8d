package fsm

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"
)

func TestAnEncoderFollowsTheServers(t *testing.T) {
	servers := map[string]Server{}
	for i := range 1000 {
		servers[fmt.Sprint("pool/s", i)] = Server{ID: fmt.Sprint(i)}
	}
	drained := maps.Clone(servers)
	drained["pool/s1"] = Server{ID: "1", State: ServerDraining}
	other := maps.Clone(drained)
	delete(other, "pool/s0")
	other["a/<b>"], other["pool/s55x"], other["pool/s7"] = Server{}, Server{ID: "x"}, Server{ID: "7", Weight: new(0)}
	same := Endpoints{}
	for name := range servers {
		same[name] = 1
	}
	var e DesiredEncoder
	for i, all := range []map[string]Server{nil, servers, servers, drained, other, {}, {"z/z": {}}, servers} {
		d := Desired{Revision: uint64(i), Servers: all, Denied: map[string]Denial{}, Active: map[string]string{"pool": noDenialText}}
		for k := range 7 * i % 5 * 20 {
			d.Denied[fmt.Sprintf("10.0.0.%d/32", k*i%97)] = Denial{Why: fmt.Sprint(k % 2)}
		}
		if i%4 > 0 {
			d.Endpoints = map[string]Endpoints{"same": same, "empty": {}, fmt.Sprint(i / 3): {"10.0.0.2:80": i}}
		}
		want, err := json.Marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := e.Encode([]byte("<"), d, []byte(">")); err != nil || string(got) != "<"+string(want)+">" {
			t.Errorf("state %d: got %.300s, %v, want %.300s", i, got, err, want)
		}
	}
	denied := map[string]Denial{}
	for name := range servers {
		denied[name] = Denial{}
	}
	if n := testing.AllocsPerRun(3, func() {
		servers, drained = drained, servers
		_, _ = e.Encode(nil, Desired{Servers: servers, Denied: maps.Clone(denied), Endpoints: map[string]Endpoints{"same": same}}, nil)
	}); n > 200 {
		t.Errorf("%v allocations: unchanged servers, endpoints or denials are written again", n)
	}
}
