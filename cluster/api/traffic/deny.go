package traffic

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// usualDenial is how long clients are denied if the request does not say.
const usualDenial = time.Hour

// denialWait limits the wait for the members. It is below the time that a command waits for its answer.
const denialWait = 3 * time.Second

// Deny implements pharosv1.ControlServer.
func (s *Service) Deny(ctx context.Context, request *pharosv1.DenyRequest) (response *pharosv1.DenyResponse, err error) {
	defer func() { s.Auditor.LogChange(ctx, "deny", err, "clients", listing.Some(request.GetClients())) }()
	if err := calls.CheckComment(request.GetComment()); err != nil {
		return nil, err
	}
	life := usualDenial
	if request.GetLifetime() != nil {
		life = request.GetLifetime().AsDuration()
	}
	if life < time.Second || life > fsm.MaxDenial {
		return nil, status.Errorf(codes.InvalidArgument, "clients cannot be denied for %v: the duration must be 1s to 365d; to deny them permanently, use the deny setting of a listener", life)
	}
	networks, err := clientNetworks(request.GetClients())
	if err != nil {
		return nil, err
	}
	spared := s.undeniable()
	if !request.GetForce() {
		for _, own := range []string{request.GetOperator(), calls.Address(ctx)} {
			if a, err := netip.ParseAddr(own); err == nil {
				spared = append(spared, protectedAddress{a.Unmap().WithZone(""), "your own address", "use --force to deny it anyway"})
			}
		}
	}
	for _, p := range networks {
		if err := deniable(p, spared); err != nil {
			return nil, err
		}
	}
	texts := listing.Names(networks, netip.Prefix.String)
	if err := s.denied(ctx, fsm.Command{By: calls.Caller(ctx), Deny: &fsm.Deny{Networks: texts, For: life, Why: request.GetComment()}}); err != nil {
		return nil, err
	}
	return &pharosv1.DenyResponse{Denials: denialsOf(s.Cluster.State(), slices.Values(texts))}, nil
}

// Allow implements pharosv1.ControlServer.
func (s *Service) Allow(ctx context.Context, request *pharosv1.AllowRequest) (response *pharosv1.AllowResponse, err error) {
	defer func() { s.Auditor.LogChange(ctx, "allow", err, "clients", listing.Some(request.GetClients())) }()
	networks, err := clientNetworks(request.GetClients())
	if err != nil {
		return nil, err
	}
	response = &pharosv1.AllowResponse{}
	state, now := s.Cluster.State(), time.Now()
	for _, p := range networks {
		if d := denialOf(state, p.String(), now); d != nil {
			response.Ended = append(response.Ended, d)
			continue
		}
		for bits := range p.Bits() {
			if around := netip.PrefixFrom(p.Addr(), bits).Masked(); denialOf(state, around.String(), now) != nil {
				return nil, status.Errorf(codes.NotFound, "%s is denied as a part of %s: allow that network, and deny the rest of it again", clientText(p), around)
			}
		}
		return nil, status.Errorf(codes.NotFound, "%s is not denied: \"pharos deny\" lists the denied clients", clientText(p))
	}
	if err := s.denied(ctx, fsm.Command{By: calls.Caller(ctx), Allow: &fsm.Allow{Networks: listing.Names(networks, netip.Prefix.String)}}); err != nil {
		return nil, err
	}
	return response, nil
}

// ListDenied implements pharosv1.ControlServer.
func (s *Service) ListDenied(context.Context, *pharosv1.ListDeniedRequest) (*pharosv1.ListDeniedResponse, error) {
	state := s.Cluster.State()
	return &pharosv1.ListDeniedResponse{Denials: denialsOf(state, maps.Keys(state.Denied))}, nil
}

// denied submits a change of what is denied, and waits until the live members have carried it out. The change stands
// even if one of them does not answer: status shows a node that is behind.
func (s *Service) denied(ctx context.Context, command fsm.Command) error {
	result, err := s.Leader.Commit(ctx, command)
	if err != nil {
		return err
	}
	s.Peers.AwaitRevision(ctx, result.Revision, denialWait)
	return nil
}

// denialOf returns the denial of a network, or nil if none is in force.
func denialOf(state fsm.State, network string, now time.Time) *pharosv1.Denial {
	d := state.Denied[network]
	if !now.Before(d.Until) {
		return nil
	}
	return &pharosv1.Denial{Clients: network, By: d.By, Comment: d.Why, Since: timestamppb.New(d.Since), Until: timestamppb.New(d.Until), Left: durationpb.New(d.Until.Sub(now).Round(time.Second))}
}

// denialsOf returns the denials of some networks that are in force, sorted by the time at which they end.
func denialsOf(state fsm.State, networks iter.Seq[string]) []*pharosv1.Denial {
	var all []*pharosv1.Denial
	now := time.Now()
	for network := range networks {
		if d := denialOf(state, network, now); d != nil {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b *pharosv1.Denial) int {
		return cmp.Or(a.GetUntil().AsTime().Compare(b.GetUntil().AsTime()), cmp.Compare(a.GetClients(), b.GetClients()))
	})
	return all
}

// clientNetworks reads addresses and networks of clients. An IPv4-mapped IPv6 address stands for the
// IPv4 address, since that is what packets have.
func clientNetworks(texts []string) ([]netip.Prefix, error) {
	switch {
	case len(texts) == 0:
		return nil, status.Error(codes.InvalidArgument, "the address or network of a client is missing")
	case len(texts) > fsm.MaxDenied:
		return nil, status.Errorf(codes.InvalidArgument, "the request names %d clients, but at most %d can be denied: name larger networks, or use deny_files of a listener", len(texts), fsm.MaxDenied)
	}
	var all []netip.Prefix
	known := map[netip.Prefix]bool{}
	for _, text := range texts {
		p, err := netip.ParsePrefix(formats.CIDR(strings.TrimSpace(text)))
		if err != nil {
			a, err := netip.ParseAddr(strings.TrimSpace(text))
			if err != nil || a.Zone() != "" {
				return nil, status.Errorf(codes.InvalidArgument, "%q is not a client: write an address or a network, such as 192.0.2.7, 192.0.2.0/24 or 2001:db8:1::/64", text)
			}
			p = netip.PrefixFrom(a, a.BitLen())
		}
		if p.Addr().Is4In6() {
			if p.Bits() < 96 {
				return nil, status.Errorf(codes.InvalidArgument, "%s contains all IPv4-mapped IPv6 addresses: write IPv4 networks", text)
			}
			p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
		}
		if p = p.Masked(); !known[p] {
			known[p], all = true, append(all, p)
		}
	}
	return all, nil
}

// protectedAddress is an address that must not be denied.
type protectedAddress struct {
	address netip.Addr
	what    string // it is
	remedy  string
}

// undeniable lists the addresses of this cluster and its routers. Nodes drop only packets for VIPs, so
// heartbeats, BGP and BFD would go on; but nobody means to deny them.
func (s *Service) undeniable() []protectedAddress {
	const remedy = "deny the client's address, or a smaller network"
	var all []protectedAddress
	add := func(text, what string) {
		if host, _, err := net.SplitHostPort(text); err == nil {
			text = host
		}
		if a, err := netip.ParseAddr(text); err == nil {
			all = append(all, protectedAddress{a.Unmap().WithZone(""), what, remedy})
		}
	}
	state := s.Cluster.State()
	for _, m := range state.Members {
		add(m.Address, "the address of node "+m.Name)
	}
	for _, m := range s.Liveness.Members() {
		for _, a := range m.Addresses {
			add(a, "an address of node "+m.Name)
		}
	}
	for _, n := range state.Snapshot.Config.Neighbors {
		add(n.Address.String(), "the address of router "+n.Name)
	}
	for _, v := range state.Snapshot.Config.VIPs {
		for _, a := range v.Addresses {
			all = append(all, protectedAddress{a.Unmap(), "an address of VIP " + v.Name, remedy})
		}
	}
	return all
}

// deniable returns an error if a network must not be denied.
func deniable(p netip.Prefix, spared []protectedAddress) error {
	a := p.Addr()
	switch {
	case p.Bits() == 0:
		return status.Errorf(codes.InvalidArgument, "%s contains every client: to serve nobody, drain the nodes or remove the listener", p)
	case a.IsLoopback(), a.IsMulticast(), a.IsUnspecified():
		return status.Errorf(codes.InvalidArgument, "%s is not the address of a client: \"pharos top clients\" shows who causes the load", clientText(p))
	}
	for _, s := range spared {
		switch {
		case !p.Contains(s.address):
		case p.IsSingleIP():
			return status.Errorf(codes.FailedPrecondition, "%s is %s: %s", s.address, s.what, s.remedy)
		default:
			return status.Errorf(codes.FailedPrecondition, "%s contains %s, %s: %s", p, s.address, s.what, s.remedy)
		}
	}
	return nil
}

// clientText writes a network of one address as that address.
func clientText(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}
