package importer

import (
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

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
	// Refuses is true if the directive refuses clients, although its own text does not show that.
	Refuses bool
}

// Report adds an entry to the report.
func (d *Draft) Report(at Position, text string, outcome Outcome, note string) {
	d.Entries = Append(d.Entries, Entry{At: at, Text: text, Outcome: outcome, Note: note})
}

// InLostBlock is the note for the directives of a block that is not possible.
const InLostBlock = "the enclosing block cannot be converted"

// AuthAnswer is the note for a lost auth_request that still refuses the same clients.
const AuthAnswer = "the same clients are refused, but they get the auth server's whole response, where nginx sends only 401 with WWW-Authenticate, 403 or 500, " +
	"and that server gets the host of auth.forward.url in Host: check that it accepts this host, and that its refusals reveal nothing"

// EarlyData is the note for a setting that allows TLS early data (RFC 8446 section 4.2.10).
const EarlyData = "Pharos does not support TLS early data, and clients that send it with the old load balancer's session tickets fail their handshake: " +
	"turn it off there first, and wait until these tickets have expired"

// restricts finds the directives of HAProxy and nginx that commonly refuse clients.
var restricts = regex.Pattern(`^((http-request|tcp-request \w+) (deny|reject|tarpit|silent-drop|auth|return status 4\d\d)|block|reqi?(deny|tarpit)|` +
	`deny|internal|auth_(basic|request|jwt|ldap|pam)|access_by_lua\w*|js_access|modsecurity on|secure_link|ssl_verify_client|return (40[1345]|444|451))( |$)`)

var turnedOff = regex.Pattern(`^\w+ off$`)

// Restricts reports whether the text of a directive shows that it refuses clients.
func Restricts(text string) bool {
	return restricts().MatchString(text) && !turnedOff().MatchString(text)
}

// AccessWarning names the lost lines that refuse clients, or returns "". Many other losses show as failed requests, but
// nobody notices a missing refusal.
func AccessWarning(entries []Entry) string {
	const most = 10
	var places []string
	for _, e := range entries {
		lost := e.Outcome == Lost && e.Note != AuthAnswer || e.Note == InLostBlock
		if lost && (e.Refuses || Restricts(e.Text) || strings.HasPrefix(e.Note, scripted)) {
			places = append(places, fmt.Sprintf("%s:%d", e.At.File, e.At.Line))
		}
	}
	if places = Distinct(places); len(places) == 0 {
		return ""
	}
	if len(places) > most {
		places = append(places[:most], fmt.Sprintf("and %d more", len(places)-most))
	}
	return "Warning: the document may admit clients that these lines refused: " + strings.Join(places, ", ")
}
