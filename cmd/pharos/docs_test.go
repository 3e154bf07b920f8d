package main

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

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
			if topic == "node-file" || topic == "reference" || strings.HasPrefix(m[1], "- ") || strings.HasPrefix(m[1], "apiVersion:") {
				continue // a node file, parts of a document, a playbook of Ansible, and the files of Kubernetes
			}
			document := shortPEM.ReplaceAllStringFunc(m[1], func(block string) string {
				part := shortPEM.FindStringSubmatch(block)
				pem := map[string]string{"CERTIFICATE": certificate, "PRIVATE KEY": key}[part[2]]
				return part[1] + strings.ReplaceAll(strings.TrimSpace(pem), "\n", "\n"+part[1]) + "\n"
			})
			args := []string{"check", "-f", "-"}
			if topic == "owners" && !strings.Contains(document, "owners:") {
				args = append(args, "--owner", "shop")
			} else {
				document = snippet.Merge(t, document)
			}
			if _, stderr, code := pharos(t, document, args...); code != 0 {
				t.Errorf("%s: exit code %d: %s\n%s", topic, code, stderr, document)
			}
			checked++
		}
	}
	if checked < 10 {
		t.Errorf("found %d configurations, want at least 10", checked)
	}
}
