package node

// perList remembers what was made of lists, by their place in memory. So it is made once for all
// that share a list, and they share the result, too. The lists must not change meanwhile.
type perList[T, R any] map[listID[T]]R

type listID[T any] struct {
	first *T
	count int
}

// of returns what convert makes of a list, or the zero value if the list is empty.
func (m perList[T, R]) of(list []T, convert func([]T) R) (made R) {
	if len(list) == 0 {
		return made
	}
	id := listID[T]{&list[0], len(list)}
	made, known := m[id]
	if !known {
		made = convert(list)
		m[id] = made
	}
	return made
}
