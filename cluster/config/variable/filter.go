package variable

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// FilterName names a change of a variable's value, as in ${header.X-Tenant | lower}.
type FilterName string

// The filters. Package proxy/step applies them.
const (
	FilterLower      FilterName = "lower"
	FilterUpper      FilterName = "upper"
	FilterField      FilterName = "field"
	FilterWord       FilterName = "word"
	FilterItem       FilterName = "item"
	FilterCount      FilterName = "count"
	FilterAddress    FilterName = "address"
	FilterReplace    FilterName = "replace"
	FilterReplaceAll FilterName = "replace_all"
	FilterURLEncode  FilterName = "url_encode"
	FilterURLDecode  FilterName = "url_decode"
	FilterBase64     FilterName = "base64"
	FilterDefault    FilterName = "default"
)

// FilterDefinition is one filter.
type FilterDefinition struct {
	Name        FilterName
	Example     string // The filter takes as many numbers and quoted texts as this has.
	Description string // for the configuration reference
}

var filterTable = []FilterDefinition{
	{FilterLower, "lower", "changes A to Z to lower case"},
	{FilterUpper, "upper", "changes a to z to upper case"},
	{FilterField, "field 1 '.'", "`field 2 '/'` splits the value at each of the quoted characters, and takes the second part; -1 is the last one"},
	{FilterWord, "word 1 '/'", "is like `field`, but empty parts do not count"},
	{FilterItem, "item -1", "`item -1` takes the last comma-separated value among all headers of that name; it must follow header.NAME directly"},
	{FilterCount, "count", "gives the number of comma-separated values in all headers of that name; it must follow header.NAME directly"},
	{FilterAddress, "address", "keeps an IP address without its port, and makes other values empty"},
	{FilterReplace, "replace 'old' 'new'", "`replace '^Bearer (.*)' '$1'` replaces the first match of an RE2 regex; `$1` to `$9` are its groups, and `$$` is a literal `$`; a value that would grow by more than 64 KiB becomes empty"},
	{FilterReplaceAll, "replace_all 'old' 'new'", "is like `replace`, for each match; a value with more than 256 matches becomes empty"},
	{FilterURLEncode, "url_encode", "percent-encodes everything except letters, digits and `-._~`"},
	{FilterURLDecode, "url_decode", "decodes a value of a query, in which + stands for a space"},
	{FilterBase64, "base64", "encodes the value in base64, with padding"},
	{FilterDefault, "default 'none'", "`default 'none'` replaces an empty value"},
}

// Filters returns all filters, in the order of the configuration reference. The caller must not change them.
func Filters() []FilterDefinition { return filterTable }

// FilterNames returns the names of all filters, in the same order.
func FilterNames() (all []string) {
	for _, f := range filterTable {
		all = append(all, string(f.Name))
	}
	return all
}

// maxFilters limits the work for one variable.
const maxFilters = 8

// Filter is a change of a variable's value, with its arguments.
type Filter struct {
	Name     FilterName
	Position int      // It counts from 1, or backwards from -1. It is 0 if the filter takes no number.
	Texts    []string // These are the quoted arguments, without their quotes.
}

// Replaces reports whether Texts are a regex and its replacement.
func (f Filter) Replaces() bool { return f.Name == FilterReplace || f.Name == FilterReplaceAll }

// String returns the filter as a document has it.
func (f Filter) String() string {
	s := string(f.Name)
	if f.Position != 0 {
		s += " " + strconv.Itoa(f.Position)
	}
	for _, text := range f.Texts {
		s += " '" + strings.ReplaceAll(text, "'", "''") + "'"
	}
	return s
}

var errUnclosed = errors.New("has a ${ without a }: write $$ for the character $")

// cutVariable reads what follows ${ in a text, and returns the rest after the closing brace.
func cutVariable(s string) (name string, filters []Filter, rest string, err error) {
	name, rest, closed := strings.Cut(s, "}")
	if !closed {
		return "", nil, "", errUnclosed
	}
	bar := strings.IndexByte(name, '|')
	if bar < 0 || !beginsFilters(name[:bar], name[bar+1:]) {
		return name, nil, rest, nil
	}
	for rest = s[bar:]; strings.HasPrefix(rest, "|"); {
		var f Filter
		if f, rest, err = cutFilter(rest[1:]); err != nil {
			return "", nil, "", err
		}
		if filters = append(filters, f); len(filters) > maxFilters {
			return "", nil, "", fmt.Errorf("has a variable with more than %d filters: join some of them in one replace", maxFilters)
		}
	}
	if rest == "" {
		return "", nil, "", errUnclosed
	}
	return strings.TrimSpace(name[:bar]), filters, rest[1:], nil
}

// beginsFilters reports whether the bar between two texts begins a filter. The name of a header field, a cookie or a
// parameter can contain a bar too.
func beginsFilters(before, after string) bool {
	word, _, _ := strings.Cut(after, "|")
	return !strings.Contains(before, ".") || strings.HasSuffix(before, " ") || strings.Contains(word, " ") || slices.Contains(FilterNames(), strings.ToLower(word))
}

// The parts of a filter. Within quotes, the quote itself is written twice. They are compiled on first use, since most
// commands need neither.
var (
	filterHead     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*([\w-]*)\s*(-?\d*)\s*`) })
	filterArgument = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^('(?:[^']|'')*'|"(?:[^"]|"")*")\s*`) })
)

// cutFilter reads one filter. The rest is empty, or begins with a bar or a closing brace.
func cutFilter(s string) (f Filter, rest string, err error) {
	head := filterHead().FindStringSubmatch(s)
	f.Name, rest = FilterName(strings.ToLower(head[1])), s[len(head[0]):]
	i := slices.Index(FilterNames(), string(f.Name))
	if i < 0 {
		return f, "", fmt.Errorf("has %s after a |, which is not a filter: the known ones are %s", diag.Quote(head[1]), strings.Join(FilterNames(), ", "))
	}
	for m := filterArgument().FindStringSubmatch(rest); m != nil; m = filterArgument().FindStringSubmatch(rest) {
		mark := m[1][:1]
		f.Texts, rest = append(f.Texts, strings.ReplaceAll(m[1][1:len(m[1])-1], mark+mark, mark)), rest[len(m[0]):]
	}
	example := filterTable[i].Example
	ended := rest == "" || rest[0] == '|' || rest[0] == '}'
	if !ended || strings.Contains(example, "1") != (head[2] != "") || 2*len(f.Texts) != strings.Count(example, "'") {
		return f, "", fmt.Errorf("has wrong arguments for the filter %s: write it as in ${header.X-Name | %s}", f.Name, example)
	}
	if head[2] == "" {
		return f, rest, nil
	}
	if f.Position, err = strconv.Atoi(head[2]); err != nil || f.Position == 0 {
		return f, "", fmt.Errorf("has the position %s for the filter %s: write 1 for the first part, or -1 for the last", diag.Shorten(head[2]), f.Name)
	}
	return f, rest, nil
}
