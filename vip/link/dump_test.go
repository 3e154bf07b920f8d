package link

import (
	"errors"
	"testing"

	"github.com/vishvananda/netlink"
)

func TestAListThatChangesIsReadAgain(t *testing.T) {
	for _, row := range []struct {
		changes, reads int
		err            error
	}{{0, 1, nil}, {3, 4, nil}, {1000, dumpTries, netlink.ErrDumpInterrupted}} {
		reads := 0
		list, err := Whole(func() ([]int, error) {
			if reads++; reads <= row.changes {
				return nil, netlink.ErrDumpInterrupted
			}
			return []int{1}, nil
		})
		if reads != row.reads || !errors.Is(err, row.err) || err == nil && len(list) != 1 {
			t.Errorf("after %d changes: %d reads, %v, %v", row.changes, reads, list, err)
		}
	}
}
