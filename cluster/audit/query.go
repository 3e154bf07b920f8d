package audit

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Query says which records are wanted. Each empty field means all.
type Query struct {
	Since   time.Time
	Node    string
	By      string // with or without "operator"
	Owner   string
	Actions []string
	Outcome string
	// Limit is the largest number of records, at least 1.
	Limit int
	// Latest asks for the last records that match, in place of the first.
	Latest bool
	// After is the Next of an earlier Page.
	After Position
}

// Page is the answer to a Query.
type Page struct {
	Records []Record // the oldest first; those of one node in the order in which they happened
	Next    Position // for the records that follow, now or later
	More    bool     // there are such records already
	// Damage says, by node, what cannot be read of its records.
	Damage map[string]string
}

// Read answers a query from what this node knows.
func (l *Log) Read(q Query) Page {
	l.mu.Lock()
	views := map[string]view{}
	for node, j := range l.journals {
		views[node] = j.view()
	}
	l.mu.Unlock()
	page := Page{Next: Position{}, Damage: map[string]string{}}
	var cursors []*cursor
	for node, v := range views {
		if q.Node != "" && q.Node != node {
			page.Next[node] = v.last
			continue
		}
		cursors = append(cursors, newCursor(q, node, v))
	}
	slices.SortFunc(cursors, func(a, b *cursor) int { return strings.Compare(a.node, b.node) })
	if q.Latest {
		for _, c := range cursors {
			c.toLast(q.Limit)
		}
	}
	merge(cursors, q, &page)
	for _, c := range cursors {
		page.Next[c.node] = c.done()
		page.More = page.More || c.head != nil
		if c.damage != nil {
			page.Damage[c.node] = c.damage.Error()
		}
	}
	return page
}

// merge fills a page with the records of several nodes in the order of their times.
func merge(cursors []*cursor, q Query, page *Page) {
	for _, c := range cursors {
		c.advance()
	}
	for {
		var first *cursor
		for _, c := range cursors {
			if c.head != nil && (first == nil || c.head.Time.Before(first.head.Time)) {
				first = c
			}
		}
		switch {
		case first == nil:
			return
		case !q.Latest && len(page.Records) == q.Limit:
			return
		}
		page.Records = append(page.Records, *first.head)
		first.advance()
		if extra := len(page.Records) - q.Limit; q.Latest && extra > 0 {
			page.Records = page.Records[extra:]
		}
	}
}

// cursor reads the records of one node that match a query, one after the other.
type cursor struct {
	view
	q       Query
	node    string
	after   uint64     // The cursor returns only records with higher IDs.
	needles [][][]byte // The line of a matching record contains one text of each group.
	part    int        // the next part to read
	rest    []byte     // These bytes of the previous part have not been read yet.
	head    *Record    // the present record; nil: there is none left
	damage  error
}

func newCursor(q Query, node string, v view) *cursor {
	c := &cursor{view: v, q: q, node: node, after: q.After[node]}
	if from := micros(q.Since); !q.Since.IsZero() && from > 0 {
		c.after = max(c.after, from-1) // no record has a number below its time
	}
	for _, texts := range [][]string{{q.By}, {q.Owner}, {q.Outcome}, q.Actions} {
		if needles := needlesOf(texts); needles != nil {
			c.needles = append(c.needles, needles)
		}
	}
	return c
}

// needlesOf returns texts as a line has them. It returns nil if a search for them could miss a line.
func needlesOf(texts []string) (needles [][]byte) {
	for _, text := range texts {
		quoted, err := json.Marshal(text)
		if err != nil || text == "" || bytes.ContainsAny(quoted, `\`) {
			return nil
		}
		needles = append(needles, quoted[1:len(quoted)-1])
	}
	return needles
}

// advance moves on to the next record that matches.
func (c *cursor) advance() {
	for c.head = nil; c.head == nil; {
		if len(c.rest) == 0 {
			if c.part == c.parts() {
				return
			}
			c.load(c.part)
			c.part++
			continue
		}
		var line []byte
		line, c.rest, _ = bytes.Cut(c.rest, []byte("\n"))
		c.head = c.match(line)
	}
}

// load reads a part, unless all of it is too old.
func (c *cursor) load(part int) {
	if c.before(part, c.after+1) {
		return
	}
	var err error
	if c.rest, err = c.view.part(part); err != nil {
		c.damage = err
	}
}

// match returns the record of a line if it matches the query.
func (c *cursor) match(line []byte) *Record {
	if id, err := idOf(line); err == nil && id <= c.after {
		return nil
	}
	if _, err := check(line); err != nil {
		c.damage = fmt.Errorf("some records in %s are damaged and were skipped", c.dir)
		return nil
	}
	for _, group := range c.needles {
		if !slices.ContainsFunc(group, func(needle []byte) bool { return bytes.Contains(line, needle) }) {
			return nil
		}
	}
	r, err := decode(line)
	if err != nil {
		c.damage = err
		return nil
	}
	by := c.q.By == "" || r.By == c.q.By || strings.HasSuffix(r.By, " "+c.q.By)
	if !by || c.q.Owner != "" && r.Owner != c.q.Owner || r.Time.Before(c.q.Since) || c.q.Outcome != "" && r.Outcome != c.q.Outcome || len(c.q.Actions) > 0 && !slices.Contains(c.q.Actions, r.Action) {
		return nil
	}
	return &r
}

// toLast moves the cursor before the last matches, or to the beginning if there are fewer.
func (c *cursor) toLast(matches int) {
	for part := c.parts() - 1; part >= 0 && matches > 0 && !c.before(part, c.after+1); part-- {
		c.load(part)
		var found []uint64
		for line := range bytes.Lines(c.rest) {
			if r := c.match(bytes.TrimSuffix(line, []byte("\n"))); r != nil {
				found = append(found, r.ID)
			}
		}
		if matches -= len(found); matches <= 0 {
			c.after = found[-matches] - 1
		}
		c.part = part
	}
	c.rest = nil
}

// done returns the number up to which the records of the node have been read.
func (c *cursor) done() uint64 {
	if c.head != nil {
		return c.head.ID - 1
	}
	return max(c.last, c.after)
}

// Text is a Position as text that clients keep without looking into it.
func (p Position) Text() string {
	data, _ := json.Marshal(p) // a map of numbers
	return base64.RawURLEncoding.EncodeToString(data)
}

// ParsePosition reads the result of Text. The empty text is the beginning.
func ParsePosition(text string) (Position, error) {
	var p Position
	if text == "" {
		return p, nil
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &p) != nil {
		return nil, errors.New("the position is invalid: take it from an earlier answer")
	}
	return p, nil
}
