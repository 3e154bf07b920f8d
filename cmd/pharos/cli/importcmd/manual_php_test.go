package importcmd

import (
	"os"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/lab/testkit/snippet"
	"github.com/pharos-lb/pharos/node/plan"
)

func TestTheManualsExampleForPHPRunsTheRightScripts(t *testing.T) {
	t.Parallel()
	s := enterSandbox(t)
	if s == nil {
		return
	}
	page, err := os.ReadFile("../../docs/http.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "## PHP and Python\n\n```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	const script = `<?php echo $_SERVER['SCRIPT_NAME'], ' for ', $_SERVER['REQUEST_URI'];`
	s.PHP("127.0.0.1:9000", "/srv/blog", map[string]string{"index.php": script, "admin/index.php": script, "uploads/a.php": script, "a.css": "style"})
	const files = "files: {root: /var/www/blog, index: index.php, scripts: [.php], fallback: /index.php}"
	for _, tt := range []struct {
		files string
		want  map[string]string
	}{
		{files, map[string]string{
			"/page?a": "200 /index.php for /page?a", "/admin/": "200 /admin/index.php for /admin/", "/a.css": "200 style",
			"/uploads/a.php": "403", "/uploads/a.php/.": "403",
		}},
		{"path_regex: '/.*'\n        rewrite: {path: /index.php}", map[string]string{"/": "200 /index.php for /", "/admin/": "200 /index.php for /admin/"}},
		{"files: {root: /var/www/blog}", map[string]string{"/index.php": "404"}},
	} {
		document := strings.NewReplacer("/var/www/blog", "/srv/blog", "10.0.21.2:9000", "127.0.0.1:9000").Replace(strings.Replace(example, files, tt.files, 1))
		found := configdoc.Check("example", []byte(snippet.Merge(t, document)), false, plan.Refusals)
		if len(found.FieldErrors) > 0 {
			t.Fatal(found.FieldErrors)
		}
		places, _ := startProxy(t, found.Config)
		for target, want := range tt.want {
			request := "PROXY TCP4 192.0.2.1 198.51.100.1 1 80\r\nGET " + target + " HTTP/1.1\r\nHost: a\r\n\r\n"
			if got := shortAnswer(t, places[0].Address, request); got != want {
				t.Errorf("%s with %s: got %q, want %q", target, tt.files, got, want)
			}
		}
	}
}
