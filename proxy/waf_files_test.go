package proxy

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

// Rules in a file of the node count, a change of the file soon does, and a file that breaks leaves the old rules.
func TestRulesInAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "own.conf")
	save := func(text string) {
		t.Helper()
		// A file that is written in place is empty for as long as a busy disk takes, and an empty file is a valid one.
		if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
			t.Fatal(err)
		}
	}
	save("# ours\nSecRule REQUEST_URI \"@beginsWith /old\" \"id:1001,phase:1,deny,msg:'gone'\"\n")
	config := firewalled(t, echoing)
	config.Listeners[0].Unrouted[0].(*waf.Step).RulesFiles = []string{path}
	p := startWith(t, Options{}, config)
	c := client3(t, p)
	status := func(path string) int {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+listening(p)+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = "www.example.com"
		req.Header.Set("User-Agent", "Mozilla/5.0")
		req.Header.Set("Accept", "text/html")
		res, err := c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		return res.StatusCode
	}
	if status("/old") != 403 || status("/new") != 200 {
		t.Fatalf("the file's rule: /old gets %d and /new %d", status("/old"), status("/new"))
	}
	save("SecRule REQUEST_URI \"@beginsWith /new\" \"id:1001,phase:1,deny,msg:'not yet'\"\n")
	proxytest.Eventually(t, "the changed file counts", func() bool { return status("/old") == 200 && status("/new") == 403 })
	save("SecRule nonsense\n")
	proxytest.Eventually(t, "the broken file is named", func() bool { return len(p.Status().Warnings) > 0 })
	if status("/new") != 403 {
		t.Error("a broken file takes the old rules away")
	}
	save("SecRule REQUEST_URI \"@beginsWith /old\" \"id:1001,phase:1,deny,msg:'gone'\"\n")
	proxytest.Eventually(t, "it is as before", func() bool { return status("/old") == 403 && status("/new") == 200 })
}
