package timeseries

import (
	"testing"
	"time"
)

func TestAnOwnerThatTakesANameDoesNotGetItsPast(t *testing.T) {
	now := time.Unix(600, 0)
	pool := func(owner string, requests uint64) Readings {
		return func(yield func(*Reading) bool) {
			yield(&Reading{Key: Key{Kind: Pool, Name: "api"}, Owner: owner, Sample: Sample{Counts: Counts{Requests: requests}}})
		}
	}
	r := New(now)
	check := func(present Readings, owner string, want uint64) {
		t.Helper()
		var got uint64
		for _, a := range r.Ask(now, present, Query{Wants: func(Key) bool { return true }, Owner: owner, Last: Fine}).Activities {
			got += a.Total.Counts[Requests]
		}
		if got != want {
			t.Errorf("%q has %d requests, want %d", owner, got, want)
		}
	}
	now = now.Add(Step)
	r = Load(r.Save(now, pool("shop", 100)), now)
	check(pool("shop", 0), "shop", 100)
	check(pool("blog", 3), "blog", 3)
	now = now.Add(Step)
	r.Note(now, pool("blog", 3))
	check(pool("blog", 4), "blog", 4)
	check(pool("blog", 4), "shop", 0)
}
