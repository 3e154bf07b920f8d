package tracecontext

import (
	"bytes"
	"slices"
)

// The limits for tracestate that is passed on (sections "list" and "tracestate Limits").
const (
	maxMembers = 32
	maxState   = 512 // characters
	longMember = 128 // characters; longer members are dropped first
)

// State combines the values of all fields tracestate into one, within the limits. The result is empty if there is
// nothing to pass on. If one member is invalid, the whole value is dropped.
func State(values ...[]byte) []byte {
	var members [][]byte
	for _, v := range values {
		for member := range bytes.SplitSeq(v, []byte(",")) {
			if member = bytes.Trim(member, " \t"); len(member) == 0 {
				continue // The list may have empty members.
			}
			if !isMember(member) {
				return nil
			}
			members = append(members, member)
		}
	}
	members = members[:min(len(members), maxMembers)]
	length := len(members) - 1
	for _, m := range members {
		length += len(m)
	}
	if length > maxState {
		members = slices.DeleteFunc(members, func(m []byte) bool {
			long := length > maxState && len(m) > longMember
			if long {
				length -= len(m) + 1
			}
			return long
		})
	}
	for length > maxState {
		last := len(members) - 1
		length -= len(members[last]) + 1
		members = members[:last]
	}
	return bytes.Join(members, []byte(","))
}

// isMember reports whether a member has a key and a value (sections "Key" and "Value").
func isMember(member []byte) bool {
	key, value, found := bytes.Cut(member, []byte("="))
	if !found || len(key) == 0 || len(key) > 256 || len(value) == 0 || len(value) > 256 {
		return false
	}
	for i, c := range key {
		letter := c >= 'a' && c <= 'z' || c >= '0' && c <= '9'
		if !letter && (i == 0 || bytes.IndexByte([]byte("_-*/@"), c) < 0) {
			return false
		}
	}
	return !slices.ContainsFunc(value, func(c byte) bool { return c < ' ' || c > '~' || c == '=' })
}
