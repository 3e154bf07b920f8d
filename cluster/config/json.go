package config

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// The JSON of a Config is stored in the Raft log and in its snapshots, so the names and forms
// of its fields must not change. It has the same structure as the YAML. Reading is strict,
// whatever the options of the decoder are: an unknown field comes from a newer version, and if
// it were ignored, the replicas would differ.

// MarshalJSON writes a configuration.
func (c Config) MarshalJSON() ([]byte, error) { return c.AppendJSON(nil) }

// AppendJSON appends the JSON of a configuration to dst, and then some other texts. All these may
// have several MB, which are copied only once.
func (c Config) AppendJSON(dst []byte, after ...[]byte) ([]byte, error) {
	known := jsonCache.load()
	parts, next, fresh, err := c.marshal(known)
	if err != nil {
		return nil, err
	}
	if fresh {
		jsonCache.latest.Store(&generations{now: next, before: known.now})
	}
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	for _, text := range after {
		size += len(text)
	}
	if cap(dst)-len(dst) < size { // with the race detector, slices.Grow would allocate twice
		dst = append(make([]byte, 0, len(dst)+size+size/64), dst...) // a buffer that is used again has room for a small change
	}
	for _, part := range parts {
		dst = append(dst, part...)
	}
	for _, text := range after {
		dst = append(dst, text...)
	}
	return dst, nil
}

// marshal writes a configuration in parts, using the cached JSON of its objects. It returns them as a table,
// and whether some of them are new.
func (c Config) marshal(known generations) (b []string, next cacheTable, fresh bool, err error) {
	objects := len(c.VIPs) + len(c.Neighbors) + len(c.Certificates) + len(c.Listeners) + len(c.Pools)
	b, next = append(make([]string, 0, 2*objects+64), "{"), newCacheTable(objects)
	s := schema.Of(reflect.TypeFor[Config]())
	for i := range s.Fields {
		f := &s.Fields[i]
		value := reflect.ValueOf(c).Field(f.Index)
		if value.IsZero() && !f.Always {
			continue
		}
		if len(b) > 1 {
			b = append(b, ",")
		}
		b = append(b, `"`, f.Key, `":`)
		var added bool
		switch f.Key {
		case "vips":
			b, added, err = appendList(b, f.Key, c.VIPs, known, next)
		case "neighbors":
			b, added, err = appendList(b, f.Key, c.Neighbors, known, next)
		case "certificates":
			b, added, err = appendList(b, f.Key, c.Certificates, known, next)
		case "listeners":
			b, added, err = appendList(b, f.Key, c.Listeners, known, next)
		case "pools":
			b, added, err = appendList(b, f.Key, c.Pools, known, next)
		case "owners":
			b, added, err = appendList(b, f.Key, c.Owners, known, next)
		default:
			var text []byte
			text, err = yamldoc.AppendJSON(nil, schema.EncodeValue(value, f))
			b = append(b, string(text))
		}
		if err != nil {
			return nil, next, false, err
		}
		fresh = fresh || added
	}
	return append(b, "}"), next, fresh, nil
}

// UnmarshalJSON reads what MarshalJSON of this or an older version wrote. It fills in no
// defaults. Unknown fields are an error. It checks the types of values, but not the values
// themselves.
func (c *Config) UnmarshalJSON(data []byte) error {
	if read, ok := readKnown(data); ok {
		*c = read
		return nil
	}
	return (*Subset)(c).UnmarshalJSON(data)
}

// readConfig reads a whole configuration. If that fails, it returns the exact reason.
func readConfig(data []byte) (Config, error) {
	n, err := yamldoc.ReadJSON(data)
	if err != nil {
		return Config{}, fmt.Errorf("read a configuration: %w", err)
	}
	var read Config
	if r := schema.Decode(n, &read, schema.Options{}); len(r.Errors) > 0 {
		return Config{}, fmt.Errorf("read a configuration: %w", r.Errors)
	}
	return read, nil
}

// Subset is some objects of a configuration. Its JSON has the form of a Config, but is not cached, since a few
// objects must not evict all the others.
type Subset Config

// MarshalJSON writes the objects.
func (p Subset) MarshalJSON() ([]byte, error) {
	parts, _, _, err := Config(p).marshal(generations{})
	return []byte(strings.Join(parts, "")), err
}

// UnmarshalJSON reads objects as strictly as that of Config.
func (p *Subset) UnmarshalJSON(data []byte) error {
	c, err := readConfig(data)
	if err == nil {
		*p = Subset(c)
	}
	return err
}
