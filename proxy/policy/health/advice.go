package health

import (
	"strconv"
	"strings"
)

// Advice has the settings that the agent of a server has sent so far. The zero value changes nothing.
type Advice struct {
	Admin Admin  // set by drain and maint, and cleared by ready
	Down  string // the word by which the agent has taken the server out, with its description; empty: it has not

	// At most one of these is above 0. Weightless stands for a weight of 0 in either.
	Percent    int // The server gets this percentage of its configured weight.
	Weight     int // This replaces the configured weight.
	Weightless bool

	MaxInFlight int // This replaces the configured limit, unless it is 0.
}

// These bound what an agent can say. The largest weight is that of HAProxy's agent protocol.
const (
	maxWeight      = 256
	maxLimit       = 10_000_000
	maxDescription = 100
)

// With returns the advice after a line of the agent. The words are those of HAProxy's agent-check. Settings that
// the line does not name stay unchanged, and unknown words are ignored.
func (a Advice) With(line string) Advice {
	line, description, _ := strings.Cut(line, "#")
	for _, word := range strings.FieldsFunc(strings.ToLower(line), func(r rune) bool { return r == ' ' || r == '\t' || r == ',' }) {
		switch word {
		case "ready":
			a.Admin = InService
		case "drain":
			a.Admin = Draining
		case "maint":
			a.Admin = Maintenance
		case "up":
			a.Down = ""
		case "down", "fail", "stopped":
			a.Down = word + described(description)
		default:
			a.takeNumber(word)
		}
	}
	return a
}

// takeNumber reads a word such as 75%, weight:3 or maxconn:30. As in HAProxy, a number alone or with a fraction
// is ignored.
func (a *Advice) takeNumber(word string) {
	word, isLimit := strings.CutPrefix(word, "maxconn:")
	word, isWeight := strings.CutPrefix(word, "weight:")
	word, isPercent := strings.CutSuffix(word, "%")
	n, err := strconv.ParseUint(word, 10, 31)
	switch {
	case err != nil:
	case isLimit:
		a.MaxInFlight = min(int(n), maxLimit)
	case isPercent:
		a.Percent, a.Weight, a.Weightless = int(n), 0, n == 0
	case isWeight:
		a.Percent, a.Weight, a.Weightless = 0, int(n), n == 0
	}
}

// described returns a description as the end of a reason. It goes into logs and terminals, so it is short and has only
// printable ASCII.
func described(description string) string {
	description = strings.TrimSpace(strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return -1
		}
		return r
	}, description))
	if description == "" {
		return ""
	}
	return " (" + description[:min(len(description), maxDescription)] + ")"
}

// Out returns why the server may get no requests at all, not even those of its sessions. It is empty if it may.
func (a Advice) Out() string {
	switch {
	case a.Admin == Maintenance:
		return "the agent says maint"
	case a.Down != "":
		return "the agent says " + a.Down
	}
	return ""
}

// Drains reports whether the server is to get only the requests of its sessions.
func (a Advice) Drains() bool { return a.Admin == Draining || a.Weightless }

// Factor returns by how much the advice multiplies a configured weight, which is above 0. It raises none beyond 256.
func (a Advice) Factor(weight int) float64 {
	factor := 1.0
	if a.Percent > 0 {
		factor = float64(a.Percent) / 100
	} else if a.Weight > 0 {
		factor = float64(a.Weight) / float64(weight)
	}
	return min(factor, max(1, maxWeight/float64(weight)))
}
