// Package record defines the record that a prober writes about its traffic. It has one JSON
// object per line, so that it can also come from a process in a namespace, from a container,
// or from another machine by ssh. The package only reads and writes these lines. The oracle
// that judges a run knows nothing else about the clients.
package record

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Outcome is how a connection ended for its client.
type Outcome string

// These are the outcomes. All are failures, except OK and, for a held connection, Finished.
const (
	OK          Outcome = "ok"           // the complete and correct answer came in time
	Finished    Outcome = "finished"     // held connections only: the peer closed it between two exchanges
	Refused     Outcome = "refused"      // connect: reset (ECONNREFUSED)
	Unreachable Outcome = "unreachable"  // connect: no route, host or network unreachable
	Reset       Outcome = "reset"        // the connection was reset after it was established
	Closed      Outcome = "closed"       // the connection was closed before the answer was complete
	TimedOut    Outcome = "timed-out"    // there was no complete answer in time
	WrongAnswer Outcome = "wrong-answer" // the answer was not the expected one
	NotSent     Outcome = "not-sent"     // the prober could not send it, for want of a port, for example
)

// Outcomes returns all outcomes.
func Outcomes() []Outcome {
	return []Outcome{OK, Finished, Refused, Unreachable, Reset, Closed, TimedOut, WrongAnswer, NotSent}
}

// Stage is the state of a connection when it ended.
type Stage string

// The stages.
const (
	Connecting  Stage = "connecting"  // connect() had not succeeded
	Established Stage = "established" // connect() had succeeded
)

// Probe is one new connection with one request. Times are nanoseconds since the Unix epoch on
// the prober's machine. They are the wall-clock time at the prober's start plus the monotonic
// time since then, so that a change of the clock cannot reorder them. 0 means that the probe
// did not get that far.
type Probe struct {
	Sequence  int     `json:"seq"`       // from 0, one per tick of the schedule
	Scheduled int64   `json:"scheduled"` // when it was due; this does not depend on earlier probes
	Sent      int64   `json:"sent"`      // connect() was called
	Connected int64   `json:"connected"` // connect() had succeeded
	Ended     int64   `json:"ended"`     // answered or failed
	Outcome   Outcome `json:"outcome"`
	Stage     Stage   `json:"stage"`
	Peer      string  `json:"peer,omitempty"`    // address of the node, as the backend sees it
	Node      string  `json:"node,omitempty"`    // name of the node, from a header of the answer
	Backend   string  `json:"backend,omitempty"` // the backend's name by its answer
	Status    int     `json:"status,omitempty"`  // the HTTP status, if it was not the expected one
	Detail    string  `json:"detail,omitempty"`  // details of a failure
}

// Held is one connection that was kept open, with one exchange after the other on it, like an
// established session of a user. Times are as for Probe.
type Held struct {
	Slot      int     `json:"slot"`      // number of the held connection; its successor has the same
	Opened    int64   `json:"opened"`    // connect() was called
	Connected int64   `json:"connected"` // connect() had succeeded
	Ended     int64   `json:"ended"`     // when it broke, or when the prober closed it at its end
	Asked     int64   `json:"asked"`     // when the last request was sent that was answered completely
	Exchanges int     `json:"exchanges"` // number of complete exchanges
	Outcome   Outcome `json:"outcome"`
	Stage     Stage   `json:"stage"`
	Peer      string  `json:"peer,omitempty"`
	Node      string  `json:"node,omitempty"`
	Backend   string  `json:"backend,omitempty"`
	Detail    string  `json:"detail,omitempty"`
	Answered  int64   `json:"answered,omitempty"` // when the first exchange was complete
	Slowest   int64   `json:"slowest,omitempty"`  // ns of the longest complete exchange
	Moved     int64   `json:"moved,omitempty"`    // QUIC: when it changed to a source port that the router sends to another node
	NewID     bool    `json:"new_id,omitempty"`   // QUIC: it moved with a new connection ID
}

// Begin is the first line of a record.
type Begin struct {
	Target   string `json:"target"`
	Interval int64  `json:"interval"` // ns between two probes
	Timeout  int64  `json:"timeout"`  // ns for one probe, from when it was sent
	Started  int64  `json:"started"`  // time, as for Probe
	Held     int    `json:"held"`     // connections held open
}

// End is the last line of a record. Without it, the record is incomplete.
type End struct {
	Ended int64  `json:"ended"`
	Sent  int    `json:"sent"` // number of recorded probes, with NotSent ones
	CPU   int64  `json:"cpu"`  // ns of CPU time of the whole prober process
	Why   string `json:"why"`  // deadline, count, stopped
}

// Line is one line of a record: exactly one field is set.
type Line struct {
	Begin *Begin `json:"begin,omitempty"`
	Probe *Probe `json:"probe,omitempty"`
	Held  *Held  `json:"held,omitempty"`
	End   *End   `json:"end,omitempty"`
}

// Migrate is the line on a prober's input that makes its held HTTP/3 connections change their ports.
const Migrate = "migrate"

// MaxLine is the longest line, in bytes, that Read accepts.
const MaxLine = 64 << 10

// Errors about a line that does not belong to a record wrap ErrLine.
var ErrLine = errors.New("not a line of a probe record")

// Append appends the line's JSON and a newline.
func Append(dst []byte, l Line) ([]byte, error) {
	out, err := json.Marshal(l)
	if err != nil {
		return dst, fmt.Errorf("encode a probe record: %w", err)
	}
	return append(append(dst, out...), '\n'), nil
}

// Parse reads one line. The error wraps ErrLine.
func Parse(line []byte) (Line, error) {
	var l Line
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&l); err != nil {
		return Line{}, fmt.Errorf("%w: %w", ErrLine, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return Line{}, fmt.Errorf("%w: more than one value", ErrLine)
	}
	if err := l.check(); err != nil {
		return Line{}, fmt.Errorf("%w: %w", ErrLine, err)
	}
	return l, nil
}

func (l Line) check() error {
	set := 0
	var outcome Outcome
	var stage Stage
	if l.Begin != nil {
		set++
	}
	if l.End != nil {
		set++
	}
	if l.Probe != nil {
		set++
		outcome, stage = l.Probe.Outcome, l.Probe.Stage
	}
	if l.Held != nil {
		set++
		outcome, stage = l.Held.Outcome, l.Held.Stage
	}
	if set != 1 {
		return fmt.Errorf("%d of begin, probe, held and end are set, but exactly one is required", set)
	}
	if l.Probe == nil && l.Held == nil {
		return nil
	}
	if stage != Connecting && stage != Established {
		return fmt.Errorf("unknown stage %q", stage)
	}
	if slices.Contains(Outcomes(), outcome) {
		return nil
	}
	return fmt.Errorf("unknown outcome %q", outcome)
}

// Read calls each for every line of r until its end. The error for an invalid line wraps
// ErrLine and has the number of the line.
func Read(r io.Reader, each func(Line) error) error {
	scan := bufio.NewScanner(r)
	scan.Buffer(make([]byte, 0, 4096), MaxLine)
	for n := 1; scan.Scan(); n++ {
		l, err := Parse(scan.Bytes())
		if err != nil {
			return fmt.Errorf("line %d: %w", n, err)
		}
		if err := each(l); err != nil {
			return err
		}
	}
	if err := scan.Err(); err != nil {
		return fmt.Errorf("read a probe record: %w", err)
	}
	return nil
}
