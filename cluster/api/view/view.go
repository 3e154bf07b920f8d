// Package view converts the replicated state into the messages of the API that several services send.
package view

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Changes lists the changes from one configuration to another.
func Changes(from, to config.Config) []*pharosv1.Change { return ChangeList(diff.Changes(from, to)) }

// ChangesOf is like Changes for a change by an owner, and shows nothing of other owners.
func ChangesOf(owner string, from, to config.Config) []*pharosv1.Change {
	return Changes(diff.SeenBy(owner, from, to))
}

// ChangeList converts a list of changes.
func ChangeList(all []diff.Change) []*pharosv1.Change {
	var list []*pharosv1.Change
	for _, c := range all {
		list = append(list, &pharosv1.Change{Kind: c.Kind, Name: c.Name, Action: c.Action, Fields: c.Fields})
	}
	return list
}

// AuditRecord converts a record of the audit log.
func AuditRecord(r audit.Record) *pharosv1.AuditRecord {
	return &pharosv1.AuditRecord{
		Id: r.ID, Time: timestamppb.New(r.Time), Node: r.Node, By: r.By, Role: r.Role, Owner: r.Owner, From: r.From, Action: r.Action, Object: r.Object,
		Outcome: r.Outcome, Reason: r.Reason, VersionBefore: r.Before, Version: r.Version, Comment: r.Comment, Count: r.Count,
		Drill: r.Drill, Target: r.Target, Until: Time(r.Until), First: Time(r.Since),
	}
}

// Time converts a time that may be unset. It returns nil for the zero time.
func Time(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// MaxWeight is the largest weight of a server.
const MaxWeight = fsm.MaxWeight

// The names of the states that an operator can set for a server.
const (
	StateReady       = "READY"
	StateDraining    = "DRAINING"
	StateMaintenance = "MAINTENANCE"
)

// StateWord returns the name of a server's state in the API.
func StateWord(s fsm.ServerState) string {
	switch s {
	case fsm.ServerReady:
		return StateReady
	case fsm.ServerDraining:
		return StateDraining
	case fsm.ServerMaintenance:
		return StateMaintenance
	}
	return string(s) // a state from a newer version
}

// Servers returns the servers of a state, in the order of the configuration.
func Servers(state fsm.State) []*pharosv1.Server {
	var list []*pharosv1.Server
	for _, p := range state.Snapshot.Config.Pools {
		for _, server := range p.AllServers() {
			operated := state.Servers[fsm.ServerName(p.Name, server.Name)]
			host, port := server.Address.Split()
			weight := cmp.Or(server.Weight, new(1))
			list = append(list, &pharosv1.Server{
				Id: operated.ID, Pool: p.Name, Name: server.Name,
				Address: host, Port: uint32(port),
				Weight: int32(*cmp.Or(operated.Weight, weight)), ConfiguredWeight: int32(*weight), Backup: server.Backup, Zone: server.Zone,
				OperatorState: StateWord(operated.State), Created: Time(operated.Created),
			})
		}
	}
	return list
}

// NamedServers does the same as Servers, for the servers with these names.
func NamedServers(state fsm.State, names []string) []*pharosv1.Server {
	wanted := map[string]bool{} // It has servers and their pools.
	for _, name := range names {
		pool, _, _ := strings.Cut(name, "/")
		wanted[name], wanted[pool] = true, true
	}
	var pools []config.Pool
	for _, p := range state.Snapshot.Config.Pools {
		if wanted[p.Name] {
			pools = append(pools, p)
		}
	}
	state.Snapshot.Config.Pools = pools
	return slices.DeleteFunc(Servers(state), func(s *pharosv1.Server) bool { return !wanted[fsm.ServerName(s.GetPool(), s.GetName())] })
}

// Registry says how the cluster follows the registry's database, or returns nil if there is none.
func Registry(state fsm.State) *pharosv1.RegistryStatus {
	c := state.Snapshot.Config
	if c.Registry == nil {
		return nil
	}
	follow := cmp.Or(state.Follow, &fsm.Follow{})
	out := &pharosv1.RegistryStatus{
		Mode: string(c.Registry.Mode), Read: Time(follow.Read), Failure: follow.Failure, Skipped: follow.Skipped, SkippedRows: int32(follow.Bad),
	}
	for _, p := range c.Pools {
		source := p.Source()
		if source == "" {
			continue
		}
		rows, known := state.Rows[source]
		pool := &pharosv1.RegistryPool{Name: p.Name, Servers: int32(len(rows.Servers))}
		if known {
			pool.Changed = timestamppb.New(rows.Changed)
		}
		if w, waits := follow.Waiting[source]; waits {
			pool.Waiting = poolChange(w, rows.Servers)
		}
		out.Pools = append(out.Pools, pool)
	}
	return out
}

func poolChange(w fsm.Waiting, now map[string]fsm.Row) *pharosv1.PoolChange {
	out := &pharosv1.PoolChange{Id: w.ID, Since: timestamppb.New(w.Since), Removed: w.Change.Gone}
	for _, address := range slices.Sorted(maps.Keys(w.Change.Set)) {
		if _, there := now[address]; there {
			out.Changed = append(out.Changed, address)
		} else {
			out.Added = append(out.Added, address)
		}
	}
	return out
}
