// Package heldby changes how a cluster's configuration holds the VIPs in mode arp, for the
// duration of a drill. It is pure: it reads a document and returns a changed one.
package heldby

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/goccy/go-yaml"
)

// ErrNoVIP means that the configuration has no such VIP in mode arp.
var ErrNoVIP = errors.New("the configuration has no such VIP in mode arp")

// Change sets keys under "arp" of the VIP with this address. If the address is not valid, it
// does so for all VIPs in mode arp. Everything else stays the same, in the same order. The
// error wraps ErrNoVIP.
func Change(document []byte, vip netip.Addr, set yaml.MapSlice) ([]byte, error) {
	var root yaml.MapSlice
	if err := yaml.UnmarshalWithOptions(document, &root, yaml.UseOrderedMap()); err != nil {
		return nil, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	if err := keysAreWords(root); err != nil {
		return nil, fmt.Errorf("read the cluster's configuration: %w", err)
	}
	changed := 0
	vips, _ := value(root, "vips").([]any)
	for i := range vips {
		v, ok := vips[i].(yaml.MapSlice)
		if !ok || value(v, "mode") != "arp" || vip.IsValid() && !has(v, vip) {
			continue
		}
		arp, _ := value(v, "arp").(yaml.MapSlice)
		for _, item := range set {
			arp = with(arp, item)
		}
		vips[i] = with(v, yaml.MapItem{Key: "arp", Value: arp})
		changed++
	}
	if changed == 0 {
		return nil, ErrNoVIP
	}
	out, err := yaml.Marshal(root)
	if err != nil {
		return nil, fmt.Errorf("write the changed configuration: %w", err)
	}
	return out, nil
}

// keysAreWords returns an error for a document that is not a configuration. The encoder would
// panic on some of these.
func keysAreWords(v any) error {
	switch v := v.(type) {
	case yaml.MapSlice:
		for _, item := range v {
			if _, ok := item.Key.(string); !ok {
				return fmt.Errorf("the key %v is not a string", item.Key)
			}
			if err := keysAreWords(item.Value); err != nil {
				return err
			}
		}
	case []any:
		for _, item := range v {
			if err := keysAreWords(item); err != nil {
				return err
			}
		}
	}
	return nil
}

// has reports whether a VIP has an address.
func has(vip yaml.MapSlice, address netip.Addr) bool {
	all, _ := value(vip, "addresses").([]any)
	for _, a := range all {
		text, _ := a.(string)
		if parsed, err := netip.ParseAddr(text); err == nil && parsed == address {
			return true
		}
	}
	return false
}

func value(m yaml.MapSlice, key string) any {
	for _, item := range m {
		if item.Key == key {
			return item.Value
		}
	}
	return nil
}

// with returns the map with one key set.
func with(m yaml.MapSlice, item yaml.MapItem) yaml.MapSlice {
	for i := range m {
		if m[i].Key == item.Key {
			m[i].Value = item.Value
			return m
		}
	}
	return append(m, item)
}
