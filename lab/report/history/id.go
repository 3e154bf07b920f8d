package history

import (
	"fmt"
	"strconv"
	"strings"
)

// idDigits are the digits of an id, in ascending order. No letter among them looks like a
// digit (Crockford's base 32).
const idDigits = "0123456789abcdefghjkmnpqrstvwxyz"

// idLength is the number of digits. It is enough for the seconds of a thousand years.
const idLength = 7

// formatID converts a number into an id, such that ids sort like their numbers. The number is
// usually that of the seconds since 1970.
func formatID(number int64) (string, error) {
	var id [idLength]byte
	rest := number
	for i := idLength - 1; i >= 0; i-- {
		id[i] = idDigits[rest&31]
		rest >>= 5
	}
	if rest != 0 {
		return "", fmt.Errorf("cannot create a drill id from %d: check the system clock", number)
	}
	return string(id[:]), nil
}

// parseID converts an id into its number.
func parseID(id string) (int64, error) {
	if len(id) != idLength {
		return 0, fmt.Errorf("%q is not the id of a drill: it must have %d letters and digits", id, idLength)
	}
	number := int64(0)
	for i := range len(id) {
		digit := strings.IndexByte(idDigits, id[i])
		if digit < 0 {
			return 0, fmt.Errorf("%q is not the id of a drill: it contains the invalid character %q", id, id[i])
		}
		number = number<<5 | int64(digit)
	}
	return number, nil
}

// resolve returns the id for a name such as "last~1".
func (s *Store) resolve(name string) (string, error) {
	back := 0
	switch rest, ok := strings.CutPrefix(name, "last"); {
	case !ok:
		id := strings.ToLower(name)
		if _, err := parseID(id); err != nil {
			return "", fmt.Errorf("%w: %w: see \"pharos drill history\"", ErrNoDrill, err)
		}
		return id, nil
	case rest != "":
		var err error
		if back, err = strconv.Atoi(strings.TrimPrefix(rest, "~")); err != nil || back < 0 || !strings.HasPrefix(rest, "~") {
			return "", fmt.Errorf("%w: %q: it must be an id, last, or last~1 for the one before", ErrNoDrill, name)
		}
	}
	ids, err := s.ids()
	if err != nil {
		return "", err
	}
	if back >= len(ids) {
		return "", fmt.Errorf("%w: %q: %s has %d drill(s)", ErrNoDrill, name, s.dir, len(ids))
	}
	return ids[len(ids)-1-back], nil
}
