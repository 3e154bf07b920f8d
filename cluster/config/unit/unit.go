// Package unit parses the durations and sizes that people write in documents, flags and API requests.
// Its errors complete a sentence such as `max_body is "10 Mbit", ...`.
package unit

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

// The errors of ParseDuration.
var (
	ErrDuration = errors.New("must be a duration such as 500ms, 30s, 1h30m or 7d (the units are ms, s, m, h, d and w)")
	ErrCalendar = errors.New("must be given in days or weeks, such as 30d or 52w: months and years have no fixed length")
	ErrTooLong  = errors.New("must be less than 292 years")
)

// The errors of ParseSize.
var (
	ErrSize     = errors.New("must be a size such as 4096, 512KiB, 10MB or 1.5GiB")
	ErrBits     = errors.New("must be in bytes, not bits: write a unit such as MB or MiB (8 Mbit are 1MB)")
	ErrTooLarge = errors.New("must be less than 8 EiB")
)

const number = `(\d{1,30}(?:\.\d{1,30})?)`

// The expressions are compiled on demand, since every command of the CLI loads this package.
var (
	durationForm = compiled(`^([-+]?)(?:` + number + `w)?(?:` + number + `d)?((?:` + number + `(?:ns|us|µs|ms|s|m|h))*)$`)
	calendarForm = compiled(`^` + number + ` ?(?:y|years?|mo|months?)$`)
	sizeForm     = compiled(`^` + number + ` ?(?i:([kmgt])(i?))?([bB]?)$`)
	bitsForm     = compiled(`^` + number + ` ?(?:[KMGT]i?b|(?i:[kmgt]?(?:bits?|bps)))(?:/s)?$`)
)

func compiled(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// ParseDuration reads what [time.ParseDuration] reads, optionally after weeks and days, as in 2w or 1d12h.
// A day is always 24 hours.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	m := durationForm().FindStringSubmatch(text)
	switch {
	case calendarForm().MatchString(text):
		return 0, ErrCalendar
	case m == nil || text == m[1]:
		return 0, ErrDuration
	}
	sign, weeks, days := m[1], m[2], m[3]
	rest, err := time.ParseDuration("0s" + m[4])
	const day = int64(24 * time.Hour)
	sum := big.NewInt(int64(rest))
	sum.Add(sum, times(weeks, 7*day)).Add(sum, times(days, day))
	if err != nil || !sum.IsInt64() { // The form is right, so err is an overflow.
		return 0, ErrTooLong
	}
	if sign == "-" {
		sum.Neg(sum)
	}
	return time.Duration(sum.Int64()), nil
}

// Units in which ParseSize can count.
const (
	Byte int64 = 1
	MB   int64 = 1_000_000
	MiB  int64 = 1 << 20
)

// ParseSize reads a size, and returns it as a multiple of per bytes, rounded up: 0 often means "unlimited", so no other
// size may become 0. A number without a unit is such a multiple already.
//
// kB, MB, GB and TB are powers of 1000, and KiB, MiB, GiB and TiB are powers of 1024. So are k, M, G and T, as in nginx
// and HAProxy. Case does not matter, except that Mb is refused: it may mean megabits.
func ParseSize(text string, per int64) (int64, error) {
	m := sizeForm().FindStringSubmatch(text)
	switch {
	case bitsForm().MatchString(text):
		return 0, ErrBits
	case m == nil || m[2] == "" && strings.Contains(text, "."):
		return 0, ErrSize
	}
	amount, prefix, binary, bytes := m[1], strings.ToLower(m[2]), m[3] != "", m[4] != ""
	base, factor := int64(1024), Byte
	if bytes && !binary {
		base = 1000
	}
	if prefix != "" {
		for range strings.Index("kmgt", prefix) + 1 {
			factor *= base
		}
	} else if !bytes {
		factor = per
	}
	size := divideUp(times(amount, factor), big.NewInt(per))
	if !size.IsInt64() {
		return 0, ErrTooLarge
	}
	return size.Int64(), nil
}

// times multiplies a decimal number, which may be empty, and rounds up. A float64 would make 1.1kB 1101 bytes.
func times(decimal string, factor int64) *big.Int {
	r, _ := new(big.Rat).SetString("0" + decimal)
	r.Mul(r, big.NewRat(factor, 1))
	return divideUp(r.Num(), r.Denom())
}

func divideUp(a, b *big.Int) *big.Int {
	q, remainder := new(big.Int).QuoRem(a, b, new(big.Int))
	return q.Add(q, big.NewInt(int64(remainder.Sign())))
}
