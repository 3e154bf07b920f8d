package schedule

import (
	"strings"
	"testing"
	"time"
)

func weekly(t *testing.T, text, zone string) Weekly {
	t.Helper()
	w, err := ParseWeekly(text, zone)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestWeeksWithAndWithoutAChangeOfClocks(t *testing.T) {
	for _, test := range []struct {
		name, text, zone, after string
		next                    []string
	}{
		{"a usual week", "Tue 03:00", "Europe/Berlin", "2026-12-22T01:59:59Z", []string{"2026-12-22T02:00:00Z", "2026-12-29T02:00:00Z"}},
		{"at the very time", "tuesday 3:00", "UTC", "2026-12-22T03:00:00Z", []string{"2026-12-29T03:00:00Z"}},
		{"the day is not over yet elsewhere", "Mon 22:00", "America/New_York", "2026-12-22T01:00:00Z", []string{"2026-12-22T03:00:00Z"}},
		{"02:30 does not exist on 29 March 2026", "Sun 02:30", "Europe/Berlin", "2026-03-22T12:00:00Z", []string{"2026-03-29T01:00:00Z", "2026-04-05T00:30:00Z"}},
		{"02:30 exists twice on 25 October 2026", "Sun 02:30", "Europe/Berlin", "2026-10-18T12:00:00Z", []string{"2026-10-25T00:30:00Z", "2026-11-01T01:30:00Z"}},
		{"01:30 exists twice on 1 November 2026", "Sun 01:30", "America/New_York", "2026-10-31T12:00:00Z", []string{"2026-11-01T05:30:00Z", "2026-11-08T06:30:00Z"}},
		{"midnight does not exist on 6 September 2026", "Sun 00:00", "America/Santiago", "2026-09-05T12:00:00Z", []string{"2026-09-06T04:00:00Z", "2026-09-13T03:00:00Z"}},
	} {
		at, err := time.Parse(time.RFC3339, test.after)
		if err != nil {
			t.Fatal(err)
		}
		w := weekly(t, test.text, test.zone)
		for _, want := range test.next {
			if at = w.Next(at); at.UTC().Format(time.RFC3339) != want {
				t.Errorf("%s: %s, want %s", test.name, at.UTC().Format(time.RFC3339), want)
			}
		}
	}
}

// In ten years of each time of a week, no week has none or two.
func TestEachWeekHasOne(t *testing.T) {
	for _, zone := range []string{"UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "America/Santiago", "Asia/Tehran"} {
		for _, text := range []string{"Sat 23:59", "Sun 00:00", "Sun 00:30", "Sun 01:45", "Sun 02:15", "Sun 03:00", "Thu 12:00"} {
			w := weekly(t, text, zone)
			at := w.Next(time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC))
			for at.Year() < 2030 {
				next := w.Next(at)
				if gap := next.Sub(at); gap < 7*24*time.Hour-2*time.Hour || gap > 7*24*time.Hour+2*time.Hour {
					t.Fatalf("%s in %s: %v after %v", text, zone, next, at)
				}
				at = next
			}
		}
	}
}

func TestTimesThatNobodyUnderstands(t *testing.T) {
	for _, test := range [][3]string{
		{"Tue", "UTC", `such as "Tue 03:00"`},
		{"Tue 25:00", "UTC", `such as "Tue 03:00"`},
		{"T 03:00", "UTC", `such as "Tue 03:00"`},
		{"03:00 Tue", "UTC", `such as "Tue 03:00"`},
		{"Tue 03:00", "Berlin", "tzdata"},
		{"Tue 03:00", "", "Europe/Berlin"},
	} {
		if _, err := ParseWeekly(test[0], test[1]); err == nil || !strings.Contains(err.Error(), test[2]) {
			t.Errorf("%q in %q: %v", test[0], test[1], err)
		}
	}
	if got := weekly(t, " tues  3:05 ", "UTC").String(); got != "Tue 03:05" {
		t.Errorf("it is written as %q", got)
	}
}
