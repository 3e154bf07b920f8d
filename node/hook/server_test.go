package hook

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestHooksAreToldOfServers(t *testing.T) {
	c, dir, log := script(t, `echo "$* | $PHAROS_NODE $PHAROS_POOL $PHAROS_SERVER $PHAROS_SERVER_ADDRESS $PHAROS_SERVER_PORT $PHAROS_SERVER_BEFORE>$PHAROS_SERVER_STATE: $PHAROS_SERVER_REASON" >> told`)
	posted := make(chan map[string]any, 2)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var got map[string]any
		_ = json.NewDecoder(r.Body).Decode(&got) // the comparison shows what is wrong
		posted <- got
	}))
	defer server.Close()
	c.Webhook = server.URL
	h := New(c)
	h.Adopt(map[string]State{"app/a": Up, "app/b": Down, "app/gone": Up})
	h.Retain(func(subject string) bool { return subject != "app/gone" })
	for _, name := range []string{"a", "b"} {
		h.Tell(Event{Server: Server{"app", name, netip.MustParseAddrPort("192.0.2.7:80")}, State: Down, Reason: "status 503", At: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)})
	}
	if err := h.Close(time.Minute); err != nil || len(posted) != 1 {
		t.Fatal(err, len(posted), log)
	}
	if got, want := read(t, filepath.Join(dir, "told")), "SERVER app a DOWN | n1 app a 192.0.2.7 80 up>down: status 503\n"; got != want {
		t.Errorf("the program was told %q, want %q", got, want)
	}
	want := map[string]any{"node": "n1", "pool": "app", "server": "a", "address": "192.0.2.7:80", "state": "down", "before": "up", "reason": "status 503", "at": "2026-01-02T03:04:05Z"}
	if diff := cmp.Diff(want, <-posted); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(map[string]State{"app/a": Down, "app/b": Down}, h.States()); diff != "" {
		t.Error(diff)
	}
}
