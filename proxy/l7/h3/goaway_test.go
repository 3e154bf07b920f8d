package h3

import (
	"testing"
	"time"
)

func TestWhenALeavingConnectionCloses(t *testing.T) {
	const patience = time.Minute
	for _, tt := range []struct {
		name    string
		size    int64
		packets func(second int) (sent, received bool)
		want    int // seconds after the response
	}{
		{"all is acknowledged", 100, func(s int) (bool, bool) { return s == 1, s == 1 }, 2},
		{"a large response may be unread", 320 << 10, func(s int) (bool, bool) { return s == 1, s == 1 }, 21},
		{"a huge one gets no more than the exchange timeout", 1 << 30, func(int) (bool, bool) { return false, false }, 61},
		{"a pause between retransmissions is no delivery", 100, func(s int) (bool, bool) { return s <= 2 || s == 4 || s == 8, s == 8 }, 9},
		{"the client has vanished", 100, func(s int) (bool, bool) { return s <= 2 || s == 4 || s == 8, false }, 11},
		{"the client keeps pinging", 100, func(int) (bool, bool) { return true, true }, 61},
	} {
		var d departure
		var sent, received uint64
		d.responded(time.Hour, tt.size, patience)
		second := 1
		for ; second < 100; second++ {
			out, in := tt.packets(second)
			if out {
				sent++
			}
			if in {
				received++
			}
			if d.delivered(time.Hour+time.Duration(second)*time.Second, sent, received) {
				break
			}
		}
		if second != tt.want {
			t.Errorf("%s: closed after %d s, want %d", tt.name, second, tt.want)
		}
	}
}
