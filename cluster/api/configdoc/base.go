package configdoc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Base is the version that a document was made from. YAML names it in a leading comment, and JSON in [BaseKey].
type Base struct {
	Version uint64
	Cluster string
	Digits  string // the version as it is written
	InKey   bool   // It is not in a comment.
}

// BaseKey is a top-level key. Like each one that begins with x-, it is no part of the configuration.
const BaseKey = "x-pharos-version"

// String returns the text of the comment or the key.
func (b Base) String() string { return fmt.Sprintf("version %d of cluster %s", b.Version, b.Cluster) }

const basePattern = `version\s+([0-9]{1,19})\s+of\s+cluster\s+([0-9A-Za-z-]+)`

var (
	baseComment = regexp.MustCompile(`^#\s*` + basePattern)
	baseValue   = regexp.MustCompile(`^["']?\s*:\s*["']?` + basePattern)
)

// BaseOf returns the version that a document names. It does not parse the document, which may be large. Tools sort
// keys, or convert JSON to YAML, so the key counts in any place and in either syntax.
func BaseOf(document []byte) (base Base, said bool) {
	text := yamldoc.PlainText(document)
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' && string(line) != "---" {
			break
		}
		if m := baseComment.FindSubmatch(line); m != nil {
			return matchedBase(m, false)
		}
	}
	for {
		_, rest, found := bytes.Cut(text, []byte(BaseKey))
		if !found {
			return Base{}, false
		}
		if m := baseValue.FindSubmatch(rest); m != nil {
			return matchedBase(m, true)
		}
		text = rest
	}
}

func matchedBase(match [][]byte, inKey bool) (Base, bool) {
	version, err := strconv.ParseUint(string(match[1]), 10, 64)
	return Base{Version: version, Cluster: string(match[2]), Digits: string(match[1]), InKey: inKey}, err == nil
}

// WithBase returns the compact JSON of a version with [BaseKey] as its first key. later is the YAML document that the node
// has sent afterwards. It names the cluster, and an earlier version if the cluster has gone on without that node.
func WithBase(object []byte, version uint64, later []byte) []byte {
	base, said := BaseOf(later)
	fields, isObject := bytes.CutPrefix(object, []byte("{"))
	if !said || !isObject {
		return object
	}
	base.Version = min(base.Version, version)
	value, _ := json.Marshal(base.String()) // text
	if !bytes.HasPrefix(fields, []byte("}")) {
		value = append(value, ',')
	}
	return slices.Concat([]byte(`{"`+BaseKey+`":`), value, fields)
}
