package choice

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/epoll"
)

func TestLoopsWhenTheKernelAllowsOnlySome(t *testing.T) {
	const all = 4
	for _, tt := range []struct {
		name           string
		want           Kind
		rings, epolls  int // how many the kernel allows
		errno          unix.Errno
		refused, fails string
	}{
		{name: "no locked memory for the last ring", want: Auto, rings: 3, epolls: all, errno: unix.ENOMEM, refused: "LimitMEMLOCK"},
		{name: "io_uring is disabled meanwhile", want: Auto, rings: 1, epolls: all, errno: unix.EPERM, refused: "io_uring_disabled"},
		{name: "io_uring is required", want: IOUring, rings: 2, epolls: all, errno: unix.ENOMEM, fails: "io_uring: event loop 3 of 4"},
		{name: "no descriptors for either", want: Auto, rings: 2, epolls: 2, errno: unix.EMFILE, fails: "epoll: event loop 3 of 4"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			left := map[Kind]int{IOUring: tt.rings, Epoll: tt.epolls}
			var made []loop.Driver
			c, loops, err := loopsBy(func(c Choice) (loop.Driver, error) {
				if left[c.Engine] == 0 {
					return nil, tt.errno
				}
				left[c.Engine]--
				l, err := c.New()
				made = append(made, l)
				return l, err
			}, tt.want, all)
			defer discard(loops)
			for _, l := range made[:len(made)-len(loops)] {
				if l.Post(func() {}) {
					t.Error("a loop that is not used was left open")
				}
			}
			if tt.fails != "" {
				if !errors.Is(err, tt.errno) || !strings.Contains(err.Error(), tt.fails) {
					t.Errorf("got %v, want %q", err, tt.fails)
				}
				return
			}
			if err != nil || c.Engine != Epoll || len(loops) != all || c.Refused == nil ||
				!strings.Contains(c.Refused.Error(), tt.refused) {
				t.Fatalf("got %d loops of %+v, %v", len(loops), c, err)
			}
			for _, l := range loops {
				if _, ok := l.(*epoll.Loop); !ok {
					t.Errorf("a loop is a %T", l)
				}
			}
		})
	}
}
