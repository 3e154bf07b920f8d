package check

import (
	"bytes"
	"encoding/binary"
)

// A PostgreSQL server is up if it answers a startup message with a request for authentication, or
// with any error but "cannot connect now". pg_isready judges in the same way. No password is
// needed. (PostgreSQL documentation, chapter "Frontend/Backend Protocol", section "Start-up".)

const (
	postgresProtocol = 3 << 16 // version 3.0
	cannotConnectNow = "57P03" // SQLSTATE of a server that starts, stops or recovers
	// maxPostgres limits the length of a message before authentication. libpq has the same limit.
	maxPostgres = 30000
)

func postgresGreets(user string) func(*wire) error {
	body := binary.BigEndian.AppendUint32(nil, postgresProtocol)
	body = append(body, "user\x00"+user+"\x00application_name\x00pharos-check\x00\x00"...)
	startup := append(binary.BigEndian.AppendUint32(nil, uint32(len(body)+4)), body...)
	return func(w *wire) error {
		if _, err := w.Write(startup); err != nil {
			return err
		}
		head, err := w.read(5)
		if err != nil {
			return err
		}
		length := binary.BigEndian.Uint32(head[1:])
		if head[0] != 'R' && head[0] != 'E' || length < 4 || length > maxPostgres {
			return errMalformed
		}
		message, err := w.read(int(length) - 4)
		if err != nil {
			return err
		}
		switch {
		case head[0] == 'E':
			return judgePostgres(message)
		case len(message) >= 4 && binary.BigEndian.Uint32(message) == 0: // AuthenticationOk
			w.leave([]byte{'X', 0, 0, 0, 4}) // Terminate
		default:
			w.hangUp() // in place of a password; the server would log anything else as an error
		}
		return nil
	}
}

// judgePostgres evaluates an ErrorResponse: fields of a type, a text and a zero, and a zero at
// the end.
func judgePostgres(message []byte) error {
	for len(message) > 1 {
		text, rest, ok := bytes.Cut(message[1:], []byte{0})
		if !ok {
			break
		}
		if message[0] == 'C' { // SQLSTATE
			if string(text) == cannotConnectNow {
				return &failure{"postgres", "it accepts no connections now: it is starting, stopping or recovering"}
			}
			return nil
		}
		message = rest
	}
	return errMalformed
}
