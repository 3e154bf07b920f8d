package audit

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestABusyOwnerFlushesOnlyItsOwnRecords(t *testing.T) {
	dir, limits := t.TempDir(), Limits{Size: 3 * segmentSize, Age: time.Hour}
	l := Open(dir, "n1", limits, slog.New(slog.DiscardHandler))
	const rounds = 8
	for range rounds {
		l.Add(Record{By: "ann", Action: "apply", Outcome: Done, Comment: `,"owner":"shop"`})
		l.Add(Record{By: "bob", Owner: "blog", Action: "apply", Outcome: Done})
		for range segmentSize / maxComment {
			l.Add(Record{By: "deploy", Owner: "shop", Action: "operate", Outcome: Done, Comment: strings.Repeat("x", maxComment)})
		}
		l.write()
		reading := l.journals["n1"].view()
		l.maintain(time.Now())
		for i := range reading.parts() {
			if _, err := reading.part(i); err != nil {
				t.Errorf("a query that is under way: %v", err)
			}
		}
	}
	for _, l := range []*Log{l, Open(dir, "n1", limits, slog.New(slog.DiscardHandler))} {
		for _, by := range []string{"ann", "bob"} {
			if page := l.Read(Query{By: by, Limit: 100}); len(page.Records) != rounds || len(page.Damage) > 0 {
				t.Errorf("%s has %d of %d records, with the damage %v", by, len(page.Records), rounds, page.Damage)
			}
		}
		if size := l.journals["n1"].size(); size > limits.Size || size < segmentSize {
			t.Errorf("the journal has %d bytes", size)
		}
	}
}
