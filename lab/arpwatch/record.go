package arpwatch

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"time"
)

// Line is one line of a record, in JSON. Only one of its fields is set.
type Line struct {
	Begin *Begin `json:"begin,omitempty"`
	Claim *Claim `json:"claim,omitempty"`
	End   *End   `json:"end,omitempty"`
}

// Begin is the first line. It has the questions and their interval.
type Begin struct {
	At        time.Time     `json:"at"`
	Interval  time.Duration `json:"interval"` // nanoseconds
	Ports     []string      `json:"ports"`
	Addresses []netip.Addr  `json:"addresses"`
}

// Claim is one frame in which a machine claims a watched address.
type Claim struct {
	At      time.Time  `json:"at"`   // when the kernel received the frame
	Port    string     `json:"port"` // port at which it arrived
	Address netip.Addr `json:"address"`
	MAC     MAC        `json:"mac"`
	Kind    Kind       `json:"kind"`
}

// End is the last line, after all answers.
type End struct {
	At    time.Time `json:"at"`
	Asked int       `json:"asked"` // number of questions that were sent
	// Unasked is the number of questions that could not be sent, because the port was down.
	Unasked int `json:"unasked"`
	Claims  int `json:"claims"`
	// Lost is the number of frames that arrived and were dropped. If it is not 0, the record
	// is incomplete.
	Lost int `json:"lost"`
}

// errEnded is the error for a record without an End.
var errEnded = errors.New("the record is truncated")

// Append appends a line with its line break.
func Append(to []byte, l Line) ([]byte, error) {
	b, err := json.Marshal(l)
	if err != nil {
		return to, err
	}
	return append(append(to, b...), '\n'), nil
}

// Read calls take for each line of a record. It returns an error if take does, if a line is
// invalid, or if the record has no End.
func Read(r io.Reader, take func(Line) error) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	ended := false
	for n := 1; lines.Scan(); n++ {
		var l Line
		if err := json.Unmarshal(lines.Bytes(), &l); err != nil {
			return fmt.Errorf("line %d of the record: %w", n, err)
		}
		ended = l.End != nil
		if err := take(l); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("read the record: %w", err)
	}
	if !ended {
		return errEnded
	}
	return nil
}
