package yamldoc

import (
	"crypto/sha256"
	"encoding/binary"
)

// Digest identifies the content of a node: its keys and values, in their order. It does not depend on positions,
// comments or layout.
type Digest [sha256.Size]byte

// Digester computes digests, and reuses its memory. The zero Digester is ready for use.
type Digester struct{ content []byte }

// Of returns the digest of a node that was read.
func (d *Digester) Of(n *Node) Digest {
	d.content = appendContent(d.content[:0], n)
	return sha256.Sum256(d.content)
}

// appendContent puts a length before each text and list, so that different nodes never give the same bytes.
func appendContent(b []byte, n *Node) []byte {
	var quoted byte
	if n.Quoted {
		quoted = 1
	}
	b = append(b, byte(n.Kind), quoted)
	switch n.Kind {
	case List:
		b = binary.AppendUvarint(b, uint64(len(n.Items)))
		for i := range n.Items {
			b = appendContent(b, &n.Items[i])
		}
	case Mapping:
		b = binary.AppendUvarint(b, uint64(len(n.Pairs)))
		for i := range n.Pairs {
			b = appendContent(appendWithLength(b, n.Pairs[i].Key), &n.Pairs[i].Value)
		}
	default:
		b = appendWithLength(b, n.Text)
	}
	return b
}

func appendWithLength(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}
