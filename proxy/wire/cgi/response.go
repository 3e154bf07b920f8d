package cgi

import (
	"bytes"
	"errors"
	"net/http"
	"strconv"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// ErrStatus says that the field Status of a script's response is not a final status.
var ErrStatus = errors.New("the Status of the response is not a number from 200 to 999")

// AppendResponse appends the beginning of a script's output to dst, with its head (RFC 3875 section 6) written as that of
// HTTP/1.1. It appends nothing if the head is not complete. Package http1 must still check the fields.
//
// Output that begins with a status line keeps its head. uWSGI answers that way, and so may a script (section 5).
func AppendResponse(dst, output []byte) ([]byte, error) {
	if bytes.HasPrefix(output, []byte("HTTP/2.0")) || bytes.HasPrefix(output, []byte("HTTP/3.0")) { // uWSGI repeats SERVER_PROTOCOL.
		return append(append(dst, "HTTP/1.1"...), output[len("HTTP/1.1"):]...), nil
	}
	if bytes.HasPrefix(output, []byte("HTTP/1.")) {
		return append(dst, output...), nil
	}
	var status []byte
	redirects := false
	for line := range bytes.Lines(output) {
		name, value, _ := bytes.Cut(line, []byte(":"))
		switch {
		case isEmpty(line):
			dst, err := appendStatusLine(dst, status, redirects)
			if err != nil {
				return nil, err
			}
			return appendFields(dst, output), nil
		case status == nil && http1.EqualFold(name, "status"):
			status = value
		case http1.EqualFold(name, "location"):
			redirects = true
		}
	}
	return dst, nil
}

func isEmpty(line []byte) bool { return string(line) == "\n" || string(line) == "\r\n" }

// appendStatusLine appends the line for the value of Status, which is nil if the script has sent none.
func appendStatusLine(dst, status []byte, redirects bool) ([]byte, error) {
	switch {
	case status != nil:
	case redirects:
		return append(dst, "HTTP/1.1 302 Found\r\n"...), nil // section 6.2.3
	default:
		return append(dst, "HTTP/1.1 200 OK\r\n"...), nil
	}
	status = bytes.Trim(status, " \t\r\n")
	code, reason, _ := bytes.Cut(status, []byte(" "))
	n, err := strconv.Atoi(string(code))
	if err != nil || len(code) != 3 || n < 200 {
		return nil, ErrStatus
	}
	if dst = append(append(dst, "HTTP/1.1 "...), status...); len(reason) == 0 {
		dst = append(append(dst, ' '), http.StatusText(n)...)
	}
	return append(dst, '\r', '\n'), nil
}

// appendFields appends output without the fields that are not for HTTP. A script cannot choose the transfer coding
// (section 6.3.4), but it may copy that field from a response that it has fetched.
func appendFields(dst, output []byte) []byte {
	for line := range bytes.Lines(output) {
		if isEmpty(line) {
			break
		}
		if name, _, _ := bytes.Cut(line, []byte(":")); !http1.EqualFold(name, "status") && !http1.EqualFold(name, "transfer-encoding") {
			dst = append(dst, line...)
		}
		output = output[len(line):]
	}
	return append(dst, output...)
}
