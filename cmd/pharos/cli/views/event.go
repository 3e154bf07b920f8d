package views

import (
	"fmt"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Event is one record of the audit log. With -o json, it is one line.
type Event struct {
	ID            uint64     `json:"id"` // It increases with each record of a node.
	Time          time.Time  `json:"time"`
	Node          string     `json:"node"`
	By            string     `json:"by,omitempty"`
	Role          string     `json:"role,omitempty"`
	Owner         string     `json:"owner,omitempty"`
	From          string     `json:"from,omitempty"`
	Action        string     `json:"action"`
	Object        string     `json:"object,omitempty"`
	Outcome       string     `json:"outcome"`
	Reason        string     `json:"reason,omitempty"`
	VersionBefore *uint64    `json:"version_before,omitempty"`
	Version       uint64     `json:"version,omitempty"`
	Comment       string     `json:"comment,omitempty"`
	Count         uint64     `json:"count,omitempty"`  // If the record summarizes several events, this is their number.
	First         *time.Time `json:"first,omitempty"`  // The first of those events happened at this time.
	Drill         string     `json:"drill,omitempty"`  // the ID of the drill
	Target        string     `json:"target,omitempty"` // the node that has the fault
	Until         *time.Time `json:"until,omitempty"`  // when the drill or the fault expires, unless it is renewed
}

// EventsOf converts records of the audit log.
func EventsOf(records []*pharosv1.AuditRecord) (out []Event) {
	for _, r := range records {
		view := Event{
			ID: r.GetId(), Time: r.GetTime().AsTime(), Node: r.GetNode(), By: r.GetBy(), Role: r.GetRole(), Owner: r.GetOwner(), From: r.GetFrom(), Action: r.GetAction(), Object: r.GetObject(),
			Outcome: r.GetOutcome(), Reason: r.GetReason(), Version: r.GetVersion(), Comment: r.GetComment(), Count: r.GetCount(), First: cli.Timestamp(r.GetFirst()),
			Drill: r.GetDrill(), Target: r.GetTarget(), Until: cli.Timestamp(r.GetUntil()),
		}
		if r.GetVersion() > 0 {
			view.VersionBefore = &r.VersionBefore
		}
		out = append(out, view)
	}
	return out
}

// Details puts into words what has no column of its own.
func (v Event) Details() string {
	var details []string
	add := func(format string, args ...any) { details = append(details, fmt.Sprintf(format, args...)) }
	if v.Owner != "" {
		add("owner %s", v.Owner)
	}
	if v.Object != "" {
		add("%s", v.Object)
	}
	if v.Version > 0 {
		add("version %d", v.Version)
	}
	if v.Drill != "" {
		add("drill %s", v.Drill)
	}
	if v.Until != nil {
		add("until %s", cli.Time(v.Until))
	}
	if v.Reason != "" {
		add("%s", v.Reason)
	}
	if v.Comment != "" {
		add("\"%s\"", v.Comment)
	}
	if v.Count > 0 && v.First != nil {
		add("%d times since %s", v.Count, cli.Time(v.First))
	}
	return strings.NewReplacer("\t", " ", "\n", " ").Replace(strings.Join(details, "; "))
}
