package proxy

import (
	"io"
	"net/http"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
)

func TestDismissAsksOnlyTheClientsOfItsListenersToLeave(t *testing.T) {
	p := start(t, oneListener(HTTP, backend.Server{Name: "a", Weight: 1, Address: webServer(t, named("a"))}))
	config := p.state.config
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	closes := func(when string, want bool) {
		t.Helper()
		res, err := client.Get("http://" + listening(p))
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if _, err := io.Copy(io.Discard, res.Body); err != nil || res.StatusCode != http.StatusOK || res.Close != want {
			t.Errorf("%s: status %d, closes the connection: %v, error %v", when, res.StatusCode, res.Close, err)
		}
	}
	p.Dismiss(t.Context(), map[string]bool{"other": true})
	closes("another listener is dismissed", false)
	if n := p.Undismissed(); n != 0 {
		t.Errorf("%d connections of another listener hold up the drain", n)
	}
	p.Dismiss(t.Context(), map[string]bool{config.Listeners[0].Name: true})
	if err := p.Apply(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	closes("dismissed, and applied again", true)
	p.Dismiss(t.Context(), nil)
	closes("afterwards", false)
	p.BeginDrain(t.Context())
	p.Dismiss(t.Context(), nil)
	closes("the node's own drain continues", true)
}
