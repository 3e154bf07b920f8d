package route

import (
	"strings"
	"testing"
)

// Each word is a round: acked, heard, vouched, refused, wanted, listed, gone, doubted, company, paused.
// "!" marks the rounds after which the node is dead, and "+" those after which it counts as killed.
func TestVerdict(t *testing.T) {
	for name, rounds := range map[string]string{
		"a killed process refuses once":          "a rw w w w w! w!",
		"it is killed within a round":            "arw w w w w w!",
		"its last heartbeat is noticed late":     "a arw hw w w w w w!",
		"none of its clients sends a packet":     "a r - - - - - r+",
		"a refusal, and then a frozen process":   "a r c c c c c c c",
		"it returns behind a firewall":           "a r h c c c c c c",
		"a restarted process is frozen":          "a r ar a c c c c c c",
		"a machine falls silent":                 "ac cw cw cw cgw cgw! cg!",
		"heartbeats notice it later":             "al rwl l l l l!",
		"a frozen process has an open port":      "ac cw cw cw cw cw cw cw cw",
		"a firewall refuses the tunnel":          "rwl rwl rwl rwl rwl rwl rwl rwl",
		"a firewall begins to refuse it":         "a rw rw rwh rw rw rw rwh rw rw",
		"a firewall refuses all of both nodes":   "a rw rwd rwd rwd rwdg rwdg rwdg rwdg",
		"a partition by refusal spares the idle": "ac cr crd crd crd crdg crdg crdg",
		"it was dead before this process began":  "rw w w w w!",
		"beacons cross a partition":              "ac cw cw cwh cgw cgw cgw cgw cgwh cgw",
		"another node hears it":                  "ac cw cw cw cgwv cgwv cgw cgwv cgw cgw!",
		"this node is isolated":                  "a w w w gw gw gw gw gw",
		"this node returns from isolation":       "a gw gw gw gw gw cgw cgw cgw cgw cgw!",
		"this process was paused":                "a rw w w w wp w w w w w!",
		"this node has only begun to announce":   "ac c c c cg cg cg cgw cgh cgw",
		"the first packet comes long after":      "ac c c c cg cg cg cgw cg!",
		"it returns, and its refusal is history": "a rw w w w w! a cw cw cw cw cw cw",
	} {
		var v verdict
		for i, word := range strings.Fields(rounds) {
			has := func(letter string) bool { return strings.Contains(word, letter) }
			v = v.next(signs{
				acked: has("a"), heard: has("h"), vouched: has("v"), refused: has("r"), wanted: has("w"),
				listed: has("l"), gone: has("g"), doubted: has("d"), company: has("c"), paused: has("p"),
			})
			if v.dead != has("!") || v.killed != has("+") {
				t.Errorf("%s: after round %d, dead = %v and killed = %v", name, i+1, v.dead, v.killed)
			}
		}
	}
}
