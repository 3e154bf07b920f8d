package fsm

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/registry"
)

// DesiredEncoder writes one Desired after the other. The JSON of the servers takes longer than all the rest,
// so it writes only those that have changed. The zero value is ready for one goroutine.
type DesiredEncoder struct {
	servers map[string]Server
	members []serverMember // They are sorted by name, as json.Marshal sorts them.
}

// serverMember is one member of the JSON object of the servers. Its text begins with a comma.
type serverMember struct {
	name string
	text []byte
}

// noServer marks the place of the servers, and noServerText is its JSON.
var noServer = map[string]Server{"": {}}

const noServerText = `{"":{"id":""}}`

// Encode appends the JSON of a Desired to before, and then another text. It is the same JSON as
// that of json.Marshal, which takes several times as long.
func (e *DesiredEncoder) Encode(before []byte, d Desired, after []byte) ([]byte, error) {
	config, servers := d.Snapshot.Config, d.Servers
	d.Snapshot.Config = registry.Config{}
	if len(servers) > 0 {
		d.Servers = noServer
	}
	data, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	if len(servers) == 0 {
		return withConfig(before, data, config, after)
	}
	if reflect.ValueOf(servers).Pointer() != reflect.ValueOf(e.servers).Pointer() {
		if err := e.follow(servers); err != nil {
			*e = DesiredEncoder{}
			return nil, err
		}
	}
	head, tail, _ := bytes.Cut(data, []byte(noServerText)) // only numbers and the empty configuration come before it
	texts := append(make([][]byte, 0, len(e.members)+5), []byte("{"), e.members[0].text[1:])
	for _, m := range e.members[1:] {
		texts = append(texts, m.text)
	}
	return withConfig(before, head, config, append(texts, []byte("}"), tail, after)...)
}

// follow brings the members up to date.
func (e *DesiredEncoder) follow(servers map[string]Server) error {
	known := len(e.members)
	e.members = slices.Grow(e.members, max(len(servers)-known, 0))
	for name, server := range servers {
		old, was := e.servers[name]
		if was && old == server {
			continue
		}
		value, err := json.Marshal(server)
		if err != nil {
			return err
		}
		key, _ := json.Marshal(name) // A string always has JSON.
		m := serverMember{name, slices.Concat([]byte(","), key, []byte(":"), value)}
		if at, found := slices.BinarySearchFunc(e.members[:known], m, byMemberName); found {
			e.members[at] = m
		} else {
			e.members = append(e.members, m)
		}
	}
	if len(e.members) > known {
		slices.SortFunc(e.members, byMemberName)
	}
	if len(e.members) > len(servers) {
		e.members = slices.DeleteFunc(e.members, func(m serverMember) bool { _, stays := servers[m.name]; return !stays })
	}
	e.servers = servers
	return nil
}

func byMemberName(a, b serverMember) int { return strings.Compare(a.name, b.name) }
