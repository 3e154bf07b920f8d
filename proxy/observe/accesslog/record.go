// Package accesslog writes one line of JSON for each request or connection.
// Event loops fill buffers of their own; a goroutine writes them out, so that a
// slow disk never delays traffic: what it cannot keep up with is dropped, and
// counted in the log itself.
package accesslog

import (
	"net/netip"
	"strconv"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

const timeFormat = "2006-01-02T15:04:05.000Z" // for times in UTC

// Record is the log entry of one request, or of one connection if the listener does not
// handle requests. Its byte slices are used only during the call that it is passed to.
type Record struct {
	At       time.Time // time when the request or connection ended
	Listener string
	Client   netip.AddrPort
	// Proxied is the address of the connection's other end if that is a proxy that
	// connects on behalf of Client.
	Proxied netip.Addr

	Protocol string // HTTP/1.1, HTTP/2.0, tcp, ...
	Secure   bool   // with TLS
	User     string // This user sent the request. It is empty if the user is not known.
	Method   []byte
	Host     []byte
	Target   []byte // path and query, as the client sent them
	Agent    []byte // User-Agent
	Status   int    // 0: there was no answer

	Route  string
	Pool   string
	Server string
	Tries  int // number of servers that were tried

	BytesIn, BytesOut int64 // bytes of the bodies, or of the connection

	// Wait is the time spent in a queue, Connect the time to establish the connection
	// to the server (0 if an existing one was used), First the time until the first
	// byte of the answer, and Total the time until the end.
	Wait, Connect, First, Total time.Duration

	// Why says, by a word from a fixed set, why the proxy itself answered or aborted
	// the request. It is empty if there was no problem.
	Why string
	// Detail explains Why further by a constant text. It may be empty.
	Detail string

	Fields []http1.Field // The route adds these fields. Their names need no escaping.

	// These are only for the recent requests: see Log.Recent.
	Owner  string
	ID     []byte
	Failed bool

	Format *Format // If this is nil, the line is JSON with the usual fields.
	Notes  *Notes  // Format needs these notes. This is nil if there are none.
	Node   string  // set by the log
}

// Append appends the record as a line of JSON.
func Append(dst []byte, r *Record) []byte {
	dst = append(dst, `{"time":"`...)
	dst = appendStamp(dst, r.At)
	dst = append(dst, `","listener":"`...)
	dst = append(dst, r.Listener...)
	dst = append(dst, `","client":"`...)
	dst = r.Client.AppendTo(dst)
	dst = append(dst, '"')
	if r.Proxied.IsValid() {
		dst = append(dst, `,"proxied_by":"`...)
		dst = r.Proxied.AppendTo(dst)
		dst = append(dst, '"')
	}
	dst = append(dst, `,"protocol":"`...)
	dst = append(dst, r.Protocol...)
	dst = append(dst, '"')
	if r.Secure {
		dst = append(dst, `,"tls":true`...)
	}
	if r.User != "" {
		dst = appendText(dst, `,"user":`, []byte(r.User))
	}
	dst = appendText(dst, `,"method":`, r.Method)
	dst = appendText(dst, `,"host":`, r.Host)
	dst = appendText(dst, `,"target":`, r.Target)
	dst = appendText(dst, `,"agent":`, r.Agent)
	if r.Status > 0 {
		dst = appendInt(dst, `,"status":`, int64(r.Status))
	}
	dst = appendName(dst, `,"route":"`, r.Route)
	dst = appendName(dst, `,"pool":"`, r.Pool)
	dst = appendName(dst, `,"server":"`, r.Server)
	if r.Tries > 1 {
		dst = appendInt(dst, `,"tries":`, int64(r.Tries))
	}
	dst = appendInt(dst, `,"bytes_in":`, r.BytesIn)
	dst = appendInt(dst, `,"bytes_out":`, r.BytesOut)
	dst = appendTime(dst, `,"wait_ms":`, r.Wait)
	dst = appendTime(dst, `,"connect_ms":`, r.Connect)
	dst = appendTime(dst, `,"first_ms":`, r.First)
	dst = append(dst, `,"total_ms":`...)
	dst = appendMillis(dst, r.Total)
	dst = appendName(dst, `,"why":"`, r.Why)
	dst = appendName(dst, `,"detail":"`, r.Detail)
	if len(r.Fields) > 0 {
		dst = appendFields(append(dst, `,"fields":`...), r.Fields)
	}
	return append(dst, '}', '\n')
}

// appendStamp appends a time in UTC and in timeFormat. Package time writes RFC 3339 several times
// as fast as any other layout.
func appendStamp(dst []byte, t time.Time) []byte {
	dst = t.UTC().AppendFormat(dst, time.RFC3339)
	ms := t.Nanosecond() / 1e6
	return append(dst[:len(dst)-len("Z")], '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z')
}

// appendFields appends an object with the fields that have a value.
func appendFields(dst []byte, fields []http1.Field) []byte {
	dst = append(dst, '{')
	at := len(dst)
	for i := range fields {
		if f := &fields[i]; len(f.Value) > 0 {
			if len(dst) > at {
				dst = append(dst, ',')
			}
			dst = append(append(append(dst, '"'), f.Name...), `":`...)
			dst = appendText(dst, "", f.Value)
		}
	}
	return append(dst, '}')
}

func appendInt(dst []byte, key string, v int64) []byte {
	return strconv.AppendInt(append(dst, key...), v, 10)
}

// appendName appends a name from the configuration or a word of the proxy's own. These
// need no escaping. It appends nothing if name is empty.
func appendName(dst []byte, key, name string) []byte {
	if name == "" {
		return dst
	}
	dst = append(dst, key...)
	dst = append(dst, name...)
	return append(dst, '"')
}

func appendTime(dst []byte, key string, d time.Duration) []byte {
	if d <= 0 {
		return dst
	}
	return appendMillis(append(dst, key...), d)
}

// appendMillis appends a duration in milliseconds, to the microsecond.
func appendMillis(dst []byte, d time.Duration) []byte {
	return appendThousandths(dst, max(d.Microseconds(), 0))
}

func appendThousandths(dst []byte, n int64) []byte {
	dst = strconv.AppendInt(dst, n/1000, 10)
	f := n % 1000
	return append(dst, '.', byte('0'+f/100), byte('0'+f/10%10), byte('0'+f%10))
}

// appendText appends text from a client as a JSON string (RFC 8259 section 7), or
// nothing if it is empty. Invalid UTF-8 is replaced by U+FFFD. Invisible characters and
// those that change the display of others are escaped, because some control the
// terminal and others could deceive a reader.
func appendText(dst []byte, key string, b []byte) []byte {
	if len(b) == 0 {
		return dst
	}
	dst = append(dst, key...)
	dst = append(dst, '"')
	for len(b) > 0 {
		plain := 0
		for plain < len(b) && b[plain] >= ' ' && b[plain] < utf8.RuneSelf && b[plain] != '"' && b[plain] != '\\' && b[plain] != 0x7f {
			plain++
		}
		dst = append(dst, b[:plain]...)
		if b = b[plain:]; len(b) == 0 {
			break
		}
		switch c := b[0]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < ' ' || c == 0x7f:
			dst = appendEscaped(dst, rune(c))
		default:
			r, n := utf8.DecodeRune(b)
			if unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) {
				dst = appendEscaped(dst, r)
			} else {
				dst = utf8.AppendRune(dst, r)
			}
			b = b[n:]
			continue
		}
		b = b[1:]
	}
	return append(dst, '"')
}

// appendEscaped appends a character as \uXXXX, or as a pair of them if it is beyond
// U+FFFF.
func appendEscaped(dst []byte, r rune) []byte {
	if high, low := utf16.EncodeRune(r); high != utf8.RuneError {
		return appendEscaped(appendEscaped(dst, high), low)
	}
	const hex = "0123456789abcdef"
	return append(dst, '\\', 'u', hex[r>>12&15], hex[r>>8&15], hex[r>>4&15], hex[r&15])
}
