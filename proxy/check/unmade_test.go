package check

import (
	"net"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/engine/enginetest"
)

func TestACheckWithoutDescriptorsIsNotMade(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	server := addrOf(t, l.Addr().String())
	folder := folderWith(t, map[string]string{"up": "exit 0"})
	for _, tt := range []struct {
		name   string
		spec   Spec
		reason string
	}{
		{"on the event loop", Spec{Kind: KindHTTP}, "connect: too many open files"},
		{"by a goroutine", Spec{Kind: KindRedis}, "connect: too many open files"},
		{"by a datagram", Spec{Kind: KindDNS}, "dns: too many open files"},
		{"by a program", Spec{Kind: KindCommand, Programs: folder, Command: []string{"up"}}, "command: the program cannot be run: too many open files"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			task, err := TaskOf(filled(tt.spec))
			if err != nil {
				t.Fatal(err)
			}
			results := make(chan Result, 1)
			task.Server, task.Timeout = server, patience
			task.Report = func(r Result) Next {
				results <- r
				return Next{Wait: time.Hour}
			}
			runner := NewRunner(0)
			defer runner.Wait()
			later := task
			later.First = time.Hour
			defer runner.Start(later).Stop() // the event loop needs descriptors itself
			enginetest.WithoutDescriptors(t, func() {
				defer runner.Start(task).Stop()
				if r := <-results; !r.Unmade || r.OK || r.Reason != tt.reason {
					t.Errorf("result %+v, want a check that was not made: %s", r, tt.reason)
				}
			})
		})
	}
}
