package rest

import (
	"bytes"
	"net/http"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// minCompressed is from how many bytes on an answer is compressed. The list of 1,000 servers has more than a
// megabyte, which a phone would fetch every few seconds.
const minCompressed = 4 << 10

var writers = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

// compressed returns the body in the form that it is sent in, and sets the headers that say so.
func compressed(w http.ResponseWriter, r *http.Request, body []byte) []byte {
	w.Header().Add("Vary", "Accept-Encoding")
	if len(body) < minCompressed || !strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		return body
	}
	var small bytes.Buffer
	z := writers.Get().(*gzip.Writer)
	defer writers.Put(z)
	z.Reset(&small)
	_, _ = z.Write(body) // a Buffer has no errors
	_ = z.Close()
	w.Header().Set("Content-Encoding", "gzip")
	return small.Bytes()
}
