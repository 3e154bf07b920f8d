package incremental

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/large"
)

// Whatever is changed in a document, a Parser that has read earlier versions gives the same
// configuration and the same errors as Parse, which reads it all.
func TestAParserReadsChangesAsParseReadsTheWhole(t *testing.T) {
	quick, refused := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		var p Parser
		c := configtest.Generator().Draw(rt, "config")
		other := configtest.Generator().Draw(rt, "another configuration")
		doc := string(c.Excerpt())
		foreign := strings.SplitAfter(write(t, other), "\n")
		sameReading(rt, t, &p, doc)
		for range 8 {
			was := p.last
			next := doc
			switch rapid.IntRange(0, 6).Draw(rt, "kind") {
			case 0:
				c = configtest.Exchanged(rt, c, other)
				next = string(c.Excerpt())
			case 1:
				lines := strings.SplitAfter(doc, "\n")
				next = strings.Join(edited(rt, lines, foreign), "")
			case 2:
				next = strings.Replace(doc, rapid.SampledFrom([]string{"1", "0", "true", "{", `"`, "  - ", ":\n", "&", "port", "weight"}).Draw(rt, "old"),
					rapid.SampledFrom([]string{"2", "", "false", "}", "'", " # ", "x", "\n"}).Draw(rt, "new"), rapid.IntRange(1, 3).Draw(rt, "times"))
			case 3:
				next += "# the end\n"
			case 4:
				next = string(configtest.Reframed(rt, c, other).Excerpt())
			default:
				next = string(configtest.Rearranged(rt, c, other).Excerpt())
			}
			if sameReading(rt, t, &p, next) {
				doc = next
				if p.last != nil && was != nil && p.last != was && len(p.last.config.VIPs) > 0 && len(was.config.VIPs) > 0 &&
					config.Same(&p.last.config.VIPs[0], &was.config.VIPs[0]) {
					quick++
				}
			} else {
				refused++
			}
		}
	})
	if quick == 0 || refused == 0 {
		t.Errorf("%d changes shared objects with the last document, and %d were refused: the test must have both", quick, refused)
	}
}

func write(t *testing.T, c config.Config) string {
	t.Helper()
	doc, err := c.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return string(doc)
}

// sameReading reads a document by both ways, and reports whether it is valid.
func sameReading(rt *rapid.T, t *testing.T, p *Parser, doc string) bool {
	t.Helper()
	want, wantErr := config.Parse("f", []byte(doc))
	got, err := p.Parse(nil, "f", []byte(doc))
	if fmt.Sprint(err) != fmt.Sprint(wantErr) {
		rt.Fatalf("the error is\n%v\nand should be\n%v\nof the document\n%s", err, wantErr, doc)
	}
	if changes := diff.Changes(want, got); len(changes) > 0 {
		rt.Fatalf("the configuration differs from the whole reading: %v\n%s", changes, doc)
	}
	if err == nil && !reflect.DeepEqual(got, want) {
		rt.Fatalf("the objects have another order or form than in the whole reading:\n%s", doc)
	}
	return err == nil
}

// edited returns lines with one of them changed.
func edited(rt *rapid.T, lines, foreign []string) []string {
	if len(lines) == 0 || len(foreign) == 0 {
		return lines
	}
	i := rapid.IntRange(0, len(lines)-1).Draw(rt, "line")
	lines = slices.Clone(lines)
	switch rapid.IntRange(0, 2).Draw(rt, "edit") {
	case 0:
		return slices.Delete(lines, i, i+1)
	case 1:
		return slices.Insert(lines, i, lines[rapid.IntRange(0, len(lines)-1).Draw(rt, "from")])
	default:
		lines[i] = rapid.SampledFrom(foreign).Draw(rt, "foreign line")
		return lines
	}
}

// A change of one listener can be wrong because of what has not changed: another listener, or the settings of
// the cluster.
func TestAParserFindsFaultsBetweenListeners(t *testing.T) {
	const doc = `vips:
  - {name: web, addresses: [198.51.100.1]}
listeners:
  - {name: a, vip: web, port: 80, protocol: tcp, pool: app, others: {http: b}}
  - {name: b, vip: web, port: 81, protocol: http, pool: app}
pools:
  - {name: app, servers: [{name: a, address: 10.0.0.1:80}]}
`
	for old, changed := range map[string]string{
		"port: 81": "port: 80", "protocol: http": "protocol: tcp", "port: 81, protocol: http": "port: 81, protocol: http, tracing: {sample: 1}",
		"others: {http: b}": "dataplane: auto, forward: {count_flows: true}",
	} {
		var p Parser
		if _, err := p.Parse(nil, "f", []byte(doc)); err != nil || p.last == nil {
			t.Fatalf("%v, kept %v", err, p.last)
		}
		next := []byte(strings.Replace(doc, old, changed, 1))
		_, want := config.Parse("f", next)
		if _, err := p.Parse(nil, "f", next); want == nil || fmt.Sprint(err) != want.Error() {
			t.Errorf("%s: %v, want %v", changed, err, want)
		}
	}
}

func TestAParserSharesWhatHasNotChanged(t *testing.T) {
	replace := func(pairs ...string) func(string) string { return strings.NewReplacer(pairs...).Replace }
	const spare = "  - {name: spare, servers: [{name: a, address: 10.0.0.1:80}]}\n"
	const check = "{http: /healthz, interval: 2s}"
	runs := 0
	forms := map[string]func(string) string{
		"plain":        replace(),
		"a marker":     replace("vips:", "---\nvips:"),
		"from Windows": replace("vips:", "\uFEFFvips:", "\n", "\r\n"),
		"comments":     replace("    servers:\n", "    # a &&\tb ...\n    servers: # Zürich\n"),
		"an anchor":    replace("vips:", "x-check: &check "+check+"\nvips:", check, "*check"),
		"quoted keys":  replace("pools:", `"pools":`, "name:", `"name":`),
		"JSON": func(doc string) string {
			return string(configtest.Must(configtest.Must(config.Parse("f", []byte(doc))).MarshalJSON()))
		},
		"a new stamp": func(doc string) string { runs++; return fmt.Sprintf("# run %d\n%s", runs, doc) },
	}
	changes := map[string]func(string) string{
		"a server":    replace("127.1.0.51:", "127.9.0.51:"),
		"a route":     replace("route9-1,", "other,"),
		"a new pool":  replace("pools:\n", "pools:\n"+strings.Replace(spare, "spare", "new", 1)),
		"a pool less": replace(spare, ""),
		"a new name":  replace("cert9", "renewed"),
		"a VIP":       replace("198.18.0.2]", "198.18.0.3]"),
		"a neighbor":  replace("127.2.0.1,", "127.2.0.9,"),
		"a setting":   replace("pools:\n", "history: {versions: 7}\npools:\n  # a comment\n"),
	}
	doc := string(large.Document(10)) + spare
	for form, save := range forms {
		for name, change := range changes {
			var p Parser
			first, errFirst := p.Parse(nil, "f", []byte(save(doc)))
			second, errSecond := p.Parse(nil, "f", []byte(save(change(doc))))
			want, err := config.Parse("f", []byte(change(doc)))
			if err := errors.Join(errFirst, errSecond, err); err != nil || diff.Equal(first, want) || !reflect.DeepEqual(second, want) {
				t.Fatalf("%s, %s: the change is misread: %v", form, name, err)
			}
			if !config.Same(&first.Listeners[0], &second.Listeners[0]) {
				t.Errorf("%s, %s: unchanged objects were read again", form, name)
			}
		}
	}
}

func TestAParserTakesOnlyEqualObjectsFromTheState(t *testing.T) {
	var p Parser
	doc := large.Document(10)
	want, err := p.Parse(nil, "f", doc)
	state, errState := config.Parse("f", large.WithWeight(doc, 10, 7))
	p.Share(state)
	got, errAgain := p.Parse(nil, "f", doc)
	if err := errors.Join(err, errState, errAgain); err != nil || !diff.Equal(got, want) || !config.Same(&got.Pools[4], &state.Pools[4]) {
		t.Errorf("the objects are not shared, or have changed: %v, %v", diff.Changes(want, got), err)
	}
}

// The text of an object with an alias can stay the same while its meaning changes.
func TestAParserFollowsAnchors(t *testing.T) {
	const doc = `x-quick: &quick
  connect: 1s
pools:
  - name: &pool a
    servers: &servers
      - {name: a, address: 10.0.0.1:80}
    timeouts: *quick
  - {name: b, servers: *servers, timeouts: *quick}
  - {name: c, servers: *servers, timeouts: *quick}
vips: [{name: v, addresses: [198.18.0.1]}]
listeners:
  - {name: l, vip: v, port: 80, protocol: http, pool: *pool}
`
	for _, change := range [][2]string{
		{"1s", "2s"},
		{":80", ":81"},
		{"&servers", ""},
		{"listeners:", "x-pool: &pool b\nlisteners:"},
		{"*quick}", "&quick {connect: 3s}}"},
		{"*quick}", "&other {connect: 3s}}"},
		{"pools:\n", "pools:\n  - {name: d, servers: *servers}\n"},
	} {
		var p Parser
		next := strings.Replace(doc, change[0], change[1], 1)
		for i, text := range []string{doc, next, strings.Replace(next, "3s", "4s", 1), strings.Replace(doc, "*quick}", "*other}", 1)} {
			want, wantErr := config.Parse("f", []byte(text))
			if got, err := p.Parse(nil, "f", []byte(text)); p.last == nil || fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
				t.Errorf("%q, version %d: got %v, want %v: %v", change, i, err, wantErr, diff.Changes(want, got))
			}
		}
	}
}

// Only the lines outside of the pools change here.
func TestAParserFollowsTheFrame(t *testing.T) {
	const pools = "pools:\n  - {name: a, timeouts: *quick}\n"
	const doc = "x-quick: &quick\n  connect: 1s\nvips:\n  - {name: v, addresses: [198.18.0.1]}\n" + pools +
		"listeners:\n  - {name: l, vip: v, port: 80, protocol: http, pool: a, tracing: {sample: 1}}\ntracing: {otlp: \"http://a:1\"}\n"
	for _, change := range [][2]string{
		{"1s", "2s"},
		{"1s\n", "1s\n  unknown: 1\n"},
		{pools, "x-slow: &quick {connect: 3s}\n" + pools},
		{"name: v,", "name: w,"},
		{"name: v,", "name: v, min_healthy: 2,"},
		{"\ntracing:", "\nx-tracing:"},
		{pools, pools + "pools:\n  - {name: b}\n"},
		{pools, "pools: [{name: a}]\n"},
		{pools, pools + "certificates: [{name: c}]\n"},
		{pools, pools + "history: {age: 0s}\n"},
		{pools, pools + "history:\n"},
		{pools, "x-text: \"a\n" + pools + "x-end: b\"\n"},
		{pools, pools + "pools: []\n"},
	} {
		var p Parser
		for _, text := range []string{doc, strings.Replace(doc, change[0], change[1], 1), doc} {
			want, wantErr := config.Parse("f", []byte(text))
			if got, err := p.Parse(nil, "f", []byte(text)); p.last == nil || fmt.Sprint(err) != fmt.Sprint(wantErr) || !reflect.DeepEqual(got, want) {
				t.Errorf("%q: got %v, want %v: %v", change, err, wantErr, diff.Changes(want, got))
			}
		}
	}
}

func TestAParserReadsLargeJSONAsParseDoes(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		doc := strings.ReplaceAll(string(configtest.Must(configtest.Generator().Draw(rt, "config").MarshalJSON())), ":null", ":[]")
		doc = strings.Replace(doc, `"port":`, `"port":`+rapid.SampledFrom([]string{"", "-", "1.", `1,"port":`}).Draw(rt, "slip"), 1)
		sameReading(rt, t, new(Parser), doc)
	})
}

// These documents decode to the same values as the valid one, so only what is written shows their errors.
func TestAParserRefusesUselessKeysWithDefaultValues(t *testing.T) {
	const doc = `vips: [{name: v, addresses: [198.18.0.1]}]
listeners: [{name: l, vip: v, port: 80, protocol: tcp, pool: a}]
pools: [{name: a}]
`
	for _, key := range []string{"forward: {}", "allow: []", "forwarded: false", "port: 80"} {
		var p Parser
		configtest.Must(p.Parse(nil, "f", []byte(doc)))
		next := []byte(strings.Replace(doc, "pool: a", "pool: a, "+key, 1))
		_, want := config.Parse("f", next)
		if _, err := p.Parse(nil, "f", next); want == nil || fmt.Sprint(err) != want.Error() {
			t.Errorf("%s: %v, want %v", key, err, want)
		}
	}
}

func TestAParserDecodesOnlyWhatHasChanged(t *testing.T) {
	doc := large.Document(20)
	versions := [][]byte{doc, large.WithWeight(doc, 20, 2)}
	var p Parser
	runs := 0
	reading := testing.AllocsPerRun(1, func() { config.ReadDocument("f", doc) })
	whole := testing.AllocsPerRun(1, func() { config.ReadDocument("f", doc).Decode() })
	change := testing.AllocsPerRun(2, func() { runs++; configtest.Must(p.Parse(nil, "f", versions[runs%2])) })
	if change >= whole {
		t.Errorf("a change takes %v allocations; reading takes %v, and decoding everything without any check %v", change, reading, whole)
	}
}
