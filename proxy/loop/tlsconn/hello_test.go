package tlsconn

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
)

func TestSplitHello(t *testing.T) {
	for _, tt := range []struct {
		name            string
		record, message int // lengths with the message's header
		records         int
	}{
		{"a classic key share", 300, 300, 1},
		{"a post-quantum key share", 1501, 1501, 4},
		{"parts that would not be small", 3000, 3000, 1},
		{"the message continues in the next record", 1500, 1600, 1},
		{"another message follows in the record", 1500, 1400, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			hello := binary.BigEndian.AppendUint32(nil, 1<<24|uint32(tt.message-4))
			for i := range tt.record - 4 {
				hello = append(hello, byte(i))
			}
			header, rest := []byte{22, 3, 1}, []byte{20, 3, 3, 0, 1, 1}
			b := splitHello(slices.Concat(binary.BigEndian.AppendUint16(header, uint16(tt.record)), hello, rest))
			var got []byte
			records := 0
			for ; bytes.HasPrefix(b, header); records++ {
				end := headerSize + bodySize(b)
				got, b = append(got, b[headerSize:end]...), b[end:]
			}
			if records != tt.records || !bytes.Equal(got, hello) || !bytes.Equal(b, rest) {
				t.Errorf("%d records with %d bytes, and then %v; want %d with the same %d bytes, and then %v", records, len(got), b, tt.records, len(hello), rest)
			}
		})
	}
}
