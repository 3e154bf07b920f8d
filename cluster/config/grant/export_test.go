package grant

import (
	"maps"
	"slices"
	"strings"
)

// Decided returns each key that has a decision, as often as it has one.
func Decided() []string {
	names := slices.Collect(maps.Keys(closed))
	for record, keys := range open {
		for key := range strings.FieldsSeq(keys) {
			names = append(names, record+"."+key)
		}
	}
	for _, keys := range limited {
		names = append(names, strings.Fields(keys)...)
	}
	return names
}

// IsClosed reports whether a key is for the platform only.
func IsClosed(name string) bool { return rules()[name] == Closed }
