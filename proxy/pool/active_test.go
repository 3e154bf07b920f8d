package pool

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// Each step is a word: +a and -a are checks that find a up or down, ?a is a single failed check, =a is a decision of the cluster, ~a drains a, @a renames b to a,
// and >a expects that requests go to a and to no other server. The backup c comes first in the list.
func TestOneServerIsActive(t *testing.T) {
	for name, steps := range map[string]string{
		"there is no failback":                           "+a +b +c >a -a >b +a >b -b >a",
		"the order of first checks moves nothing":        "+c +b >a +a >a",
		"a node starts with the agreed server":           "=b +a >b +b >b",
		"a backup is chosen last, and keeps the clients": "+a +b +c -a >b -b >c +a +b >c",
		"a new decision moves the clients":               "+a +b =a >a =b >b",
		"a decision waits until its server is up":        "+a -b =a =b >a +b >b",
		"a failover outlasts an old decision":            "=a +a +b -a >b +a >b",
		"a node returns to the cluster's server":         "=a +a +b -a >b +a follow >a -a >b +a >a",
		"a drain moves the clients for good":             "+a +b ~a >b ~ >b",
		"only the active server is tried when all fail":  "+a +b -a -c -b >b +a >a",
		"one failed check after a start moves nothing":   "=b +a ?b >b +b >b",
		"a new name moves nothing":                       "=b +a +b @x >x +x >x",
		"the agreed server has gone":                     "=gone +a +b >a",
	} {
		t.Run(name, func(t *testing.T) {
			s := spec(true, c, a, b)
			s.Balance.Algorithm, s.Health.Fall, s.Health.Rise, s.CutBackups = balance.ActivePassive, 2, 1, true
			p := New("db", quiet, func() {})
			if rest, agreed := strings.CutPrefix(steps, "="); agreed {
				s.Active, steps, _ = strings.Cut(rest, " ")
			}
			p.Update(filled(s))
			for i, step := range strings.Fields(steps) {
				switch server := step[1:]; step[0] {
				case '+', '-', '?':
					for range map[byte]int{'+': 1, '-': 2, '?': 1}[step[0]] {
						p.Observe(p.Members()[p.view.Load().names[server]].Server, step[0] == '+', "", time.Now())
					}
				case '@':
					s.Servers[2].Name = server
					p.Update(filled(s))
				case '=':
					s.Active = server
					p.Update(filled(s))
				case '~':
					for i := range s.Servers {
						if s.Servers[i].State = health.InService; s.Servers[i].Name == server {
							s.Servers[i].State = health.Draining
						}
					}
					p.Update(filled(s))
				case '>':
					active, _ := p.Active()
					if got := walk(p); !slices.Equal(got, []string{server}) || active.Own != server {
						t.Fatalf("step %d: requests go to %v, and %s is active, want %s", i, got, active.Own, server)
					}
					if cut := p.Displaced(); active.Usable != (len(cut) == 2) || slices.ContainsFunc(cut, func(s *Server) bool { return s.Name == server }) {
						t.Fatalf("step %d: %d servers lose their connections", i, len(cut))
					}
					if warns := strings.Contains(p.Warning(), "has agreed on"); warns != (active.Usable && s.Active != "" && s.Active != server) {
						t.Fatalf("step %d: the warning is %q", i, p.Warning())
					}
				default:
					p.FollowCluster(true)
				}
				look(p)
			}
		})
	}
}
