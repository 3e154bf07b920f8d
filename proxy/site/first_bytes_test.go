package site

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// However the bytes of a client are cut into pieces, no choice is made that further bytes would change.
func TestFirstBytesWaitUntilTheChoiceIsSure(t *testing.T) {
	files, tunnel, web := new(pool.Pool), new(pool.Pool), new(pool.Pool)
	f := FirstBytes{Rules: []FirstRule{
		{Sign{PathPrefixes: [][]byte{[]byte("/disk")}}, files},
		{Sign{Bytes: [][]byte{{0x38, 1}}, Offset: 2}, tunnel},
		{Sign{HTTP: true}, web},
	}}
	for _, tt := range []struct {
		name, said string
		want       *pool.Pool
		sure       bool
	}{
		{"a path", "PROPFIND /disk/a HTTP/1.1\r\n", files, true},
		{"a path in the query", "GET http://a?/disk HTTP/1.1\r\n", web, true},
		{"HTTP/2", "PRI * HTTP/2.0\r\n", web, true},
		{"bytes at an offset", "\x00\x0e\x38\x01", tunnel, true},
		{"too few of them", "\x00\x0e\x38", nil, false},
		{"SSH", "SSH-2.0-OpenSSH_9 Debian\r\n", nil, true},
		{"RTSP", "OPTIONS /disk RTSP/1.0\r\n", nil, true},
		{"a line without an end", "GET /" + strings.Repeat("a", longestLine), nil, true},
	} {
		for n := range len(tt.said) + 1 {
			got, sure := f.Find([]byte(tt.said[:n]), false)
			if sure && got != tt.want || n == len(tt.said) && sure != tt.sure {
				t.Fatalf("%s: after %d bytes, the right pool is chosen: %t, and that is sure: %t", tt.name, n, got == tt.want, sure)
			}
		}
		if got, sure := f.Find([]byte(tt.said), true); got != tt.want || !sure {
			t.Errorf("%s: the end of the wait makes no choice, or the wrong one", tt.name)
		}
	}
}
