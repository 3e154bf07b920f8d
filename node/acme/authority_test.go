//test:timed
package acme

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// answering is an http.RoundTripper without a network.
type answering func() (*http.Response, error)

func (a answering) RoundTrip(*http.Request) (*http.Response, error) { return a() }

// hear passes an answer with this status and Retry-After through the listener of a CA.
func hear(t *testing.T, a *authority, status int, retryAfter string) {
	t.Helper()
	sent := &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody}
	if retryAfter != "" {
		sent.Header.Set("Retry-After", retryAfter)
	}
	l := listener{answering(func() (*http.Response, error) { return sent, nil }), a}
	got, err := l.RoundTrip(httptest.NewRequest(http.MethodPost, "/order", nil))
	if err != nil || got != sent {
		t.Fatalf("the answer was not passed on: %v, %v", got, err)
	}
	_ = got.Body.Close()
}

// RFC 8555 6.6, with the forms of RFC 9110 10.2.3 and 5.6.7.
func TestRetryAfter(t *testing.T) {
	const limited, unavailable = http.StatusTooManyRequests, http.StatusServiceUnavailable
	now := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // where the clock of synctest starts
	var unsaid time.Time
	for _, tt := range []struct {
		name   string
		status int
		header string
		want   time.Time
	}{
		{"seconds", limited, "120", now.Add(2 * time.Minute)},
		{"seconds of a CA that is down", unavailable, "3600", now.Add(time.Hour)},
		{"a date", limited, "Sun, 02 Jan 2000 10:00:00 GMT", now.Add(34 * time.Hour)},
		{"a date of RFC 850", limited, "Sunday, 02-Jan-00 10:00:00 GMT", now.Add(34 * time.Hour)},
		{"a date of asctime", unavailable, "Sun Jan  2 10:00:00 2000", now.Add(34 * time.Hour)},
		{"a date that has passed", limited, "Fri, 31 Dec 1999 23:00:00 GMT", now.Add(-time.Hour)},
		{"no header", limited, "", unsaid},
		{"no seconds", limited, "0", unsaid},
		{"negative seconds", limited, "-5", unsaid},
		{"a fraction", limited, "1.5", unsaid},
		{"a word", limited, "soon", unsaid},
		{"seconds that overflow the time", limited, "9223372036854775807", unsaid},
		{"seconds that overflow a number", limited, "99999999999999999999", unsaid},
		{"when to poll an order", http.StatusOK, "120", unsaid},
		{"another error", http.StatusInternalServerError, "120", unsaid},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var a authority
				hear(t, &a, tt.status, tt.header)
				if got := a.until(); !got.Equal(tt.want) {
					t.Errorf("%d with %q: no order until %v, want %v", tt.status, tt.header, got.UTC(), tt.want)
				}
			})
		})
	}
}

func TestRetryAfterOutlastsAnswersWithoutIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a authority
		hear(t, &a, http.StatusTooManyRequests, "120")
		hear(t, &a, http.StatusOK, "")
		hear(t, &a, http.StatusServiceUnavailable, "")
		broken := errors.New("no connection")
		l := listener{answering(func() (*http.Response, error) { return nil, broken }), &a}
		if _, err := l.RoundTrip(httptest.NewRequest(http.MethodPost, "/order", nil)); !errors.Is(err, broken) {
			t.Errorf("got %v, want %v", err, broken)
		}
		if got := time.Until(a.until()); got != 2*time.Minute {
			t.Errorf("no order for %v, want 2m", got)
		}
	})
}
