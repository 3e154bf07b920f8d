package fsm

import (
	"bytes"
	"encoding/json"
	"errors"
	"iter"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// DesiredEncoder writes one Desired after the other. The JSON of the servers, endpoints and denials takes longer than all the rest,
// so it writes only those that have changed. The zero value is ready for one goroutine.
type DesiredEncoder struct {
	servers   objectEncoder[Server]
	endpoints objectEncoder[Endpoints]
	denied    objectEncoder[Denial]
}

// These mark the places of the maps, and the texts are their JSON.
var (
	noServer    = map[string]Server{"": {}}
	noEndpoints = map[string]Endpoints{"": {"": -1}}
	noDenial    = map[string]Denial{"": {}}
)

const (
	noServerText    = `{"":{"id":""}}`
	noEndpointsText = `{"":{"":-1}}`
	noDenialText    = `{"":{"since":"0001-01-01T00:00:00Z","until":"0001-01-01T00:00:00Z"}}`
)

// Encode appends the JSON of a Desired to before, and then another text. It is the same JSON as
// that of json.Marshal, which takes several times as long.
func (e *DesiredEncoder) Encode(before []byte, d Desired, after []byte) ([]byte, error) {
	cfg := d.Snapshot.Config
	d.Snapshot.Config = config.Config{}
	err := errors.Join(
		e.servers.follow(d.Servers, ChangedKeys(e.servers.values, d.Servers)),
		e.endpoints.follow(d.Endpoints, changedKeys(e.endpoints.values, d.Endpoints, Endpoints.Is)),
		e.denied.follow(d.Denied, ChangedKeys(e.denied.values, d.Denied)),
	)
	if err != nil {
		*e = DesiredEncoder{}
		return nil, err
	}
	if len(d.Servers) > 0 {
		d.Servers = noServer
	}
	if len(d.Endpoints) > 0 {
		d.Endpoints = noEndpoints
	}
	if len(d.Denied) > 0 {
		d.Denied = noDenial
	}
	data, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	texts := append(make([][]byte, 0, len(e.servers.members)+len(e.endpoints.members)+len(e.denied.members)+12), data)
	if len(d.Servers) > 0 { // Only numbers and the empty configuration come before them.
		texts = e.servers.replace(texts, bytes.Index(data, []byte(noServerText)), len(noServerText))
	}
	if len(d.Endpoints) > 0 { // Only names, times and the mark of the denials come after them.
		texts = e.endpoints.replace(texts, bytes.LastIndex(texts[len(texts)-1], []byte(noEndpointsText)), len(noEndpointsText))
	}
	if len(d.Denied) > 0 { // Only names come after them.
		texts = e.denied.replace(texts, bytes.LastIndex(texts[len(texts)-1], []byte(noDenialText)), len(noDenialText))
	}
	return withConfig(before, texts[0], cfg, append(texts[1:], after)...)
}

// objectEncoder keeps the JSON of a map's entries.
type objectEncoder[V any] struct {
	values  map[string]V
	members []objectMember // They are sorted by name, as json.Marshal sorts them.
}

// objectMember is one member of a JSON object. Its text begins with a comma.
type objectMember struct {
	name string
	text []byte
}

// replace puts the object, which is not empty, in place of some bytes of the last text.
func (e *objectEncoder[V]) replace(texts [][]byte, at, length int) [][]byte {
	last := texts[len(texts)-1]
	texts = append(texts[:len(texts)-1], last[:at], []byte("{"), e.members[0].text[1:])
	for _, m := range e.members[1:] {
		texts = append(texts, m.text)
	}
	return append(texts, []byte("}"), last[at+length:])
}

// follow brings the members up to date.
func (e *objectEncoder[V]) follow(values map[string]V, changed iter.Seq[string]) error {
	var added []objectMember
	removed := false
	for name := range changed {
		m := objectMember{name: name}
		if value, stays := values[name]; stays {
			text, err := json.Marshal(value)
			if err != nil {
				return err
			}
			key, _ := json.Marshal(name) // A string always has JSON.
			m.text = slices.Concat([]byte(","), key, []byte(":"), text)
		}
		if at, found := slices.BinarySearchFunc(e.members, m, byMemberName); found {
			e.members[at], removed = m, removed || m.text == nil
		} else {
			added = append(added, m)
		}
	}
	if removed {
		e.members = slices.DeleteFunc(e.members, func(m objectMember) bool { return m.text == nil })
	}
	slices.SortFunc(added, byMemberName)
	end := len(e.members) // The members before it have not been moved yet.
	e.members = append(e.members, added...)
	for i, m := range slices.Backward(added) {
		at, _ := slices.BinarySearchFunc(e.members[:end], m, byMemberName)
		copy(e.members[at+i+1:], e.members[at:end])
		e.members[at+i], end = m, at
	}
	e.values = values
	return nil
}

func byMemberName(a, b objectMember) int { return strings.Compare(a.name, b.name) }

// ChangedKeys yields the keys that were added, changed or removed between two versions of a map of the state. Such a map is never
// changed in place, so the same one needs no comparison.
func ChangedKeys[V comparable](was, is map[string]V) iter.Seq[string] {
	return changedKeys(was, is, func(a, b V) bool { return a == b })
}

func changedKeys[V any](was, is map[string]V, same func(a, b V) bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		if reflect.ValueOf(was).Pointer() == reflect.ValueOf(is).Pointer() {
			return
		}
		removed := len(was)
		for key, value := range is {
			old, known := was[key]
			if known {
				removed--
			}
			if (!known || !same(old, value)) && !yield(key) {
				return
			}
		}
		for key := range was {
			if removed == 0 {
				return
			}
			if _, stays := is[key]; !stays {
				if removed--; !yield(key) {
					return
				}
			}
		}
	}
}
