package node

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/lab/bubble"
)

func TestAHungDiskDelaysNeitherChangesNorADrain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, began := newParts(), time.Now()
		p.diskTakes = time.Hour
		r := reconcilerFor(t, p, false)
		for version := uint64(1); version <= 3; version++ {
			r.Offer(oneVIP(version, "a"))
			if synctest.Wait(); r.View().Version != version {
				t.Errorf("version %d does not run", version)
			}
		}
		if err := r.freeze(t.Context()); !errors.Is(err, errUnsaved) {
			t.Errorf("an upgrade got the error %v, want a refusal because of the disk", err)
		}
		if _, err := r.Drain(t.Context(), false); err != nil || r.View().Gates["a"].Open || time.Since(began) > time.Minute {
			t.Errorf("the drain ended after %s with the error %v and the gate %+v", time.Since(began), err, r.View().Gates["a"])
		}
		time.Sleep(5 * time.Hour)
		if err := r.files.wait(); err != nil || fmt.Sprint(p.saved, p.drained) != "[1 3] [true]" {
			t.Errorf("the disk got the versions %v and the drain states %v: %v", p.saved, p.drained, err)
		}
	})
}

func TestAnUpgradeAndADrainWaitForASlowDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newParts()
		p.diskTakes = saveLimit - time.Second
		r := reconcilerFor(t, p, false)
		r.Offer(oneVIP(1, "a"))
		synctest.Wait()
		if err := r.freeze(t.Context()); err != nil || len(p.saved) != 1 {
			t.Errorf("the next process finds the versions %v: %v", p.saved, err)
		}
		r.thaw(t.Context())
		if _, err := r.Drain(t.Context(), false); err != nil || len(p.drained) != 1 {
			t.Errorf("the disk got the drain states %v: %v", p.drained, err)
		}
	})
}
