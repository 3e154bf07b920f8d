package config

import (
	"maps"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// Parse reads a configuration from one YAML document, as an operator writes it. It refuses
// unknown keys. The file name is used only in messages. An empty document gives the empty
// configuration. The error, if any, is diag.FieldErrors, with everything that is wrong, sorted by
// position. Only if the document is not valid YAML does Parse stop at the first error.
//
// Parse accepts a sealed key as it is. Only ParseWith can tell whether it belongs to the
// certificate.
func Parse(file string, doc []byte) (Config, error) { return ParseWith(nil, file, doc) }

// ParseWith does the same as Parse, and also opens sealed keys to check them like those in
// clear text. They stay sealed in the Config. If the document has no other errors, ParseWith
// also calls the refusals.
func ParseWith(open credential.Opener, file string, doc []byte, refusals ...Refusals) (Config, error) {
	d := ReadDocument(file, doc)
	d.Decode()
	err := d.Check(NewChecker(d.Config, open))
	if err == nil {
		err = d.Ask(open, refusals)
	}
	if err != nil {
		return Config{}, err
	}
	return d.Config, nil
}

// Document is a document that has been read, but not checked yet. Its methods are the steps of ParseWith.
type Document struct {
	Root   yamldoc.Node // null if the text is empty or is not YAML
	Config Config       // Decode sets it.

	file   string
	text   []byte
	source *schema.Decoder // nil if the text is empty or is not YAML
	errs   diag.FieldErrors
}

// ReadDocument reads the YAML of a document. Check reports its errors.
func ReadDocument(file string, text []byte) *Document {
	root, errs := yamldoc.Read(text)
	if len(errs) > 0 {
		root = yamldoc.Node{}
	}
	return &Document{Root: root, file: file, text: text, errs: errs}
}

// Decode converts Root into Config. Check reports its errors.
func (d *Document) Decode() {
	if d.Root.Kind != yamldoc.Null {
		d.source = schema.Decode(d.Root, &d.Config, DocumentOptions())
	}
}

// DocumentOptions returns the options with which an operator's document is decoded.
func DocumentOptions() schema.Options {
	return schema.Options{FillIn: true, Unrestricted: unrestricted}
}

// Check returns everything that is wrong with the document. c must be a new checker for its Config.
func (d *Document) Check(c *Checker) error {
	if d.source == nil {
		return yamldoc.BlameBlanks(d.text, d.errs).In(d.file)
	}
	c.Source, c.Incomplete = d.source, d.source.IncompleteLists()
	c.All(d.Config)
	return yamldoc.BlameBlanks(d.text, append(d.source.Errors, d.source.Locate(c.Errors)...)).In(d.file)
}

// Ask calls the refusals for a document that has passed Check.
func (d *Document) Ask(open credential.Opener, refusals []Refusals) error {
	if d.source == nil {
		return nil
	}
	return yamldoc.BlameBlanks(d.text, d.source.Locate(d.source.AsWritten(Refused(d.Config, open, refusals)))).In(d.file)
}

// Refusals returns the reasons why a node would refuse to run a configuration that is valid by
// the rules of this package.
type Refusals func(Config) diag.FieldErrors

// Marshal returns a configuration as a YAML document. Parse reads the same configuration from
// it. The document includes the defaults that are stored, so that a later version with other
// defaults reads the same. If the configuration is not valid, the error is diag.FieldErrors, since Parse
// would refuse the document. Keys are written as they are, so they are in clear text if they
// are not sealed.
func (c Config) Marshal() ([]byte, error) {
	if errs := c.Validate(); len(errs) > 0 {
		return nil, errs
	}
	return c.Excerpt(), nil
}

// Excerpt returns a part of a configuration as YAML, in the same form as Marshal. The part may
// refer to objects that it does not contain.
func (c Config) Excerpt() []byte { return c.Annotated(nil) }

// Annotated returns the same as Excerpt, with comments. Each has the path of the object or
// field above which it stands, in the form that diag.FieldError.Path has: "pools[2].servers[0].weight".
// The comment of a path that the document does not have stands above the next larger part.
func (c Config) Annotated(comments map[string][]string) []byte {
	root := schema.Encode(reflect.ValueOf(c))
	for _, path := range slices.Sorted(maps.Keys(comments)) {
		root.Annotate(path, comments[path])
	}
	return root.Document()
}

// A key without a value counts as left out. That is dangerous for a restriction whose absence means "any": if the
// last entry of allow becomes a comment, the listener serves everybody. Lists such as deny are different, since
// an empty one means what its author expects. The word null is accepted, since programs write it for a key that is not set.

// unrestricted says what happens if a key of a record has no value. It returns "" if that neither opens access
// nor widens a match, which is also the case if another key takes its place.
func unrestricted(record any, key string) string {
	among := func(keys ...string) bool { return slices.Contains(keys, key) }
	switch v := record.(type) {
	case *VIP:
		if key == "nodes" || key == "neighbors" && v.Mode != ModeARP {
			return "all " + key + " would be used"
		}
	case *Listener:
		if among("allow", "allow_files") && len(v.Allow)+len(v.AllowFiles) == 0 {
			return "clients of any network would be served"
		}
	case *ListenerTLS:
		if key == "client_auth" && v.ClientCA != "" {
			return "clients would need no certificate"
		}
	case *CertificateAuth:
		return "more certificates would be accepted"
	case *JWTAuth:
		if key == "issuer" {
			return "tokens of any issuer would be accepted"
		}
	case *Route:
		if among("hosts", "host_regex") && len(v.Hosts) == 0 && v.HostRegex == "" ||
			among("path", "path_exact", "path_regex") && v.Path+v.PathExact+v.PathRegex == "" ||
			among("query", "query_regex") && len(v.Query) == 0 && v.QueryRegex == "" ||
			among("methods", "headers", "cookies", "raw", "when", "sources") {
			return "the route would match more requests"
		}
	case *ConnectionRoute:
		if !among("pool", "close") {
			return "the route would match more connections"
		}
	case *Condition:
		if among("value", "regex") && v.Value+v.Regex == "" && !v.Absent {
			return "any value would match"
		}
	case *When:
		if among("equals", "regex", "percent") && v.Equals+v.Regex == "" && v.Percent == 0 {
			return "the condition would only test whether the text is empty"
		}
	case *ResponseRule:
		if among("status", "headers") {
			return "the rule would match more responses"
		}
	case *RouteLimit:
		if key == "status" {
			return "all requests would count"
		}
	case *WAFExclusion:
		if key == "path" || among("parameter", "header", "cookie") && v.Parameter+v.Header+v.Cookie == "" {
			return "more would be excluded from the rules"
		}
	}
	return ""
}
