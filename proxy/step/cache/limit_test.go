package cache

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLimitsOfTheLifetime(t *testing.T) {
	const hour = "Cache-Control: max-age=3600"
	for _, tt := range []struct {
		name   string
		fields []string
		lasts  time.Duration
	}{
		{"the server allows more", []string{hour}, time.Minute},
		{"the server allows less", []string{"Cache-Control: max-age=5"}, 5 * time.Second},
		{"the limit counts from when it came", []string{hour, "Age: 600"}, time.Minute},
		{"the server allows a stale one", []string{"Cache-Control: max-age=3600, stale-if-error=3600"}, time.Minute},
		{"a tag", []string{`ETag: "a"`}, 30 * time.Second},
		{"a date", []string{"Last-Modified: Fri, 31 Dec 1999 00:00:00 GMT"}, 30 * time.Second},
		{"no validator", nil, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStep()
				s.MaxTTL, s.DefaultTTL, s.NeedsValidator = time.Minute, 30*time.Second, true
				respond(t, s.Request(asks(t, "GET /")), append([]string{"200 OK"}, tt.fields...)...)
				if tt.lasts > 0 {
					time.Sleep(tt.lasts - 1)
					if got := ask(t, s, "GET /"); got != "body" {
						t.Errorf("just before its end, the cache answers %q", got)
					}
					time.Sleep(time.Nanosecond)
				}
				r := s.Request(asks(t, "GET /"))
				if got := answer(t, r) + respond(t, r, "500 Broken"); got != "" {
					t.Errorf("at its end, the cache answers %q", got)
				}
			})
		})
	}
}
