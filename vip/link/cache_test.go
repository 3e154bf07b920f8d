package link

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/pharos-lb/pharos/vip/netnstest"
)

func TestACacheReadsTheListOnlyAfterAChange(t *testing.T) {
	netnstest.Need(t)
	var c Cache
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	group.Go(func() { c.Run(ctx, slog.New(slog.DiscardHandler)) })
	t.Cleanup(func() { cancel(); group.Wait() })
	list := func() []Interface {
		all, err := c.List()
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	netnstest.Await(t, "the same list twice", func() bool { first, second := list(), list(); return &first[0] == &second[0] })
	netnstest.IP(t, "link", "add", "cached", "type", "veth", "peer", "name", "other")
	t.Cleanup(func() { netnstest.IP(t, "link", "del", "cached") })
	netnstest.Await(t, "the new interface", func() bool { return slices.ContainsFunc(list(), func(i Interface) bool { return i.Name == "cached" }) })
}
