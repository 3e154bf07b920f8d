// Package history reads and limits the history of changes in the replicated state, and detects a document that would
// undo them. It does no I/O.
package history

import (
	"iter"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// records returns the records of a history, the newest first, each with a function that lists its changes. The function
// is valid until the next record. Before a gap in the history, the changes of the configuration are unknown.
func records(state fsm.State) iter.Seq2[fsm.Record, func() []diff.Change] {
	return func(yield func(fsm.Record, func() []diff.Change) bool) {
		rewind, oldest := diff.NewRewind(state.Snapshot.Config), state.Oldest()
		// A step may copy a list with the objects of all owners, so the records that nobody asks about take one step together.
		var skipped []diff.Patch
		for _, r := range slices.Backward(state.History) {
			pending := r.Undo != nil && r.Version > oldest
			var before, after config.Config
			changed := func() []diff.Change {
				if pending && rewind.Skip(skipped) == nil { // The patches were made from these configurations, so they fit.
					before, after, _ = rewind.Back(*r.Undo)
					pending, skipped = false, nil
				}
				return changesOf(r, before, after)
			}
			if !yield(r, changed) {
				return
			}
			if pending {
				skipped = append(skipped, *r.Undo)
			}
		}
	}
}

func changesOf(r fsm.Record, before, after config.Config) []diff.Change {
	if r.Servers == nil {
		return diff.Changes(diff.SeenBy(r.Owner, before, after))
	}
	var fields []string
	if r.Servers.State != nil {
		fields = append(fields, "state: "+view.StateWord(*r.Servers.State))
	}
	switch {
	case r.Servers.Weight != nil:
		fields = append(fields, "operator's weight: "+strconv.Itoa(*r.Servers.Weight))
	case r.Servers.ResetWeight:
		fields = append(fields, "operator's weight: none")
	}
	var all []diff.Change
	for _, name := range r.Servers.Servers {
		all = append(all, diff.Change{Kind: diff.KindServer, Name: name, Action: diff.ActionChange, Fields: fields})
	}
	return all
}

// ConfigOf returns the configuration of a version. If that version was merged, only the owner's part is right.
func ConfigOf(past Past, version uint64) (config.Snapshot, error) {
	same := version // The owner's part is the same in this version.
	for _, r := range past.History {
		if r.Version-r.Versions() < version && version < r.Version && r.LastVersionOf(past.owner) <= version {
			same = r.Version
		}
	}
	snapshot, err := past.Config(same)
	if err != nil {
		return snapshot, status.Error(codes.NotFound, err.Error())
	}
	snapshot.Version = version
	return snapshot, nil
}

// MergedSince reports whether changes after a revision that an owner sees have been merged.
func MergedSince(state fsm.State, owner string, revision uint64) bool {
	return slices.ContainsFunc(state.History, func(r fsm.Record) bool {
		if r.Merged == nil || r.Revision <= revision {
			return false
		}
		_, has := r.Merged.Owners[owner]
		return has || owner == config.Platform
	})
}

// Reaches says whether the history of a state goes back to a revision.
func Reaches(state fsm.State, revision uint64) bool {
	oldest := state.Oldest()
	first := slices.IndexFunc(state.History, func(r fsm.Record) bool { return r.Version >= oldest }) // Earlier records are before a gap.
	return revision >= state.Revision || oldest == 0 || first >= 0 && state.History[first].Revision <= revision+1
}

// ParsePage translates the fields for pages into those that the list of changes had first.
func ParsePage(request *pharosv1.HistoryRequest) error {
	if err := listing.CheckPageSize(request.GetPageSize()); err != nil {
		return err
	}
	if request.GetPageSize() > 0 {
		request.Limit = request.GetPageSize()
	}
	if request.GetPageToken() == "" {
		return nil
	}
	revision, err := strconv.ParseUint(request.GetPageToken(), 10, 64)
	if err != nil || revision == 0 {
		return status.Errorf(codes.InvalidArgument, "there is no page %q: use the next_page_token of the previous page", request.GetPageToken())
	}
	request.BeforeRevision = revision
	return nil
}

// Page returns a page of the history without its drains.
func Page(state fsm.State, request *pharosv1.HistoryRequest) *pharosv1.HistoryResponse {
	response := &pharosv1.HistoryResponse{OldestVersion: state.Oldest(), Version: state.Snapshot.Version}
	owner, index := request.GetOwner(), state.Snapshot.Config.Index()
	foreign := func(c diff.Change) bool { return index.OwnerOf(c.Kind, c.Name) != owner }
	response.Trial, response.OwnerTrials = view.RunningTrials(state, owner)
	limit := int(request.GetLimit())
	for r, changed := range records(state) {
		switch {
		case request.Version != nil && r.Version < request.GetVersion():
			return response
		case r.Merged != nil:
			continue
		case request.GetBeforeRevision() > 0 && r.Revision >= request.GetBeforeRevision(), request.Version != nil && r.Version != request.GetVersion():
			continue
		case owner != config.Platform && r.Owner != owner && (r.Servers == nil || r.Owner != config.Platform || !slices.ContainsFunc(changed(), func(c diff.Change) bool { return !foreign(c) })):
			continue
		case limit > 0 && len(response.Records) == limit:
			response.NextPageToken = strconv.FormatUint(response.Records[limit-1].GetRevision(), 10)
			return response
		}
		changes := changed()
		if owner != config.Platform && r.Owner != owner { // The platform's operator has changed servers, and perhaps not only this owner's.
			changes = slices.DeleteFunc(changes, foreign)
		}
		response.Records = append(response.Records, recordView(r, changes))
	}
	return response
}

func recordView(r fsm.Record, changed []diff.Change) *pharosv1.HistoryRecord {
	return &pharosv1.HistoryRecord{
		Version: r.Version, Revision: r.Revision, Time: timestamppb.New(r.At), By: r.By, From: r.From, Comment: r.Comment, Owner: r.Owner, Changes: view.ChangeList(changed),
	}
}

// DrainsOfPage returns the drains between the end of the previous page and the end of this one. The last page
// also has those that are older than all changes.
func DrainsOfPage(drains []audit.Record, history []fsm.Record, request *pharosv1.HistoryRequest, page *pharosv1.HistoryResponse) (out []*pharosv1.AuditRecord) {
	var from, before time.Time // zero: no limit
	if revision := request.GetBeforeRevision(); revision > 0 {
		before = earliestSince(history, revision)
	}
	if records := page.GetRecords(); page.GetNextPageToken() != "" {
		from = earliestSince(history, records[len(records)-1].GetRevision())
	}
	for _, r := range drains {
		if !r.Time.Before(from) && (before.IsZero() || r.Time.Before(before)) {
			out = append(out, view.AuditRecord(r))
		}
	}
	return out
}

// earliestSince returns the earliest time of the changes from a revision on, or zero if there are none. That is not
// always the time of the first one, since the clocks of leaders differ, and pages must not overlap.
func earliestSince(history []fsm.Record, revision uint64) (earliest time.Time) {
	for _, r := range history {
		if r.Revision >= revision && (earliest.IsZero() || r.At.Before(earliest)) {
			earliest = r.At
		}
	}
	return earliest
}
