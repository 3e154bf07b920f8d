package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// ChangedSince reports whether an owner's part of the configuration may have changed since a version.
func ChangedSince(state fsm.State, owner string, version uint64) bool {
	if version == state.Snapshot.Version {
		return false
	}
	return version > state.Snapshot.Version || version < state.Oldest() ||
		slices.ContainsFunc(state.History, func(r fsm.Record) bool {
			return r.LastVersionOf(owner) > version && (r.Merged != nil || !state.IsMigration(r.Version))
		})
}

// CheckUndo returns an error if a configuration that was made from an earlier version would change what has changed
// since. It does not matter who has changed it, since several people and programs may use one certificate or token.
func CheckUndo(state fsm.State, owner string, from uint64, cfg config.Config) error {
	if from >= state.Snapshot.Version {
		return nil
	}
	wanted := map[[2]string]diff.Change{}
	for _, c := range diff.Changes(state.Snapshot.Config, state.Renewed(cfg)) {
		wanted[[2]string{c.Kind, c.Name}] = c
	}
	if len(wanted) == 0 {
		return nil
	}
	merged := func(r fsm.Record) bool { return r.Merged != nil && r.LastVersionOf(owner) > from }
	if from < state.Oldest() || slices.ContainsFunc(state.History, merged) {
		return status.Errorf(codes.FailedPrecondition, "the document is based on version %d, and the history no longer shows what has changed since: "+
			"get the current version, %d, and make your change there; or add --force to replace it", from, state.Snapshot.Version)
	}
	var lost []string
	for r, changed := range records(state) {
		if r.Version <= from {
			break
		}
		if r.LastVersionOf(owner) <= from || state.IsMigration(r.Version) {
			continue
		}
		var undone []string
		for _, c := range changed() {
			if next, touched := wanted[[2]string{c.Kind, c.Name}]; touched {
				if text, overwritten := overwrites(next, c); overwritten {
					undone = append(undone, text)
				}
			}
		}
		if len(undone) > 0 {
			lost = append(lost, fmt.Sprintf("version %d, by %s at %s%s: %s", r.Version, r.By, r.At.Format(time.DateTime), Commented(r.Comment), listing.Some(undone)))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "the document is based on version %d, and would undo what was changed since:\n  %s\nnothing was changed: "+
		"get the current version, %d, and make your change there; or add --force to replace it", from, strings.Join(lost, "\n  "), state.Snapshot.Version)
}

// overwrites reports whether a change of an object replaces a part of an earlier one, and describes that part.
func overwrites(next, earlier diff.Change) (text string, overwritten bool) {
	text = strings.Join([]string{earlier.Action, earlier.Kind, earlier.Name}, " ")
	if next.Action != diff.ActionChange || earlier.Action == diff.ActionRemove {
		return text, true
	}
	keyOf := func(field string) string {
		key, _, _ := strings.Cut(field, ": ")
		return key
	}
	keys := map[string]bool{}
	for _, field := range next.Fields {
		keys[keyOf(field)] = true
	}
	fields := slices.DeleteFunc(slices.Clone(earlier.Fields), func(field string) bool { return !keys[keyOf(field)] })
	return text + " (" + listing.Some(fields) + ")", len(fields) > 0
}

// Commented returns a comment in parentheses, or "" if there is none.
func Commented(comment string) string {
	if comment == "" {
		return ""
	}
	return fmt.Sprintf(" (%q)", comment)
}
