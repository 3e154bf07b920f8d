package pemtext

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/textfile"
)

const begin = "-----BEGIN "

// ErrNoBeginning is the damage of a block that [pem.Decode] does not even notice.
var ErrNoBeginning = errors.New("lacks a correct BEGIN line")

var errDamaged = errors.New("is cut off or damaged")

// Bundle is the content of a text in PEM (RFC 7468).
type Bundle struct {
	Blocks []*pem.Block // the readable ones
	// Damage names the first block that cannot be read, or is nil. It has no part of the text, and continues a
	// sentence that names the text's source.
	Damage error
	Rest   []byte // the text after the last of Blocks
}

// Read is the only caller of [pem.Decode], which skips damaged blocks silently. Blocks has exactly what that function
// finds, so a stored text means the same to every release. A text that a person has saved needs [Tidy] first.
func Read(text []byte) Bundle {
	b := Bundle{Rest: text}
	for {
		block, rest := pem.Decode(b.Rest)
		if block == nil {
			b.noteDamage(b.Rest)
			return b
		}
		read := b.Rest[:len(b.Rest)-len(rest)]
		b.noteDamage(read[:max(bytes.LastIndex(read, []byte(begin)), 0)])
		b.Blocks, b.Rest = append(b.Blocks, block), rest
	}
}

// First returns the first readable block of a text, or nil.
func First(text []byte) *pem.Block {
	if blocks := Read(text).Blocks; len(blocks) > 0 {
		return blocks[0]
	}
	return nil
}

// Only returns the block of a text that is one block of a type, or nil.
func Only(text []byte, kind string) *pem.Block {
	if b := Read(text); len(b.Blocks) == 1 && b.Blocks[0].Type == kind && b.Damage == nil && len(b.Rest) == 0 {
		return b.Blocks[0]
	}
	return nil
}

// remnant matches a line that is left of a block: a boundary that is intact at one end, or a full line of base64.
// That line needs a letter that a fingerprint in hexadecimal cannot have.
var remnant = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^-+(BEGIN|END)\b|^-----B[EGI]*$|(BEGIN|END) [A-Z0-9 ]*[A-Z0-9]-+$|^[A-Za-z0-9+/]{64}$`)
})

// noteDamage looks for remnants of a block in a text outside the readable blocks. Other text is allowed there (RFC 7468 section 2).
func (b *Bundle) noteDamage(skipped []byte) {
	if b.Damage != nil {
		return
	}
	for raw := range bytes.Lines(skipped) {
		line := strings.TrimSpace(string(raw))
		if isComment(line) || strings.Trim(line, "0123456789abcdefABCDEF") == "" || !remnant().MatchString(line) {
			continue
		}
		reason := ErrNoBeginning
		if bytes.HasPrefix(raw, []byte(begin)) {
			reason = errDamaged
		}
		b.Damage = fmt.Errorf("has PEM that cannot be read: block %d %w: copy it again, or remove it", len(b.Blocks)+1, reason)
		return
	}
}

func isComment(line string) bool {
	return strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") || strings.HasPrefix(line, "//")
}

// Tidy undoes what editors and shells do to PEM: UTF-16, byte order marks, other line ends, indentation, and files
// that were joined without a line end.
func Tidy(text []byte) []byte {
	text = bytes.ReplaceAll(textfile.Decode(text), []byte("\uFEFF"), nil) // In joined files, it can precede any block.
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	tidy := make([]byte, 0, len(text)+1)
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if bytes.HasPrefix(line, []byte("-----END ")) {
			line = bytes.Replace(line, []byte("-----"+begin), []byte("-----\n"+begin), 1)
		}
		tidy = append(append(tidy, line...), '\n')
	}
	return tidy
}

// Respell returns the PEM of a document in the form in which it is stored: one in which [Read] finds every block, without
// comments at its end. A text that is in that form, or is damaged, stays as it is, so that a stored one equals itself.
func Respell(text string) string {
	if b := Read([]byte(text)); b.Damage == nil && len(b.Blocks) > 0 && isBlank(b.Rest) {
		return text
	}
	tidy := Tidy([]byte(text))
	b := Read(tidy)
	if b.Damage != nil || len(b.Blocks) == 0 {
		return text
	}
	for line := range strings.Lines(string(b.Rest)) {
		if line != "\n" && !isComment(line) {
			return string(tidy) // The check of the field refuses that line.
		}
	}
	return string(tidy[:len(tidy)-len(b.Rest)])
}

// Damage returns the reason why [Read] leaves out a block of a text, or nil. It prefers a reason that [Tidy] cannot remove.
func Damage(text string) error {
	found := Read([]byte(text)).Damage
	if found == nil {
		return nil
	}
	if lasting := Read(Tidy([]byte(text))).Damage; lasting != nil {
		return lasting
	}
	return found
}

// orDamage returns the damage of a text if it has any, since that is then the likely cause, or else the reason.
func orDamage(text, reason string) string {
	if err := Damage(text); err != nil {
		return err.Error()
	}
	return reason
}

func isBlank(text []byte) bool { return len(bytes.TrimSpace(text)) == 0 }
