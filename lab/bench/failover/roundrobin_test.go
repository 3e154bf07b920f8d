package failover

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// A real turn takes two minutes, most of them for the TTL.
func TestAWholeRunHasDNSRoundRobin(t *testing.T) {
	contenders, faults, err := Select(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(contenders, func(c Contender) bool { return c.names })
	if at < 0 {
		t.Fatal("it is not among the contenders")
	}
	r := report()
	for _, f := range faults {
		if f.hits(contenders[at]) {
			r.Turns = append(r.Turns, turn(contenders[at].Name, f, 1, time.Minute, 288, 0))
		}
	}
	r.sum()
	var table strings.Builder
	if err := r.Table(&table); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?m)^dns-round-robin +60000 \(60000\) +60000 \(60000\) +- `).MatchString(table.String()) {
		t.Errorf("want how long clients fail, for a server that is killed and one that is silent:\n%s", &table)
	}
}
