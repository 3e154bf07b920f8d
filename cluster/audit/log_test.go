//test:external
package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func open(dir, node string) *Log { return Open(dir, node, Usual, slog.New(slog.DiscardHandler)) }

// all returns every record that a Log knows.
func all(l *Log) []Record { return l.Read(Query{Limit: 1 << 30}).Records }

func event(i int) Record {
	return Record{Time: noon.Add(time.Duration(i) * time.Second), By: "operator ann", Action: "apply", Object: fmt.Sprint("change ", i), Outcome: Done}
}

func objects(records []Record) (out []string) {
	for _, r := range records {
		out = append(out, r.Object)
	}
	return out
}

// onlyFile returns the path of the only segment of a node's journal.
func onlyFile(t *testing.T, dir, node string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, dirName, journalsName, node, "*"+segmentEnd))
	if err != nil || len(files) != 1 {
		t.Fatalf("the journal has the files %v (%v), not one", files, err)
	}
	return files[0]
}

func TestAJournalCutAtAnyByteIsReadableAndGoesOn(t *testing.T) {
	dir := t.TempDir()
	l := open(dir, "n1")
	for i := range 2 {
		l.Add(event(i))
	}
	l.write()
	whole, err := os.ReadFile(onlyFile(t, dir, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Base(onlyFile(t, dir, "n1"))
	for length := 0; length <= len(whole); length += 1 + length%7 {
		dir := t.TempDir()
		path := filepath.Join(dir, dirName, journalsName, "n1", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, whole[:length], 0o600); err != nil {
			t.Fatal(err)
		}
		l := open(dir, "n1")
		l.Add(event(9))
		l.write()
		want := []string{"change 0", "change 1"}[:bytes.Count(whole[:length], []byte("\n"))]
		want = append(want, "change 9")
		for _, l := range []*Log{l, open(dir, "n1")} {
			page := l.Read(Query{Limit: 10})
			if got := objects(page.Records); !slices.Equal(got, want) || len(page.Damage) > 0 {
				t.Fatalf("after %d of %d bytes there are the records %v with the damage %v, want %v", length, len(whole), got, page.Damage, want)
			}
		}
	}
}

// A crash can leave the file of a copy without its first record, which the copy must take over again.
func TestACopyWithoutItsFirstRecordGetsIt(t *testing.T) {
	l := open(t.TempDir(), "n1")
	l.Add(event(0))
	lines, err := l.Lines("n1", 0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	copied := open(dir, "n2")
	if err := copied.Extend("n1", lines); err != nil {
		t.Fatal(err)
	}
	copied.write()
	if err := os.Truncate(onlyFile(t, dir, "n1"), 0); err != nil {
		t.Fatal(err)
	}
	copied = open(dir, "n2")
	if err := copied.Extend("n1", lines); err != nil {
		t.Fatal(err)
	}
	if got := objects(all(copied)); !slices.Equal(got, []string{"change 0"}) {
		t.Errorf("the copy has the records %v", got)
	}
}

func TestADamagedRecordIsNamedAndTheOthersStay(t *testing.T) {
	dir := t.TempDir()
	l := open(dir, "n1")
	for i := range 3 {
		l.Add(event(i))
	}
	l.write()
	path := onlyFile(t, dir, "n1")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, bytes.Replace(data, []byte("change 1"), []byte("change 7"), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	page := open(dir, "n1").Read(Query{Limit: 10})
	if got := objects(page.Records); !slices.Equal(got, []string{"change 0", "change 2"}) {
		t.Errorf("the records are %v", got)
	}
	if !strings.Contains(page.Damage["n1"], filepath.Dir(path)) {
		t.Errorf("the damage is %v, and does not name the directory", page.Damage)
	}
}

func TestRecordsWaitForADiskThatFails(t *testing.T) {
	dir := t.TempDir()
	blocked := filepath.Join(dir, dirName, journalsName)
	if err := os.MkdirAll(filepath.Dir(blocked), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	l := open(dir, "n1")
	l.Add(event(1))
	if l.write() {
		t.Fatal("the record was written into a directory that is a file")
	}
	l.Settle() // returns at once
	if l.Trouble()["n1"] == "" || len(all(l)) != 1 {
		t.Errorf("the trouble is %v, and there are %d records", l.Trouble(), len(all(l)))
	}
	large := event(2)
	large.Comment = strings.Repeat("x", 3000)
	added := 0
	for ; added < 2000; added++ {
		l.Add(large)
	}
	kept := len(all(l))
	if kept >= added || l.journals["n1"].waiting > maxPending {
		t.Fatalf("%d records of %d are in memory, with %d bytes", kept, added, l.journals["n1"].waiting)
	}
	if err := os.Remove(blocked); err != nil {
		t.Fatal(err)
	}
	l.write()
	records := all(open(dir, "n1"))
	last := records[len(records)-1]
	if want := uint64(added + 1 - kept); len(l.Trouble()) > 0 || last.Action != "audit" || last.Count != want {
		t.Errorf("the trouble is %v, and the last record %+v, which should tell of %d lost ones", l.Trouble(), last, want)
	}
}

func TestNumbersRiseWhenTheClockIsSetBack(t *testing.T) {
	dir := t.TempDir()
	l := open(dir, "n1")
	l.Add(event(100))
	l.write()
	l = open(dir, "n1")
	l.Add(event(1))
	records := all(l)
	if got := objects(records); !slices.Equal(got, []string{"change 100", "change 1"}) || records[1].ID != records[0].ID+1 || !records[1].Time.Equal(noon.Add(time.Second)) {
		t.Errorf("the records are %+v", records)
	}
}

func TestOldRecordsGoAndTheLimitHolds(t *testing.T) {
	dir := t.TempDir()
	l := Open(dir, "n1", Limits{Size: 3 * segmentSize, Age: 24 * time.Hour}, slog.New(slog.DiscardHandler))
	for i := range 20000 {
		l.Add(event(i))
		if i%100 == 0 {
			l.write()
			l.maintain(noon.Add(time.Duration(i) * time.Second))
		}
	}
	l.write()
	l.maintain(noon.Add(20000 * time.Second))
	var size int64
	files, _ := os.ReadDir(filepath.Join(dir, dirName, journalsName, "n1"))
	for _, f := range files {
		info, err := f.Info()
		if err != nil {
			t.Fatal(err)
		}
		size += info.Size()
	}
	records := all(l)
	if size > 3*segmentSize || len(records) < 5000 || records[len(records)-1].Object != "change 19999" {
		t.Errorf("%d bytes hold %d records, the last one %+v", size, len(records), records[len(records)-1])
	}
	l.maintain(noon.Add(48 * time.Hour))
	if left := len(l.journals["n1"].segments); left != 1 {
		t.Errorf("a day later, there are still %d files", left)
	}
}

func TestAFloodOfRefusalsIsCountedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t.TempDir(), "n1")
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); l.Run(ctx) }()
		const flood = 50000
		for i := range flood {
			l.Add(Record{From: fmt.Sprintf("2001:db8:%x::%x", i%5000, i), Action: "connect", Outcome: Refused, Reason: "no certificate"})
		}
		l.Add(Record{By: "operator ann", From: "192.0.2.1", Action: "apply", Outcome: Refused, Reason: "no leader"})
		l.Add(Record{By: "operator ann", From: "192.0.2.1", Action: "apply", Outcome: Done})
		time.Sleep(2 * refusalWindow)
		cancel()
		<-done
		var told uint64
		records := all(l)
		for _, r := range records {
			if r.Action == "connect" {
				told += max(r.Count, 1)
			}
		}
		if told != flood || len(records) > (maxUnknown+1)*(soloUnknown+1)+2 {
			t.Errorf("%d records tell of %d of %d refusals", len(records), told, flood)
		}
		if ann := l.Read(Query{By: "ann", Limit: 10}).Records; len(ann) != 2 {
			t.Errorf("of ann there are the records %+v", ann)
		}
	})
}

func TestALoginIsTheFirstCallForHours(t *testing.T) {
	l := open(t.TempDir(), "n1")
	for _, test := range []struct {
		certificate, from string
		after             time.Duration
		want              bool
	}{
		{"a1", "192.0.2.1", 0, true},
		{"a1", "192.0.2.1", 3 * time.Hour, false},
		{"a1", "192.0.2.1", 6 * time.Hour, false},
		{"a1", "192.0.2.2", 6 * time.Hour, true},
		{"b2", "192.0.2.1", 6 * time.Hour, true},
		{"a1", "192.0.2.1", 11 * time.Hour, true},
	} {
		if got := l.Visit(test.certificate, test.from, noon.Add(test.after)); got != test.want {
			t.Errorf("the call of %s from %s after %v is a login: %v", test.certificate, test.from, test.after, got)
		}
	}
}

func TestEventsOfThisMachinesCommandsAreTakenInOnce(t *testing.T) {
	dir := t.TempDir()
	if err := Leave(dir, Record{Action: "create-operator", Object: "operator ann"}); err != nil {
		t.Fatal(err)
	}
	l := open(dir, "n1")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); l.Run(ctx) }()
	l.Collect()
	cancel()
	<-done
	l = open(dir, "n1")
	l.Collect()
	records := all(l)
	if len(records) != 1 || records[0].Object != "operator ann" || records[0].Role != "local" || records[0].By == "" || records[0].Node != "n1" {
		t.Errorf("the records are %+v", records)
	}
}

// TestQueries compares the answers with those of a simple model, for journals that some other
// node copies, in pages.
//
//test:norace
func TestQueries(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 11))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	dir := t.TempDir()
	reader := open(dir, "n3")
	var model []Record
	for _, node := range []string{"n1", "n2"} {
		l := open(t.TempDir(), node)
		for i := range 5000 { // more than a segment
			r := event(i)
			r.Time = r.Time.Add(time.Duration(random.IntN(900)) * time.Millisecond)
			r.By, r.Action, r.Outcome = pick("operator ann", "operator joann", "n1"), pick("apply", "drain", "login"), pick(Done, Uncertain)
			r.Comment = pick("", "because of ann's \"apply\" & <b>")
			l.Add(r)
		}
		for from := uint64(0); ; {
			lines, err := l.Lines(node, from, 100<<10)
			if err != nil {
				t.Fatal(err)
			}
			if len(lines) == 0 {
				break
			}
			for range 2 { // the second time changes nothing
				if err := reader.Extend(node, lines); err != nil {
					t.Fatal(err)
				}
			}
			from = reader.Known()[node]
			reader.write()
		}
		model = append(model, all(l)...)
	}
	slices.SortStableFunc(model, func(a, b Record) int { return a.Time.Compare(b.Time) })
	reader = open(dir, "n3")
	for range 40 {
		q := Query{Node: pick("", "", "n1", "n2"), By: pick("", "ann", "operator ann", "n1"), Outcome: pick("", Done), Limit: 100 + random.IntN(3000)}
		if random.IntN(2) == 0 {
			q.Since = noon.Add(time.Duration(random.IntN(6500)) * time.Second)
		}
		for range random.IntN(3) {
			q.Actions = append(q.Actions, pick("apply", "drain"))
		}
		var want []Record
		for _, r := range model {
			if (q.Node == "" || r.Node == q.Node) && (q.By == "" || r.By == q.By || r.By == "operator "+q.By) && (q.Outcome == "" || r.Outcome == q.Outcome) &&
				!r.Time.Before(q.Since) && (len(q.Actions) == 0 || slices.Contains(q.Actions, r.Action)) {
				want = append(want, r)
			}
		}
		var got []Record
		paged := q
		for {
			page := reader.Read(paged)
			got, paged.After = append(got, page.Records...), page.Next
			if !page.More {
				break
			}
		}
		same(t, q, got, want)
		q.Latest = true
		same(t, q, reader.Read(q).Records, want[max(0, len(want)-q.Limit):])
	}
}

func same(t *testing.T, q Query, got, want []Record) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("the query %+v has %d records, want %d", q, len(got), len(want))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("record %d of the query %+v is %+v, want %+v", i, q, got[i], want[i])
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add("operator ann", "apply", "<script>\x00\xff", "\"}\n")
	f.Fuzz(func(t *testing.T, by, action, object, reason string) {
		r := Record{ID: 7, Time: noon, Node: "n1", By: by, Action: action, Object: object, Reason: reason, Outcome: Refused, Comment: strings.Repeat(reason, 100)}
		line, err := encode(r)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Count(line, []byte("\n")) != 1 || !json.Valid(line) {
			t.Fatalf("%q is not one line of JSON", line)
		}
		if id, err := check(bytes.TrimSuffix(line, []byte("\n"))); err != nil || id != 7 {
			t.Fatalf("the line %q has the number %d, %v", line, id, err)
		}
	})
}
