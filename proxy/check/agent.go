package check

import (
	"io"
	"strings"
)

// maxAgentLine limits the line of an agent.
const maxAgentLine = 1024

// AgentProbe returns a probe that asks an agent, as HAProxy's agent-check does: it connects to the target of a spec, sends
// its Send, and passes the line that it gets to heard. A line without its end is an error, since it may be cut short.
func AgentProbe(s Spec, heard func(line string)) Probe {
	return s.redirect(wireProbe(s, "agent", func(w *wire) error {
		if _, err := io.WriteString(w, s.Send); err != nil {
			return err
		}
		var line strings.Builder
		for line.Len() <= maxAgentLine {
			b, err := w.in.ReadByte()
			switch {
			case err == io.EOF && line.Len() > 0:
				return &failure{"agent", "the answer does not end with a line feed"}
			case err != nil:
				return err
			case b == '\r' || b == '\n':
				heard(line.String())
				return nil
			}
			line.WriteByte(b)
		}
		return errTooLong
	}))
}
