package fsm

import (
	"bytes"
	"encoding/json"
	"reflect"

	"github.com/pharos-lb/pharos/cluster/registry"
)

// DesiredEncoder writes one Desired after the other. Most changes keep the map of the servers, whose
// JSON takes longer than all the rest, so it remembers that. The zero value is ready for one goroutine.
type DesiredEncoder struct {
	servers map[string]Server
	text    []byte // of servers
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
		text, err := json.Marshal(servers)
		if err != nil {
			return nil, err
		}
		e.servers, e.text = servers, text
	}
	head, tail, _ := bytes.Cut(data, []byte(noServerText)) // only numbers and the empty configuration come before it
	return withConfig(before, head, config, e.text, tail, after)
}
