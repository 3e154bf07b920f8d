package haproxy

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

var errTooLong = errors.New("too long, and HAProxy also rejects more than 24 days: correct the value")

// duration reads a time, in milliseconds if it has no unit. HAProxy ignores what follows the unit: 15min
// and 30sec are allowed.
func duration(s string) (time.Duration, error) {
	digits := strings.TrimRight(s, "abcdefghijklmnopqrstuvwxyz")
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%q is not a valid duration", s)
	}
	word := s[len(digits):]
	if !strings.HasPrefix(word, "us") && !strings.HasPrefix(word, "ms") {
		word = word[:min(len(word), 1)]
	}
	unit, known := map[string]time.Duration{
		"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "m": time.Minute, "h": time.Hour, "d": 24 * time.Hour,
	}[word[:min(len(word), 2)]]
	if !known {
		return 0, fmt.Errorf("%q is not a valid duration", s)
	}
	if n > int64(1000*24*time.Hour/unit) {
		return 0, fmt.Errorf("%q is %w", s, errTooLong)
	}
	return time.Duration(n) * unit, nil
}
