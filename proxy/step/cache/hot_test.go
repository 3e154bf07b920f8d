package cache

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

func TestHotBodiesGetCopiesWithinALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text, files := strings.Repeat("abc", chunk), budget.Descriptors.Files()
		s := &Step{MaxSize: 1 << 30, MaxObject: 1 << 20, Store: NewStore(hotShare * int64(len(text)))}
		stored := func(line string) step.Memory {
			head := new(http1.Response)
			head.Make(200, nil, []http1.Field{step.Field("Cache-Control", "max-age=600")}, int64(len(text)), false)
			reader := s.Request(asks(t, line)).Responder.Response(head).Reader
			reader.Read([]byte(text), true)
			outer, _, _ := s.Request(asks(t, line)).Content.File.Outer()
			return outer.(step.Memory)
		}
		hasCopy := func(b step.Memory, interval time.Duration) bool {
			for range hotSends {
				time.Sleep(interval)
				b.File()
			}
			synctest.Wait()
			return b.File() != nil
		}
		first, second := stored("GET /first"), stored("GET /second")
		if hasCopy(first, hotWindow/4) {
			t.Error("a body that is seldom sent has a copy")
		}
		time.Sleep(2 * hotWindow)
		if !hasCopy(first, 0) {
			t.Fatal("a hot body has no copy")
		}
		if got, err := io.ReadAll(io.NewSectionReader(first.File(), 0, 1<<20)); string(got) != text {
			t.Errorf("the copy has %d other bytes (%v)", len(got), err)
		}
		if hasCopy(second, 0) {
			t.Error("the copies exceed their share")
		}
		time.Sleep(hotFor)
		synctest.Wait()
		if first.File() != nil || budget.Descriptors.Files() != files {
			t.Error("the copy stays")
		}
		if !hasCopy(second, 0) {
			t.Error("the room of the old copy is not used again")
		}
		time.Sleep(hotFor)
		synctest.Wait()
	})
}
