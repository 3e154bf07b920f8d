package config_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

func TestParseFillsInEveryField(t *testing.T) {
	got, err := config.Parse("cluster.yaml", []byte(configtest.ExampleDocument))
	if err != nil {
		t.Fatal(err)
	}
	configtest.SameValues(t, "the parsed configuration", configtest.Example(), got)
	if errs := got.Validate(); len(errs) > 0 {
		t.Fatalf("Validate refuses what Parse accepted:\n%v", errs)
	}
}

func TestMarshalGivesADocumentOfTheSameConfig(t *testing.T) {
	doc, err := configtest.Example().Marshal()
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("\n%s", doc)
	got, err := config.Parse("again", doc)
	if err != nil {
		t.Fatal(err)
	}
	configtest.SameValues(t, "the configuration after Marshal and Parse", configtest.Example(), got)
}

func TestEmptyDocumentsAreTheEmptyConfig(t *testing.T) {
	for name, doc := range map[string]string{
		"nothing": "", "white space": " \n\n", "comments": "# nothing here\n", "document start": "---\n", "null": "null\n",
		"empty mapping": "{}\n", "lists without values": "vips:\npools: []\n", "byte order mark": "\uFEFF",
	} {
		t.Run(name, func(t *testing.T) {
			got, err := config.Parse("empty.yaml", []byte(doc))
			if err != nil {
				t.Fatal(err)
			}
			configtest.SameValues(t, "the configuration", config.Config{}, got)
		})
	}
}

func TestOneDocumentOfAFileHasTheContent(t *testing.T) {
	for name, test := range map[string]struct {
		doc  string
		line int // of the second document, if there is one
	}{
		"begun":                    {"---\n" + configtest.ExampleDocument, 0},
		"begun twice":              {"---\n---\n" + configtest.ExampleDocument, 0},
		"begun after a comment":    {"# ours\n---\n# again\n---\n" + configtest.ExampleDocument, 0},
		"ended":                    {configtest.ExampleDocument + "...\n", 0},
		"ended, with empty ones":   {configtest.ExampleDocument + "---\n# nothing\n---\n...\n", 0},
		"two":                      {"vips: []\n---\n" + configtest.ExampleDocument, 4},
		"two, an empty one before": {"---\n---\nvips: []\n---\n" + configtest.ExampleDocument, 6},
		"two, an empty one within": {"vips: []\n---\n---\n" + configtest.ExampleDocument, 5},
		"after the end":            {"vips: []\n...\n" + configtest.ExampleDocument, 4},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := config.Parse("x", []byte(test.doc))
			if test.line == 0 {
				if err != nil {
					t.Fatal(err)
				}
				configtest.SameValues(t, "the configuration", configtest.Example(), got)
				return
			}
			var errs diag.FieldErrors
			if !errors.As(err, &errs) || len(errs) != 1 || errs[0].Line != test.line || !strings.Contains(errs[0].Message, "a second document") {
				t.Errorf("got %v, want the second document in line %d", err, test.line)
			}
		})
	}
}

func TestParseReadsTheLineEndsOfOtherSystems(t *testing.T) {
	got, err := config.Parse("cluster.yaml", []byte("\uFEFF"+strings.ReplaceAll(configtest.ExampleDocument, "\n", "\r\n")))
	if err != nil {
		t.Fatal(err)
	}
	configtest.SameValues(t, "the configuration", configtest.Example(), got)
}

func TestParseBoundsTheDocumentAndTheAnswer(t *testing.T) {
	for _, test := range []struct {
		name, doc, want string
		errs            int
	}{
		{"size", strings.Repeat("#", yamldoc.MaxDocument+1), "the document has 16777217 bytes", 1},
		{"unknown keys", "pools:\n" + strings.Repeat("  - {name: a, b: c}\n", diag.MaxErrors), "unknown key", diag.MaxErrors},
		{"names", "pools:\n" + strings.Repeat("  - {name: a}\n", 2*diag.MaxErrors), "is already the name of", diag.MaxErrors},
		{"anchors", strings.Repeat("- &a\n", 2*diag.MaxErrors), "the anchor &a has no value", diag.MaxErrors},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := config.Parse("x", []byte(test.doc))
			var errs diag.FieldErrors
			if !errors.As(err, &errs) || len(errs) > test.errs || len(errs) == 0 || !strings.Contains(errs.Error(), test.want) {
				t.Errorf("got %d errors, the first: %v", len(errs), errs[:min(len(errs), 1)])
			}
		})
	}
}

func TestValidateGivesPathsWithoutPositions(t *testing.T) {
	c := configtest.Example()
	c.Pools[0].Servers[0].Weight = nil
	c.Pools[0].Servers[1].Weight = new(300)
	c.Neighbors[0].Address = netip.Addr{}
	c.Listeners[0].Port = 0
	const want = `neighbors[0].address: is required, unless interface (BGP unnumbered) or gateway is set
pools[0].servers[0].weight: is required
pools[0].servers[1].weight: is 300, must be 0 to 256
listeners[0].port: is 0, must be 1 to 65535`
	if d := cmp.Diff(want, c.Validate().Error()); d != "" {
		t.Errorf("unexpected errors (-want +got):\n%s", d)
	}
}

func TestMarshalRefusesAnInvalidConfig(t *testing.T) {
	c := configtest.Example()
	c.Listeners[0].Pool = "gone"
	if doc, err := c.Marshal(); err == nil || !strings.Contains(err.Error(), `listeners[0].pool: there is no pool "gone"`) {
		t.Fatalf("got %v and the document\n%s", err, doc)
	}
}

func TestWithDefaults(t *testing.T) {
	c := config.Config{
		VIPs:      []config.VIP{{Name: "web"}},
		Neighbors: []config.Neighbor{{Name: "tor"}},
		Pools: []config.Pool{
			{Name: "p", HealthCheck: &config.HealthCheck{HTTP: "/", Interval: time.Minute}, Servers: []config.Server{{Name: "s"}, {Name: "z", Weight: new(0)}}},
			{Name: "q"},
		},
	}
	before := c.Clone()
	want := config.Config{
		VIPs:      []config.VIP{{Name: "web", Mode: config.ModeBGP}},
		Neighbors: []config.Neighbor{{Name: "tor", Port: 179, HoldTime: 3 * time.Second, ConnectRetry: time.Second}},
		Pools: []config.Pool{
			{
				Name: "p", Balance: config.BalanceRoundRobin,
				HealthCheck: &config.HealthCheck{HTTP: "/", ExpectStatus: []int{200}, Interval: time.Minute, Timeout: 10 * time.Second, Fall: 3, Rise: 5},
				Servers:     []config.Server{{Name: "s", Weight: new(1)}, {Name: "z", Weight: new(0)}},
			},
			{Name: "q", Balance: config.BalanceRoundRobin},
		},
	}
	configtest.SameValues(t, "the configuration with defaults", want, c.WithDefaults())
	configtest.SameValues(t, "the configuration before", before, c)
}
