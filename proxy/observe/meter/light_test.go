package meter

import (
	"testing"
	"time"
)

func TestALightMeterCountsWhatAMeterDoes(t *testing.T) {
	var light Light
	var whole Meter
	for _, r := range []Request{
		{Status: 200, First: time.Millisecond, In: 3, Out: 5}, {Status: 503, First: time.Hour}, {First: Unknown, In: -1, Out: 7},
	} {
		light.Request(0, &r)
		whole.Request(0, &r)
	}
	light.Stream(0, time.Second, 10, 20)
	whole.Stream(0, time.Second, 10, 20)
	got, want := light.Counts(), LightCounts{}
	all, _ := whole.Counts()
	want.In, want.Out, want.First, want.Total, want.Latency = all.In, all.Out, all.First, all.Total, all.Latency
	if got != want || got.In != 13 || got.First.Buckets[len(Bounds)] != 1 {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if none := (*Light)(nil).Counts(); none != (LightCounts{}) {
		t.Errorf("no meter has counted %+v", none)
	}
}
