package socket

import (
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/inmem"
)

// backlog is a connection whose data has not reached the kernel.
type backlog struct {
	unsent   int
	linger   *Linger
	released bool
}

func (b *backlog) Unsent() int { return b.unsent }
func (b *backlog) Release()    { b.released = true; b.linger.Stop() }

func (all *Lingering) hold(loop *inmem.Loop, unsent int) *backlog {
	b := &backlog{unsent: unsent}
	b.linger = all.Add(loop, b, -1, Closing)
	return b
}

func TestAConnectionLingersWhileItsPeerTakesData(t *testing.T) {
	loop, all := inmem.New(), &Lingering{}
	b := all.hold(loop, 100)
	for range 5 {
		loop.Advance(usualPatience - 2*time.Second)
		b.unsent--
	}
	if b.released || all.Fragile() != 1 {
		t.Fatal("a slow peer has lost its connection")
	}
	if loop.Advance(usualPatience + 2*time.Second); !b.released || all.Fragile() != 0 {
		t.Error("a peer that takes nothing keeps its connection")
	}
}

func TestTheOldestLingeringConnectionMakesRoom(t *testing.T) {
	for name, size := range map[string]int{"descriptors": 1, "memory": lingerBytes() / 2} {
		loop, all := inmem.New(), &Lingering{}
		if name == "descriptors" {
			all.most = 2
		}
		first, second, third := all.hold(loop, size), all.hold(loop, size), all.hold(loop, size)
		if !first.released || second.released || third.released {
			t.Errorf("%s: released are %v, %v, %v; want only the first", name, first.released, second.released, third.released)
		}
	}
}
