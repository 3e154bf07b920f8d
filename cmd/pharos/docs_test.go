package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/importertest"
	"github.com/pharos-lb/pharos/lab/testkit/snippet"
)

var (
	yamlExample = regexp.MustCompile("(?s)```yaml\n(.*?)```")
	// Each page shows only where a certificate or a key stands.
	shortPEM = regexp.MustCompile(`( +)-----BEGIN (CERTIFICATE|PRIVATE KEY)-----\n +…\n +-----END [A-Z ]+-----\n`)
)

// Each configuration in the manual is one that "apply" takes.
//
//test:norace
func TestTheManualsConfigurationsAreValid(t *testing.T) {
	certificate, key := importertest.Certificate()
	checked := 0
	var pages []struct{ Topic string }
	list, _, _ := pharos(t, "", "docs", "-o", "json")
	if err := json.Unmarshal([]byte(list), &pages); err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		topic := page.Topic
		text, _, _ := pharos(t, "", "docs", topic)
		for _, m := range yamlExample.FindAllStringSubmatch(text, -1) {
			if topic == "node-file" || topic == "reference" || strings.HasPrefix(m[1], "- ") {
				continue // a node file, parts of a document, and a playbook of Ansible
			}
			document := shortPEM.ReplaceAllStringFunc(m[1], func(block string) string {
				part := shortPEM.FindStringSubmatch(block)
				pem := map[string]string{"CERTIFICATE": certificate, "PRIVATE KEY": key}[part[2]]
				return part[1] + strings.ReplaceAll(strings.TrimSpace(pem), "\n", "\n"+part[1]) + "\n"
			})
			if _, stderr, code := pharos(t, snippet.Merge(t, document), "check", "-f", "-"); code != 0 {
				t.Errorf("%s: exit code %d: %s\n%s", topic, code, stderr, document)
			}
			checked++
		}
	}
	if checked < 10 {
		t.Errorf("found %d configurations, want at least 10", checked)
	}
}

func TestDocs(t *testing.T) {
	list, _, code := pharos(t, "", "docs")
	if code != 0 || !strings.Contains(list, "operations     Operations\n") {
		t.Errorf("exit code %d: %s", code, list)
	}
	for _, name := range []string{"routers", "Routers", "routers.md", "cmd/pharos/docs/routers.md"} {
		if page, stderr, code := pharos(t, "", "docs", name); code != 0 || !strings.HasPrefix(page, "# Routers\n") || !strings.Contains(page, "\tinterface") {
			t.Errorf("%s: exit code %d: %s%.100s", name, code, stderr, page)
		}
	}
	for _, name := range []string{"reference", "cluster/config/CONFIGURATION.md"} {
		if page, stderr, code := pharos(t, "", "docs", name); code != 0 || !strings.Contains(page, "| `max_requests_per_server` |") || !strings.Contains(list, "\nreference ") {
			t.Errorf("%s: exit code %d: %s%.100s", name, code, stderr, page)
		}
	}
	if _, stderr, code := pharos(t, "", "docs", "router"); code != cli.ExitFailed || !strings.Contains(stderr, `there is no page "router": the topics are api, `) {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}
