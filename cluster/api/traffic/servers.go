package traffic

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// operation converts a request into a command.
func operation(request *pharosv1.OperateServersRequest) (*fsm.OperateServers, error) {
	o := &fsm.OperateServers{Servers: request.GetServers(), ResetWeight: request.GetResetWeight()}
	switch request.GetState() {
	case "":
	case view.StateReady:
		o.State = new(fsm.ServerReady)
	case view.StateDraining:
		o.State = new(fsm.ServerDraining)
	case view.StateMaintenance:
		o.State = new(fsm.ServerMaintenance)
	default:
		return nil, status.Errorf(codes.InvalidArgument, "the state %q is unknown: it must be %s, %s or %s", request.GetState(), view.StateReady, view.StateDraining, view.StateMaintenance)
	}
	if request.Weight != nil {
		o.Weight = new(int(request.GetWeight()))
	}
	return o, nil
}

// OperateServers implements pharosv1.ControlServer.
func (s *Service) OperateServers(ctx context.Context, request *pharosv1.OperateServersRequest) (response *pharosv1.OperateServersResponse, err error) {
	defer func() {
		attrs := []any{"servers", request.GetServers(), "revision", response.GetRevision()}
		if request.GetState() != "" {
			attrs = append(attrs, "state", request.GetState())
		}
		if request.Weight != nil {
			attrs = append(attrs, "weight", request.GetWeight())
		}
		if request.GetResetWeight() {
			attrs = append(attrs, "reset_weight", true)
		}
		if request.GetForce() {
			attrs = append(attrs, "force", true)
		}
		s.Auditor.LogChange(ctx, "operate_servers", err, attrs...)
	}()
	timeout, err := calls.WaitTimeout(request.GetWaitTimeout())
	if err != nil {
		return nil, err
	}
	if (request.GetUntilIdle() || request.GetUntilHealthy()) && !request.GetWait() {
		return nil, status.Error(codes.InvalidArgument, "until_idle and until_healthy can only be used with wait")
	}
	o, err := operation(request)
	if err != nil {
		return nil, err
	}
	note, err := calls.Note(ctx, request.GetComment())
	if err != nil {
		return nil, err
	}
	if o.Servers, err = s.serversOn(ctx, request.GetOwner(), o.Servers); err != nil {
		return nil, err
	}
	note.Owner = soleOwner(s.Cluster.State().Snapshot.Config.Index(), o.Servers)
	var allowed func(fsm.State) error
	out := outage.TakenOutBy(o, s.Cluster.State())
	if request.GetForce() {
		out = nil
	}
	if len(out) > 0 || request.GetOwner() != config.Platform {
		// The change is made only in the state that this has seen, so no other owner can have taken a name meanwhile.
		allowed = func(state fsm.State) error {
			if err := checkOwn(state, request.GetOwner(), o.Servers); err != nil {
				return err
			}
			return s.MayTakeOut(ctx, state, out)
		}
	}
	result, err := s.Leader.Operate(ctx, fsm.Command{By: calls.Caller(ctx), Note: note, OperateServers: o}, allowed)
	if err := cmp.Or(err, apierr.Refused(result.Err())); err != nil {
		return nil, err
	}
	response = &pharosv1.OperateServersResponse{Revision: result.Revision}
	deadline := time.Now().Add(timeout)
	if request.GetWait() {
		response.Nodes = s.Peers.AwaitRevision(ctx, result.Revision, timeout)
	}
	if request.GetUntilIdle() || request.GetUntilHealthy() {
		response.Unasked = s.awaitServers(ctx, deadline, func(all outage.Statuses, reasons map[string]string) bool {
			if request.GetUntilIdle() {
				response.InFlight = all.InFlight(o.Servers)
				noteUnattended(reasons, all)
			}
			if request.GetUntilHealthy() {
				response.Unhealthy = all.Unhealthy(o.Servers)
			}
			return response.InFlight == 0 && len(response.Unhealthy) == 0
		})
	}
	response.Servers = view.NamedServers(s.Cluster.State(), o.Servers)
	return response, nil
}

// within returns a state whose configuration has only what an owner may see.
func within(state fsm.State, owner string) fsm.State {
	state.Snapshot.Config = scope.Of(owner, state.Snapshot.Config).Config()
	return state
}

// checkOwn returns an error unless an owner has all these servers. The state machine's own would suggest foreign names.
func checkOwn(state fsm.State, owner string, names []string) error {
	if owner == config.Platform {
		return nil
	}
	own := listing.Names(view.Servers(within(state, owner)), func(s *pharosv1.Server) string { return fsm.ServerName(s.GetPool(), s.GetName()) })
	has := listing.Set(own)
	if i := slices.IndexFunc(names, func(name string) bool { return !has[name] }); i >= 0 {
		return listing.Known("server", names[i], own)
	}
	return nil
}

// soleOwner returns the owner of all these servers, whose history then shows the change. If they have several, it is the platform.
func soleOwner(index *config.Index, names []string) string {
	if owners := slices.Compact(listing.Names(names, func(name string) string { return index.OwnerOf("server", name) })); len(owners) == 1 {
		return owners[0]
	}
	return config.Platform
}

// ListServers implements pharosv1.ControlServer.
func (s *Service) ListServers(ctx context.Context, request *pharosv1.ListServersRequest) (*pharosv1.ListServersResponse, error) {
	state := within(s.Cluster.State(), request.GetOwner())
	if err := listing.Known("pool", request.GetPool(), listing.Names(state.Snapshot.Config.Pools, func(p config.Pool) string { return p.Name })); err != nil {
		return nil, err
	}
	servers, next, err := serverPage(view.Servers(state), request)
	if err != nil {
		return nil, err
	}
	nodes, err := s.Peers.SelectedNodes(request.GetNode())
	if err != nil {
		return nil, err
	}
	answers, missing := s.Statuses.OfNamed(ctx, nodes)
	response := &pharosv1.ListServersResponse{Revision: state.Revision, Unasked: missing, NextPageToken: next}
	seen := map[string]map[string]*pharosv1.ServerStatus{}
	for node, answer := range answers {
		seen[node] = outage.ByServer(answer)
	}
	for _, server := range servers {
		for _, node := range nodes {
			if servers, ok := seen[node]; ok {
				st := servers[fsm.ServerName(server.GetPool(), server.GetName())] // nil if the node does not have it yet
				server.Nodes = append(server.Nodes, &pharosv1.ServerOnNode{Node: node, Status: st})
			}
		}
		response.Servers = append(response.Servers, server)
	}
	return response, nil
}

// serverPage returns the servers that a request is for, and the token of the next page. A token is
// the name of the last server before the page, so that it stays right when other servers come and
// go.
func serverPage(all []*pharosv1.Server, request *pharosv1.ListServersRequest) (page []*pharosv1.Server, next string, err error) {
	if err := listing.CheckPageSize(request.GetPageSize()); err != nil {
		return nil, "", err
	}
	if request.GetPool() != "" {
		all = slices.DeleteFunc(all, func(s *pharosv1.Server) bool { return s.GetPool() != request.GetPool() })
	}
	if last := request.GetPageToken(); last != "" {
		i := slices.IndexFunc(all, func(s *pharosv1.Server) bool { return fsm.ServerName(s.GetPool(), s.GetName()) == last })
		if i < 0 {
			return nil, "", listing.NoPage(last)
		}
		all = all[i+1:]
	}
	size := int(request.GetPageSize())
	if size == 0 || len(all) <= size {
		return all, "", nil
	}
	last := all[size-1]
	return all[:size], fsm.ServerName(last.GetPool(), last.GetName()), nil
}

// serversOn replaces each machine in a list by the names of its servers in all pools that an owner may see. A machine is an IP
// address or a host name.
func (s *Service) serversOn(ctx context.Context, owner string, list []string) (names []string, err error) {
	var resolved map[string]*pharosv1.ServerStatus
	state := within(s.Cluster.State(), owner)
	for _, machine := range list {
		if strings.Contains(machine, "/") {
			names = append(names, machine)
			continue
		}
		if resolved == nil {
			resolved = outage.ByServer(s.Node.Status(ctx))
		}
		found := false
		for _, server := range view.Servers(state) {
			name := fsm.ServerName(server.GetPool(), server.GetName())
			here, elsewhere := sameHost(server.GetAddress(), machine), false
			if !here {
				here, elsewhere = resolvesTo(resolved[name], machine)
			}
			if here && elsewhere {
				return nil, status.Errorf(codes.FailedPrecondition,
					"%s is one of several machines that server %s stands for; nothing was changed: take it out where that server's addresses come from, and name the other servers as POOL/SERVER", machine, name)
			}
			if found = found || here; here && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if !found {
			return nil, status.Errorf(codes.NotFound, "no server has the address %q: write POOL/SERVER, or an IP address or host name without a port, as \"pharos server list\" shows them", machine)
		}
	}
	return names, nil
}

// resolvesTo reports whether a server with a host name has an address on a machine, and whether it has others of that family.
func resolvesTo(server *pharosv1.ServerStatus, machine string) (here, elsewhere bool) {
	want, err := netip.ParseAddr(strings.Trim(machine, "[]"))
	if err != nil {
		return false, false
	}
	for _, a := range server.GetAddresses() {
		if at, err := netip.ParseAddrPort(a.GetAddress()); err == nil && at.Addr().Is4() == want.Is4() {
			here, elsewhere = here || at.Addr() == want, elsewhere || at.Addr() != want
		}
	}
	return here, elsewhere
}

func sameHost(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(strings.Trim(b, "[]"))
	if errX == nil && errY == nil {
		return x == y
	}
	return a != "" && strings.EqualFold(strings.TrimSuffix(a, "."), strings.TrimSuffix(b, "."))
}
