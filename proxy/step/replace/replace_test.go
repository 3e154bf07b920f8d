package replace

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// change sends a text through the step in pieces, and returns what comes out. It also reports the most
// that was held back.
func change(s *Step, pieces ...string) (out string, held int) {
	b := &body{step: s}
	for i, piece := range pieces {
		got, _ := b.Next(nil, []byte(piece), i == len(pieces)-1)
		out, held = out+string(got), max(held, len(b.held))
	}
	return out, held
}

func TestTextsAreReplaced(t *testing.T) {
	for _, tt := range []struct {
		name   string
		texts  []config.Replacement
		pieces []string
		want   string
	}{
		{"in one piece", []config.Replacement{{From: "old", To: "new"}}, []string{"old and old."}, "new and new."},
		{"across pieces", []config.Replacement{{From: "old", To: "new"}}, []string{"an o", "l", "d one, o", "lder ol"}, "an new one, newer ol"},
		{"the first in the list", []config.Replacement{{From: "ab", To: "1"}, {From: "abc", To: "2"}}, []string{"abcab"}, "1c1"},
		{"the first in the list, across pieces", []config.Replacement{{From: "abc", To: "2"}, {From: "ab", To: "1"}}, []string{"ab", "cab", ""}, "21"},
		{"what begins first", []config.Replacement{{From: "bc", To: "1"}, {From: "abcd", To: "2"}}, []string{"abc", "d abc", "e"}, "2 a1e"},
		{"what was put in stays", []config.Replacement{{From: "a", To: "b"}, {From: "b", To: "a"}}, []string{"ab"}, "ba"},
		{"by nothing", []config.Replacement{{From: "a", To: ""}}, []string{"banana"}, "bnn"},
		{"once", []config.Replacement{{From: "</head>", To: "<script></head>", Once: true}}, []string{"</he", "ad></head>"}, "<script></head></head>"},
		{"in any case", []config.Replacement{{From: "</Head>", To: "x", IgnoreCase: true}}, []string{"</HE", "aD>ä</HEAD"}, "xä</HEAD"},
		{"nothing", []config.Replacement{{From: "a", To: "b"}}, []string{""}, ""},
	} {
		if got, _ := change(New(config.BodyEdit{Replace: tt.texts}), tt.pieces...); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// However a body is cut into pieces, the result is that of [strings.Replacer] for the whole of it.
func TestPiecesDoNotMatter(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		letters := rapid.StringMatching(`[abc]{1,5}`)
		var texts []config.Replacement
		var pairs []string
		longest := 0
		for range rapid.IntRange(1, 4).Draw(rt, "texts") {
			one := config.Replacement{From: letters.Draw(rt, "from"), To: letters.Draw(rt, "to")}
			texts, pairs, longest = append(texts, one), append(pairs, one.From, one.To), max(longest, len(one.From))
		}
		pieces := rapid.SliceOfN(rapid.StringMatching(`[abc]{0,9}`), 1, 8).Draw(rt, "pieces")
		got, held := change(New(config.BodyEdit{Replace: texts}), pieces...)
		if want := strings.NewReplacer(pairs...).Replace(strings.Join(pieces, "")); got != want || held >= longest {
			rt.Fatalf("%q, want %q; %d bytes were held back", got, want, held)
		}
	})
}

func TestWhichResponsesAreChanged(t *testing.T) {
	s := New(config.BodyEdit{Types: []string{"text/*; charset=utf-8", "application/json"}, Replace: []config.Replacement{{From: "a"}}})
	for _, tt := range []struct {
		head string
		want bool
	}{
		{"200 OK\r\nContent-Type: Text/HTML; charset=utf-8", true},
		{"404 Not Found\r\ncontent-type: application/json", true},
		{"200 OK\r\nContent-Type: image/png", false},
		{"200 OK", false},
		{"206 Partial Content\r\nContent-Type: text/html", false},
		{"304 Not Modified\r\nContent-Type: text/html", false},
		{"200 OK\r\nContent-Type: text/html\r\nContent-Encoding: gzip", false},
		{"200 OK\r\nContent-Encoding: identity\r\nContent-Type: text/html", true},
	} {
		head, limits := &http1.Response{}, http1.ResponseLimits()
		if n, err := head.Parse([]byte("HTTP/1.1 "+tt.head+"\r\nContent-Length: 4\r\n\r\n"), &limits, false); err != nil || n == 0 {
			t.Fatalf("%q: %v", tt.head, err)
		}
		if got := s.Response(head).Body != nil; got != tt.want {
			t.Errorf("%q: changed %v, want %v", tt.head, got, tt.want)
		}
	}
}

func BenchmarkNext(b *testing.B) {
	page := []byte(strings.Repeat("<p>This is a <a href=\"http://old.example/page\">page</a> of text.</p>\n", 230)) // 16 KB
	for name, texts := range map[string][]config.Replacement{
		"one":      {{From: "http://old.example", To: "https://new.example"}},
		"any case": {{From: "http://old.example", To: "https://new.example", IgnoreCase: true}},
		"none":     {{From: "</head>", To: "", Once: true}},
	} {
		b.Run(name, func(b *testing.B) {
			one, out := &body{step: New(config.BodyEdit{Replace: texts})}, []byte(nil)
			b.SetBytes(int64(len(page)))
			b.ReportAllocs()
			for b.Loop() {
				out, _ = one.Next(out[:0], page, false)
			}
		})
	}
}

func TestOnlyASCIILettersAreLowered(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		text := rapid.SliceOfN(rapid.ByteRange(0, 255), 0, 40).Draw(rt, "text")
		for c := range 256 {
			text = append(text, byte(c))
		}
		for i, got := range lower(nil, text) {
			want := text[i]
			if 'A' <= want && want <= 'Z' {
				want += 'a' - 'A'
			}
			if got != want {
				rt.Fatalf("%#x became %#x", text[i], got)
			}
		}
	})
}

func TestOnlyLittleWorkStaysOnTheEventLoop(t *testing.T) {
	link := config.Replacement{From: "http:", To: "https:"}
	for _, tt := range []struct {
		name    string
		texts   []config.Replacement
		framing string
		slow    bool
	}{
		{"a short body", []config.Replacement{link}, "Content-Length: 16000", false},
		{"a long body", []config.Replacement{link}, "Content-Length: 100000", true},
		{"an unknown length", []config.Replacement{link}, "Transfer-Encoding: chunked", true},
		{"many texts", slices.Repeat([]config.Replacement{link}, 50), "Content-Length: 16000", true},
		{"a body that may grow", []config.Replacement{{From: "a", To: strings.Repeat("b", 1000)}}, "Content-Length: 16000", true},
	} {
		head, limits := &http1.Response{}, http1.ResponseLimits()
		if _, err := head.Parse([]byte("HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n"+tt.framing+"\r\n\r\n"), &limits, false); err != nil {
			t.Fatal(err)
		}
		if got := New(config.BodyEdit{Types: []string{"text/html"}, Replace: tt.texts}).Response(head); got.Body == nil || got.Slow != tt.slow {
			t.Errorf("%s: %+v", tt.name, got)
		}
	}
}
