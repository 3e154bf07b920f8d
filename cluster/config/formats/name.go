package formats

import (
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// MaxName is the length of the longest name.
const MaxName = 63

// CheckName says what is wrong with a name, or nil. Names of all kinds, those
// of nodes included, have 1 to 63 of a-z, 0-9, "_", "." and "-", and begin with
// a letter or a digit: such a name is safe in a path, a label and a URL.
func CheckName(name string) error {
	if name == "" {
		return errors.New("is empty")
	}
	if len(name) > MaxName {
		return fmt.Errorf("has %d characters, at most %d are allowed", len(name), MaxName)
	}
	for i, r := range name {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
		case (r == '_' || r == '.' || r == '-') && i > 0:
		case r == '_' || r == '.' || r == '-':
			return fmt.Errorf("is %s: the first character must be a letter or a digit", diag.Quote(name))
		default:
			return fmt.Errorf("is %s: %q is not one of a-z, 0-9, _, . and -", diag.Quote(name), r)
		}
	}
	return nil
}

var kubernetesService = LazyRegexp(`^[a-z0-9][a-z0-9-]{0,62}/[a-z0-9][a-z0-9-]{0,62}$`)

// notKubernetesService says why a text does not name a Service, or returns "".
func notKubernetesService(s string) string {
	if kubernetesService().MatchString(s) {
		return ""
	}
	return "is " + diag.Quote(s) + ", must be NAMESPACE/NAME, such as default/web"
}

// tableName matches the name of a table as SQL has it, with its schema or without.
var tableName = LazyRegexp(`^(?:(?:[\pL_][\pL\pN_$]*|"[\pL\pN_$ -]+")\.)?(?:[\pL_][\pL\pN_$]*|"[\pL\pN_$ -]+")$`)

// notTable says why a text is not the name of a table, or returns "".
func notTable(s string) string {
	if tableName().MatchString(s) {
		return ""
	}
	reason := "is " + diag.Quote(s) + ", must be a table as in SQL, such as upstream_servers or inventory.upstream_servers"
	if strings.Trim(s, `"`) == s && strings.ContainsAny(s, " -") {
		reason += `, with quotes around a name with blanks or hyphens: '"my-table"'`
	}
	return reason
}

// notLogKey says why a string cannot be the name of a field in a line of JSON, or "".
func notLogKey(s string) string {
	switch {
	case s == "" || len(s) > 64:
		return "must have 1 to 64 characters"
	case strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }):
		return `must have only letters, digits and punctuation, but no ", \ or spaces`
	}
	return ""
}

// notWAFRule says why a string is not a rule's number or range, or "".
func notWAFRule(s string) string {
	low, high, ranged := strings.Cut(s, "-")
	first, err := strconv.ParseUint(low, 10, 31)
	last := first
	if err == nil && ranged {
		last, err = strconv.ParseUint(high, 10, 31)
	}
	if err != nil || first > last {
		return "must be a rule's number such as 942100, or a range such as 942100-942199"
	}
	return ""
}

// notWAFText says why a string is not a name or path in a request, or "".
func notWAFText(s string) string {
	if s == "" || strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return "must have at least one character, and no control characters"
	}
	return ""
}

// notFile says why a string is not a path of a file that means the same on each node, or "".
func notFile(s string) string {
	switch {
	case strings.ContainsFunc(s, unicode.IsControl):
		return "must have no control characters"
	case !path.IsAbs(s) || s == "/":
		return "must be the absolute path of a file, such as /etc/pharos/list.txt"
	case path.Clean(s) != s:
		return "must be written as " + path.Clean(s)
	}
	return ""
}

// notDirectory says why a string is not the path of a directory, or "".
func notDirectory(s string) string {
	if !path.IsAbs(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return "must be an absolute path without control characters, such as /var/www/html"
	}
	return ""
}
