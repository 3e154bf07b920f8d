package observe

import (
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
)

// slowNode compares requests until it is told to end.
type slowNode struct {
	host.Node
	begun, end chan struct{}
}

func (n slowNode) CompareRequests(config.Config, string) ([]*pharosv1.RequestMove, uint64, error) {
	n.begun <- struct{}{}
	<-n.end
	return nil, 7, nil
}

// Many who compare requests at a time do not take the node's CPUs from its traffic.
func TestANodeComparesForOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := slowNode{begun: make(chan struct{}, 3), end: make(chan struct{})}
		s := &Service{Node: n, comparing: make(chan struct{}, 1)}
		errs := make(chan error, 3)
		ask := func() {
			_, err := s.NodeRequests(t.Context(), &pharosv1.NodeRequestsRequest{ConfigJson: []byte("{}")})
			errs <- err
		}
		go ask()
		<-n.begun
		go ask()
		if err := <-errs; status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "try again") || len(n.begun) > 0 {
			t.Errorf("the second one, while the first goes on: %v", err)
		}
		go ask()
		synctest.Wait()
		close(n.end)
		for range 2 {
			if err := <-errs; err != nil {
				t.Errorf("the first one, and one that has waited for it: %v", err)
			}
		}
	})
}
