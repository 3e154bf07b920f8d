package audit

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"
)

// formatOne is a journal as nodes have it on their disks. A line without the number of a format is of format 1. Do not
// change these lines to make a test pass: a new field or format gets lines of its own.
const formatOne = `{"id":1796126400000000,"time":"2026-12-01T12:00:00Z","node":"n1","action":"login","outcome":"done","sum":"996e377a"}
{"id":1796126401500000,"time":"2026-12-01T12:00:01.5Z","node":"n1","by":"operator ann","role":"admin","from":"192.0.2.7","action":"apply","object":"pool <app>","outcome":"uncertain","reason":"no \"leader\"","version_before":6,"version":7,"comment":"für b1","count":3,"first":"2026-12-01T11:00:00Z","sum":"62fb1f98"}
{"id":1796126402000000,"time":"2026-12-01T12:00:02Z","node":"n1","action":"drain","outcome":"refused","sum":"2676110e"}
{"id":1796126403000000,"time":"2026-12-01T12:00:03Z","node":"n1","action":"inject-fault","outcome":"done","drill":"ABC","target":"n2","until":"2026-12-01T12:01:00Z","sum":"e0a727b4"}
{"id":1796126404000000,"time":"2026-12-01T12:00:04Z","node":"n1","owner":"shop","action":"set","outcome":"done","sum":"5b8f5c43"}
`

var recordsOfFormatOne = []Record{
	{ID: 1796126400000000, Time: noon, Node: "n1", Action: "login", Outcome: Done},
	{
		ID: 1796126401500000, Time: noon.Add(1500 * time.Millisecond), Node: "n1", By: "operator ann", Role: "admin", From: "192.0.2.7",
		Action: "apply", Object: "pool <app>", Outcome: Uncertain, Reason: `no "leader"`, Before: 6, Version: 7, Comment: "für b1",
		Count: 3, Since: noon.Add(-time.Hour),
	},
	{ID: 1796126402000000, Time: noon.Add(2 * time.Second), Node: "n1", Action: "drain", Outcome: Refused},
	{ID: 1796126403000000, Time: noon.Add(3 * time.Second), Node: "n1", Action: "inject-fault", Outcome: Done, Drill: "ABC", Target: "n2", Until: noon.Add(time.Minute)},
	{ID: 1796126404000000, Time: noon.Add(4 * time.Second), Node: "n1", Action: "set", Outcome: Done, Owner: "shop"},
}

func TestAJournalOfFormat1IsRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit/journals/n1/1796126400000000.jsonl")
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(formatOne), 0o600); err != nil {
		t.Fatal(err)
	}
	page := open(dir, "n1").Read(Query{Limit: 10})
	if !slices.Equal(page.Records, recordsOfFormatOne) || len(page.Damage) > 0 {
		t.Errorf("the records are\n%+v\nwith the damage %v, want\n%+v", page.Records, page.Damage, recordsOfFormatOne)
	}
}

// Nodes of an earlier version keep copies of what this one writes.
func TestLinesAreWrittenInFormat1(t *testing.T) {
	var lines []byte
	for _, r := range recordsOfFormatOne {
		line, err := encode(r)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, line...)
	}
	if string(lines) != formatOne {
		t.Errorf("the lines are\n%swant\n%s", lines, formatOne)
	}
}

func TestEachFieldIsInAStoredLine(t *testing.T) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Record]()) {
		if !slices.ContainsFunc(recordsOfFormatOne, func(r Record) bool { return !reflect.ValueOf(r).FieldByIndex(field.Index).IsZero() }) {
			t.Errorf("no line of formatOne has %s: add one", field.Name)
		}
	}
}
