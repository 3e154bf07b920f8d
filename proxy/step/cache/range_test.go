package cache

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/proxy/step"
)

// RFC 9110 sections 13.1.5 and 14. The clock starts at midnight.
func TestRangesOfAStoredResponse(t *testing.T) {
	const (
		earlier, midnight = "Fri, 31 Dec 1999 00:00:00 GMT", "Sat, 01 Jan 2000 00:00:00 GMT"
		all, middle, none = "200  body", "206 bytes 1-2/4 od", "416 bytes */4 "
	)
	for _, tt := range []struct{ stored, request, want string }{
		{"", "Range: bytes=1-2", middle},
		{"", "Range: Bytes=1-2,", middle},
		{"", "Range: bytes=1-", "206 bytes 1-3/4 ody"},
		{"", "Range: bytes=3-99999999999999999999", "206 bytes 3-3/4 y"},
		{"", "Range: bytes=-1", "206 bytes 3-3/4 y"},
		{"", "Range: bytes=-9", "206 bytes 0-3/4 body"},
		{"", "Range: bytes=4-", none},
		{"", "Range: bytes=99999999999999999999-", none},
		{"", "Range: bytes=-0", none},
		{"", "Range: bytes=2-1", all},
		{"", "Range: bytes=-", all},
		{"", "Range: bytes=+1-2", all},
		{"", "Range: bytes=0-0,2-3", all},
		{"", "Range: lines=1-2", all},
		{"", "Range: bytes=1-2|Range: bytes=0-0", all},
		{"Accept-Ranges: none", "Range: bytes=1-2", all},
		{"Content-Type: Text/HTML; charset=utf-8", "Range: bytes=1-2", all},
		{`ETag: "a"`, `If-Range: "a"`, all},
		{`ETag: "a"`, `Range: bytes=1-2|If-Range: "a"`, middle},
		{`ETag: "a"`, `Range: bytes=9-|If-Range: "b"`, all},
		{`ETag: "a"`, `Range: bytes=1-2|If-Range: W/"a"`, all}, // The client has a compressed response.
		{`ETag: W/"a"`, `Range: bytes=1-2|If-Range: W/"a"`, all},
		{`ETag: "a"`, `Range: bytes=1-2|If-None-Match: "a"`, "304  304"},
		{"Last-Modified: " + earlier, "Range: bytes=1-2|If-Range: " + earlier, middle},
		{"Last-Modified: " + earlier, "Range: bytes=1-2|If-Range: " + midnight, all},
		{"Last-Modified: " + midnight, "Range: bytes=1-2|If-Range: " + midnight, all}, // It may have changed twice in that second.
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newStep()
			s.Changed = []string{"text/html"}
			respond(t, s.Request(asks(t, "GET /")), append(message("200 OK", tt.stored), "Cache-Control: max-age=60")...)
			r := s.Request(asks(t, message("GET /", tt.request)...))
			if r.Content == nil {
				t.Fatalf("%+v: the request goes to a server", tt)
			}
			if got := fmt.Sprintf("%d %s %s", r.Content.Status, valueOf(r.Content.Fields, "content-range"), answer(t, r)); got != tt.want {
				t.Errorf("%+v: the client gets %q", tt, got)
			}
		})
	}
}

func TestOnlyAGetOfAPageHasARange(t *testing.T) {
	for request, status := range map[string]int{"HEAD /": 200, "GET /": 404} {
		s := newStep()
		respond(t, s.Request(asks(t, "GET /")), fmt.Sprint(status, " Reason"), "Cache-Control: max-age=60")
		if c := s.Request(asks(t, request, "Range: bytes=1-2")).Content; c == nil || c.Status != status || c.Length != 4 {
			t.Errorf("%s gets %+v, want all of status %d", request, c, status)
		}
	}
}

func TestARangeOfARevalidatedResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStep()
		respond(t, s.Request(asks(t, "GET /")), "200 OK", "Cache-Control: max-age=60", `ETag: "a"`)
		time.Sleep(time.Minute)
		if got := respond(t, s.Request(asks(t, "GET /", "Range: bytes=1-2")), "304 Not Modified"); got != "od" {
			t.Errorf("the client gets %q", got)
		}
	})
}

func TestRequestsForRangesFillTheCache(t *testing.T) {
	for response, want := range map[string]string{
		"200 OK":                                 "at once",
		"206 Partial|Content-Range: bytes 0-3/9": "in the background",
		"206 Partial|Content-Range: bytes 0-3/999999":                   "",
		"206 Partial|Content-Range: bytes 0-3/*":                        "",
		"206 Partial|Content-Range: bytes 0-3/9|Cache-Control: private": "",
		"416 No|Content-Range: bytes */9":                               "",
		"400 Bad Range":                                                 "",
	} {
		s := newStep()
		ranged := asks(t, "GET /", "Range: bytes=0-3")
		first := s.Request(ranged)
		if first.Detached != nil || first.RequestEdits.Drops([]byte("Range")) {
			t.Fatal("the first request does not reach the server as it is")
		}
		if s.Request(ranged).Wait != nil {
			t.Error("a request waits for the range of another")
		}
		respond(t, first, strings.Split(response+"|Cache-Control: max-age=60", "|")...)
		got, second := "", s.Request(ranged)
		if second.Content != nil {
			got = "at once"
		} else if fill := second.Detached; fill != nil && fill.RequestEdits.Drops([]byte("Range")) {
			respond(t, *fill, "200 OK", "Cache-Control: max-age=60")
			if ask(t, s, "GET /", "Range: bytes=1-2") == "od" {
				got = "in the background"
			}
		}
		if got != want {
			t.Errorf("after %s, the body is stored %q, want %q", response, got, want)
		}
	}
}

func TestAnyPartOfALongBody(t *testing.T) {
	text := make([]byte, 3*chunk)
	for i := range text {
		text[i] = byte(i % 251)
	}
	var b body
	b.write(text)
	rapid.Check(t, func(rt *rapid.T) {
		from := rapid.Int64Range(0, b.length-1).Draw(rt, "from")
		length := rapid.Int64Range(1, b.length-from).Draw(rt, "length")
		var c step.Content
		b.fill(&c, step.Span{From: from, Length: length})
		got := string(c.Body)
		if n := int64(len(got)); n < c.Length {
			rest, err := io.ReadAll(io.NewSectionReader(c.File, n, c.Length-n))
			if got += string(rest); err != nil {
				rt.Fatal(err)
			}
		}
		if got != string(text[from:from+length]) {
			rt.Fatalf("the part has %d other bytes", len(got))
		}
	})
}
