package route

import "net/netip"

// Rule has the conditions that a request must meet. Fields left at zero match
// everything; all others must match. For Hosts, Methods and Sources, one
// element must match; for Headers, Cookies and Query, every element must.
type Rule struct {
	// Owner is empty unless the rule is in another owner's listener; see the package's comment, "Owners". It then needs Hosts.
	Owner string
	// Hosts are exact names, or wildcards such as *.example.com, which match
	// one or more labels. Case and a final dot do not matter. IPv6 addresses
	// are written in brackets.
	Hosts []string
	// HostRegex is RE2 that must match the whole host, in lower case and without its port. It
	// counts as one further condition.
	HostRegex string
	// Path is compared according to PathKind; an empty Path matches everything.
	// It begins with a slash unless it is a regex, and is normalised in the
	// same way as the paths of requests; see the package's comment.
	Path     string
	PathKind PathKind // default Prefix
	Methods  []string // case matters (RFC 9110 section 9.1)
	Headers  []Field  // case of names does not matter
	Cookies  []Field
	// Query has conditions on query parameters. Names and values are
	// percent-decoded, and + means a space. A percent sign that does not begin
	// a valid encoding is taken literally.
	Query []Field
	// QueryRegex is RE2 that must match the whole query, as it was sent. It counts as one further condition.
	QueryRegex string
	Raw        []Raw  // Each counts as one further condition, and all must hold.
	When       []When // These count like Raw.
	// Sources are the clients' networks. IPv4 networks must not be written as
	// IPv4-mapped IPv6.
	Sources []netip.Prefix
}

// PathKind says how a path is compared.
type PathKind string

// The kinds.
const (
	Exact PathKind = "exact"
	// Prefix compares whole segments: /api is a prefix of /api and /api/x, but
	// not of /apix. A final slash does not matter.
	Prefix PathKind = "prefix"
	Regex  PathKind = "regex" // RE2, matched against the whole path
)

// Field is a condition on a field, cookie or parameter. Without Value and
// Regex, it only has to be present.
type Field struct {
	Name    string
	Value   string  // the value must be equal to this
	Regex   string  // RE2 that must match the whole value; not with Value
	Absent  bool    // the field must not be present; not with Value or Regex
	Compare Compare // The default is First. Only header fields have items.
}

// Raw is a condition on a request as the client has spelled it. It has one of its regexes, which must match the whole text.
type Raw struct {
	PathRegex   string
	TargetRegex string // The target is the path with the query.
}
