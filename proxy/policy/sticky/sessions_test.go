package sticky

import (
	"fmt"
	"testing"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

func TestSessionsAreBoundedAndKeepWhatIsInUse(t *testing.T) {
	const most = 100
	s := NewSessions(most, shed.NewBell())
	id := func(i int) []byte { return fmt.Append(nil, "session ", i) }
	for i := range 5000 {
		s.Learn(id(i), MarkOf(fmt.Sprint("server", i%3)))
		if _, ok := s.Find(id(0)); !ok {
			t.Fatalf("a session that is in use was forgotten after %d others", i)
		}
	}
	if n := len(s.recent) + len(s.older); n > 2*most || len(s.untold) > mostUntold {
		t.Errorf("%d sessions are stored, and %d wait to be told", n, len(s.untold))
	}
	if got, ok := s.Find(id(4910)); !ok || got != MarkOf("server2") || got == MarkOf("server1") {
		t.Errorf("one of the last sessions is at %d, found: %v", got, ok)
	}
	if _, ok := s.Find(id(1)); ok {
		t.Error("an old session is still known")
	}
}

func TestSessionsThatWereHeardAreNotToldAgain(t *testing.T) {
	here, there := NewSessions(10, shed.NewBell()), NewSessions(10, shed.NewBell())
	here.Learn([]byte("id"), MarkOf("a"))
	if !here.Rung() {
		t.Error("the bell was not rung")
	}
	here.Tell(0, func(n shed.News) { there.Hear("n1", n, 0) })
	if got, ok := there.Find([]byte("id")); !ok || got != MarkOf("a") {
		t.Errorf("the other node finds %d, %v", got, ok)
	}
	for _, s := range []*Sessions{here, there} {
		s.Tell(0, func(n shed.News) { t.Errorf("%+v is told again", n) })
	}
}
