package forward

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// lines passes on the lines of a log.
type lines chan string

func (l lines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

func TestAServerWarnsOfANodeThatItDoesNotKnow(t *testing.T) {
	s := newSegment(t)
	log := make(lines, 100)
	d, err := NewDecapsulation(DecapsulationConfig{
		Logger: slog.New(slog.NewTextHandler(log, nil)), Nodes: []netip.Addr{host("n2", vip4.Addr())}, VIPs: []netip.Addr{vip4.Addr()}, Interfaces: []string{"eth0"},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Start("s1", d.Run)
	await := func(text string) {
		t.Helper()
		for deadline := time.After(xdptest.Patience); ; {
			select {
			case line := <-log:
				if strings.Contains(line, text) {
					return
				}
			case <-deadline:
				t.Fatalf("the log has no line with %q", text)
			}
		}
	}
	await("decapsulation is on")
	table := s.table("n1", ModeTunnel)
	for i := range table.Services {
		table.Services[i].Servers = table.Services[i].Servers[:1]
	}
	s.forward("n1", table)
	if _, err := s.Datagrams("c", vip4).Write([]byte("lost")); err != nil {
		t.Fatal(err)
	}
	await("check that --from has all nodes")
}

func TestDropsAreLoggedOnceAMinute(t *testing.T) {
	var w dropWarnings
	for _, step := range []struct {
		second int64
		counts DecapsulationCounts
		want   string // the end of the line; empty: nothing is logged
	}{
		{0, DecapsulationCounts{Taken: 9}, ""},
		{1, DecapsulationCounts{Strangers: 2}, `all VIPs" packets=2`},
		{60, DecapsulationCounts{Strangers: 5}, ""},
		{61, DecapsulationCounts{Strangers: 6}, `all VIPs" packets=4`},
		{200, DecapsulationCounts{Strangers: 6}, ""},
		{201, DecapsulationCounts{Strangers: 6, Failed: 1}, `unpack them" packets=1`},
	} {
		var log bytes.Buffer
		w.warn(slog.New(slog.NewTextHandler(&log, nil)), step.counts, time.Unix(step.second, 0))
		if got := strings.TrimSpace(log.String()); !strings.HasSuffix(got, step.want) || (got == "") != (step.want == "") || strings.Contains(got, "\n") {
			t.Errorf("at second %d, the log got %q, want one line that ends with %q", step.second, got, step.want)
		}
	}
}
