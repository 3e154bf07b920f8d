package manual

import (
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/cli/doccmd/markdown"
)

func TestFindKeys(t *testing.T) {
	keys := NewKeys()
	for query, want := range map[string]string{
		"slow_start":                       "neighbors[].slow_start pools[].slow_start",
		"Slow-Start:":                      "neighbors[].slow_start pools[].slow_start",
		"pools.slow_start":                 "pools[].slow_start",
		"pools.app.slow_start":             "pools[].slow_start",
		"pools[2].slow_start":              "pools[].slow_start",
		"pools[].health_check.interval":    "pools[].health_check.interval",
		"health_check.interval":            "pools[].health_check.interval",
		"pools.app.servers.b1.weight":      "pools[].servers[].weight",
		"pools.servers.name":               "pools[].servers[].name", // not the name of a pool "servers"
		"access_log":                       "access_log access_log listeners[].access_log",
		"node-file.access_log":             "access_log",
		"node-file.name":                   "name",
		"drain_timeout":                    "drain_timeout",
		"pools.slow_strat":                 "",
		"listeners.web.nothing.slow_start": "",
		"[]":                               "",
	} {
		var got []string
		for _, key := range keys.Find(query) {
			got = append(got, key.Path)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s finds %q, want %q", query, got, want)
		}
	}
}

func TestEveryKeyIsFoundByItsQuery(t *testing.T) {
	keys := NewKeys()
	if len(keys.places) < 600 {
		t.Fatalf("only %d paths", len(keys.places))
	}
	for _, p := range keys.places {
		key := p.describe()
		if !slices.ContainsFunc(keys.Find(key.Query()), func(k Key) bool { return k.Path == key.Path && k.NodeFile == key.NodeFile }) {
			t.Errorf("%q does not find %s", key.Query(), key.Path)
		}
		if key.Value == "" && !strings.HasPrefix(key.Meaning, "Short for ") || strings.Contains(key.Meaning, "Default: ") {
			t.Errorf("the description of %s is not in the expected form: %q", key.Path, p.rule.Description)
		}
	}
}

func TestSearch(t *testing.T) {
	index := indexOf([]Page{
		{Topic: "contributing", Text: "# C\n## Sticky sessions\nHow to test sticky sessions.\n"},
		{Topic: "guide", Text: `# Guide
## Cookies
A cookie is sticky. It ends with too_slow, and too_slow is logged.
## Sticky sessions
Keep a client on its server.
## Affinity
Use persistence.
## Proxies
The header X-Forwarded-For is cached.
## Other
X is forwarded by a proxy for you.
## Codes
| code | meaning |
|---|---|
| too_slow | It took long. |
`},
	})
	for query, want := range map[string]string{
		"sticky sessions":            "guide#sticky-sessions contributing#sticky-sessions",
		"persistence":                "guide#affinity guide#sticky-sessions contributing#sticky-sessions guide#cookies",
		"x-forwarded-for":            "guide#proxies",
		"how do I cache the headers": "guide#proxies",
		"too_slow":                   "guide#codes guide#cookies",
		"cook":                       "guide#cookies",
		"sticky banana":              "",
		"?!":                         "",
	} {
		var got []string
		for _, r := range index.Search(query) {
			got = append(got, strings.TrimPrefix(r.Command, "pharos docs "))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q finds %q, want %q", query, got, want)
		}
	}
	for query, want := range map[string]string{"stiky sesions": "sticky sessions", "cookie banana": "cookie", "banana": ""} {
		if got := strings.Join(index.Suggest(query), ", "); got != want {
			t.Errorf("for %q, it suggests %q, want %q", query, got, want)
		}
	}
}

func TestAnExcerptHasTheMatch(t *testing.T) {
	filler := strings.Repeat("word ", 50)
	got := excerpt(filler+"needle "+filler, termsOf("needles"), false)
	if !strings.Contains(got, "needle") || !strings.HasPrefix(got, "... ") || !strings.HasSuffix(got, " ...") {
		t.Error(got)
	}
}

func TestLinks(t *testing.T) {
	for _, tt := range []struct{ topic, destination, want string }{
		{"arp", "#limits", "pharos docs arp#limits"},
		{"arp", "routers.md#frr", "pharos docs routers#frr"},
		{"arp", "../../../cluster/config/CONFIGURATION.md#pools", "pharos docs reference#pools"},
		{"reference", "../../cmd/pharos/docs/configuration.md", "pharos docs configuration"},
		{"arp", "../../../lab/bench/FIGURES.md#failover", "in the source: lab/bench/FIGURES.md"},
		{"arp", "https://example.com/arp.md", "https://example.com/arp.md"},
	} {
		if got := (Page{Topic: tt.topic}).Link(tt.destination); got != tt.want {
			t.Errorf("%s on %s is %q, want %q", tt.destination, tt.topic, got, tt.want)
		}
	}
}

func TestEveryPageHasAGroupAndFitsInATerminal(t *testing.T) {
	const width = 80
	pages := Contents()
	if len(pages) < 20 {
		t.Fatalf("only %d pages", len(pages))
	}
	for _, listed := range pages {
		if listed.Group == "Other" {
			t.Errorf("add %q to a group in pages.go", listed.Topic)
		}
		page, _ := Open(listed.Topic)
		code := false
		for line := range strings.Lines(markdown.Render(page.Text, width, page.Link)) {
			line = strings.TrimSuffix(line, "\n")
			code = code != strings.HasPrefix(line, "```")
			if !code && len([]rune(line)) > width && strings.Contains(strings.TrimLeft(line, "- "), " ") {
				t.Errorf("%s: this line could be broken: %s", page.Topic, line)
			}
		}
	}
}

func TestAnExcerptPrefersProse(t *testing.T) {
	index := indexOf([]Page{{Topic: "a", Text: "# Retries\n```\nretry: 1\nbudget: 2\n```\nIt tries again.\n"}})
	for query, want := range map[string]string{"retry": "It tries again.", "budget": "budget: 2"} {
		if got := index.Search(query); len(got) != 1 || got[0].Excerpt != want {
			t.Errorf("%s finds %v, want the excerpt %q", query, got, want)
		}
	}
}
