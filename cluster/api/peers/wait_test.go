package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/calls"
)

// heartbeats stands for the members' heartbeats.
type heartbeats func() []Member

func (h heartbeats) Members() []Member { return h() }

func TestHowLongAChangeIsAwaited(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name           string
		asked          *durationpb.Duration
		most, changing time.Duration
		other          Member
		want           time.Duration
	}{
		{name: "no staged change", most: calls.MaxWait, want: defaultIdle},
		{name: "a staged change", most: calls.MaxWait, changing: 100 * s, want: 100*s + defaultIdle},
		{name: "one without an end", most: time.Hour, changing: time.Hour, want: calls.MaxWait},
		{name: "a failure", most: time.Hour, changing: time.Hour, other: Member{Alive: true, ChangeFailed: true}, want: defaultIdle},
		{name: "a dead member", most: calls.MaxWait, other: Member{Changing: true}, want: defaultIdle},
		{name: "a trial", most: time.Minute, changing: time.Hour, want: time.Minute},
		{name: "a short timeout", asked: durationpb.New(3 * s), most: calls.MaxWait, changing: time.Hour, want: 3 * s},
		{name: "a long timeout", asked: durationpb.New(90 * s), most: time.Minute, want: 90 * s},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				g := &Group{liveness: heartbeats(func() []Member {
					return []Member{{Name: "n1", Alive: true, Changing: time.Since(began) <= tt.changing}, tt.other}
				})}
				wait, err := WaitFor(tt.asked, tt.most)
				if err != nil {
					t.Fatal(err)
				}
				ctx, stop := wait.start(t.Context(), func() bool { return len(g.changing()) > 0 })
				defer stop()
				<-ctx.Done()
				if took := time.Since(began); took.Round(s) != tt.want {
					t.Errorf("the wait took %v, want %v", took, tt.want)
				}
			})
		})
	}
}
