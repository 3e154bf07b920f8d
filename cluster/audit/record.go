package audit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"time"
	"unicode/utf8"
)

// The outcomes of an event.
const (
	Done      = "done"
	Refused   = "refused"   // nothing was changed
	Uncertain = "uncertain" // it is unknown whether a change was made
)

// Record is one event. Its JSON form is one line of a journal.
//
// A line that has no number of a format is of format 1, the only one so far. Journals outlast upgrades and are copied
// between versions, so a later format must name itself in the line, and format 1 must stay readable. A new
// optional field needs no new format: older versions copy it with the line, and ignore it.
type Record struct {
	// ID is the time of the event in microseconds since 1970, or more if the node's record before
	// has that number already. So the numbers of a node always rise, also if its clock is set
	// back or its disk is replaced.
	ID      uint64    `json:"id"`
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`                     // The event happened on this node.
	By      string    `json:"by,omitempty"`             // This caller did it. It is empty if the caller is unknown.
	Role    string    `json:"role,omitempty"`           // view, operate, admin, node, or local for a user of the machine
	Owner   string    `json:"owner,omitempty"`          // The call was made for this owner, who may read the record.
	From    string    `json:"from,omitempty"`           // IP address
	Action  string    `json:"action"`                   // such as apply
	Object  string    `json:"object,omitempty"`         // The action was applied to this object.
	Outcome string    `json:"outcome"`                  // Done, Refused or Uncertain
	Reason  string    `json:"reason,omitempty"`         // It says why the outcome is Refused or Uncertain.
	Before  uint64    `json:"version_before,omitempty"` // The configuration had this version before an event that changed it.
	Version uint64    `json:"version,omitempty"`        // The configuration had this version afterwards.
	Comment string    `json:"comment,omitempty"`        // It says why the change was made.
	Count   uint64    `json:"count,omitempty"`          // If the record summarizes several events, this is their number.
	Since   time.Time `json:"first,omitzero"`           // The first of those events happened at this time.
	Drill   string    `json:"drill,omitempty"`          // the ID of the drill that the event belongs to
	Target  string    `json:"target,omitempty"`         // the node that has the fault
	Until   time.Time `json:"until,omitzero"`           // when the drill or the fault expires, unless it is renewed
}

// Longest texts of a Record, in bytes. Some of them come from peers that are not known.
const (
	maxName    = 100
	maxText    = 500
	maxComment = 4000 // the API limits it to 1000 characters
	maxLine    = 8 << 10
)

// clip shortens a text to a number of bytes, without cutting a character.
func clip(text string, most int) string {
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most] + "…"
}

func (r Record) clipped() Record {
	r.By, r.From, r.Action = clip(r.By, maxName), clip(r.From, maxName), clip(r.Action, maxName)
	r.Drill, r.Target = clip(r.Drill, maxName), clip(r.Target, maxName)
	r.Object, r.Reason, r.Comment = clip(r.Object, maxText), clip(r.Reason, maxText), clip(r.Comment, maxComment)
	return r
}

// sumLength is the length of the end of each line, which has the checksum of what is before it:
// ,"sum":"01234567"}
const sumLength = len(`,"sum":""}`) + 8

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("the record is damaged")
	lineStart  = []byte(`{"id":`)
)

// encode returns the line of a record, with its newline.
func encode(r Record) ([]byte, error) {
	r = r.clipped()
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(r); err != nil {
		return nil, fmt.Errorf("encode an audit record: %w", err)
	}
	line := b.Bytes()[:b.Len()-len("}\n")]
	if len(line)+sumLength >= maxLine { // control characters take six times their length
		r.Object, r.Reason, r.Comment = "", "", "left out: too many control characters"
		return encode(r)
	}
	return fmt.Appendf(line, `,"sum":"%08x"}`+"\n", crc32.Checksum(line, castagnoli)), nil
}

// check returns the number of a record, if its line, without newline, is as it was written.
func check(line []byte) (id uint64, err error) {
	end := len(line) - sumLength
	if end < len(lineStart) || len(line) >= maxLine {
		return 0, errDamaged
	}
	sum, err := strconv.ParseUint(string(line[len(line)-10:len(line)-2]), 16, 32)
	if err != nil || uint32(sum) != crc32.Checksum(line[:end], castagnoli) {
		return 0, errDamaged
	}
	return idOf(line)
}

// idOf reads the number at the beginning of a line.
func idOf(line []byte) (id uint64, err error) {
	digits, ok := bytes.CutPrefix(line, lineStart)
	if !ok {
		return 0, errDamaged
	}
	for i, c := range digits {
		if c < '0' || c > '9' {
			if i == 0 || i > 19 {
				break
			}
			return id, nil
		}
		id = id*10 + uint64(c-'0')
	}
	return 0, errDamaged
}

func decode(line []byte) (Record, error) {
	var r Record
	if err := json.Unmarshal(line, &r); err != nil {
		return r, fmt.Errorf("%w: %w", errDamaged, err)
	}
	return r, nil
}
