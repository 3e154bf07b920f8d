package convert

// Outcome says what became of a part of a configuration.
type Outcome string

// The outcomes.
const (
	Converted Outcome = "converted"
	NotNeeded Outcome = "not needed"   // Pharos does it by itself, or has no use for it
	Lost      Outcome = "not possible" // Pharos would behave differently
)

// Entry is what became of one directive.
type Entry struct {
	At      Position
	Text    string // the directive, as it is in the file
	Outcome Outcome
	// Note is the reason if the directive is not needed, the nearest alternative if it is not
	// possible, and what to know otherwise. It may be empty if the directive is converted.
	Note string
}

// Report adds an entry to the report.
func (d *Draft) Report(at Position, text string, outcome Outcome, note string) {
	d.Entries = Append(d.Entries, Entry{at, text, outcome, note})
}
