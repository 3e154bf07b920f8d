package unit

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

var (
	durations = map[string]time.Duration{
		"0": 0, "50ms": 50 * time.Millisecond, "30s1m": 90 * time.Second, ".5h": 30 * time.Minute,
		"1d": day, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "2w": 14 * day, "1w2d3h4m": 9*day + 184*time.Minute,
		"0d": 0, "010d": 10 * day, "-1d1h": -25 * time.Hour, "65535d": 65535 * day, "106751d23h47m16.854775807s": math.MaxInt64,
	}
	badDurations = map[error][]string{
		ErrDuration: {"", "-", "5", "d", "1D", "1 d", "1d 2h", "1d5", "1d1d", "1d-1h", "1e3d", "5min", "1M", "soon", "1d\n"},
		ErrCalendar: {"1y", "3mo", "2 months"},
		ErrTooLong:  {"106752d", "9999999999999h", "106751d23h47m16.854775808s", "99999999999999999999w"},
	}
	sizes = map[string]int64{
		"0": 0, "4096": 4096, "512B": 512, "0MB": 0, "512k": 512 << 10, "512K": 512 << 10, "10m": 10 << 20, "1.5G": 3 << 29, "1T": 1 << 40,
		"10MB": 10e6, "10mb": 10e6, "10 MB": 10e6, "1.1kB": 1100, "1KB": 1000, "10MiB": 10 << 20, "10Mi": 10 << 20, "10mib": 10 << 20,
		"010k": 10 << 10, "1.1k": 1127, "0.0000001k": 1, "9223372036854775807": math.MaxInt64,
	}
	badSizes = map[error][]string{
		ErrSize:     {"", "MB", "-1k", "1.5", "1.5B", "1,5G", "1e3k", "0x1B", "1P", "1iB", "1MBB", "1M2k", "1MB/s", "unlimited", "1k\n"},
		ErrBits:     {"10Mb", "10Mbit", "10 mbps", "1Gbit/s", "1Kib"},
		ErrTooLarge: {"9223372036854775808", "8388608T", strings.Repeat("9", 30) + "GB"},
	}
)

func parseBytes(text string) (int64, error) { return ParseSize(text, Byte) }

func table[T comparable](t *testing.T, parse func(string) (T, error), good map[string]T, bad map[error][]string) {
	t.Helper()
	for text, want := range good {
		if got, err := parse(text); got != want || err != nil {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	}
	for want, texts := range bad {
		for _, text := range texts {
			if got, err := parse(text); !errors.Is(err, want) {
				t.Errorf("%q: got %v, %v; want the error %q", text, got, err, want)
			}
		}
	}
}

func TestDurations(t *testing.T) { table(t, ParseDuration, durations, badDurations) }

func TestSizes(t *testing.T) { table(t, parseBytes, sizes, badSizes) }

func TestSizesInMegabytes(t *testing.T) {
	parse := func(text string) (int64, error) { return ParseSize(text, MB) }
	table(t, parse, map[string]int64{"100": 100, "100MB": 100, "4GB": 4000, "100MiB": 105, "1B": 1}, nil)
}

func TestRandomValuesSurviveEverySpelling(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		d, n := time.Duration(random.Int64()>>random.IntN(63)), random.Int64()>>random.IntN(63)
		table(t, ParseDuration, map[string]time.Duration{
			d.String(): d, fmt.Sprintf("%dd%v", d/day, d%day): d, fmt.Sprintf("-%dw%dd%v", d/(7*day), d/day%7, d%day): -d,
		}, nil)
		table(t, parseBytes, map[string]int64{
			fmt.Sprint(n): n, fmt.Sprintf("%d.%06dMB", n/MB, n%MB): n, fmt.Sprint(n>>20, "MiB"): n &^ (MiB - 1), fmt.Sprint(n>>10, "k"): n &^ 1023,
		}, nil)
	}
}

func FuzzParse(f *testing.F) {
	for text := range durations {
		f.Add(text)
	}
	for text := range sizes {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := ParseDuration(text)
		if before, refused := time.ParseDuration(text); refused == nil && (err != nil || d != before) {
			t.Errorf("%q was %v, and is now %v, %v", text, before, d, err)
		}
		if d < 0 && text[0] != '-' {
			t.Errorf("%q overflows to %v", text, d)
		}
		if n, err := parseBytes(text); err == nil && (n < 0 || (n == 0) == strings.ContainsAny(text, "123456789")) {
			t.Errorf("%q is %d bytes", text, n)
		}
	})
}
