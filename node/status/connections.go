package status

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// Connections implements host.Node.
func (r *Reporter) Connections(ctx context.Context, wanted host.ConnectionQuery) (*pharosv1.ConnectionsResponse, error) {
	q := census.Query(wanted)
	var old census.Result
	var unlisted int
	asked := make(chan struct{})
	go func() {
		defer close(asked)
		old, unlisted = r.Reconciler.RetiredConnections(q)
	}()
	all, err := r.Proxy.Connections(ctx, q)
	if err == nil {
		err = r.addKernelFlows(&all, q)
	}
	if <-asked; err != nil {
		return nil, err
	}
	all.Merge(old, q.Limit)
	return describeConnections(r.Self.Name, q, all, unlisted), nil
}

func (r *Reporter) addKernelFlows(to *census.Result, q census.Query) error {
	c, index := census.New(q, 0), r.Reconciler.View().Config.Index()
	err := r.Forwarding.Flows(func(f forward.Flow) {
		one := census.Connection{Client: f.Client, Protocol: "tcp", State: census.Open, Listener: f.Service, Server: f.Server, Kernel: true}
		if f.Protocol == forward.UDP {
			one.Protocol = "udp"
		}
		if f.Opening {
			one.State = census.Connecting
		} else if f.Closing {
			one.State = census.Closing
		}
		// A flow to a removed server may be from a time when another owner had the port.
		if l := index.Listener(f.Service); l != nil && !f.Removed {
			one.Owner, one.Pool = l.Owner, l.Pool
		}
		c.Add(&one)
	})
	c.AddTo(to)
	return err
}

// describeConnections converts a node's result. inOld counts the connections that its old processes could not list.
func describeConnections(node string, q census.Query, r census.Result, inOld int) *pharosv1.ConnectionsResponse {
	out := &pharosv1.ConnectionsResponse{Total: uint64(r.Total)}
	for _, c := range r.Connections {
		one := &pharosv1.Connection{
			Node: node, Client: c.Client.String(), Protocol: c.Protocol, Tls: c.TLS, State: string(c.State), Owner: c.Owner, Listener: c.Listener,
			Route: c.Route, Pool: c.Pool, Server: strings.ToValidUTF8(c.Server, "\uFFFD"), Requests: uint32(c.Requests), Kernel: c.Kernel, OldProcess: c.OldProcess,
		}
		if c.Behind.IsValid() {
			one.ForwardedFor = c.Behind.String()
		}
		if !c.Kernel {
			one.Age = durationpb.New(c.Age)
		}
		if !c.Kernel && (c.Requests > 0 || !strings.HasPrefix(c.Protocol, "HTTP/")) {
			one.BytesIn, one.BytesOut = new(uint64(c.BytesIn)), new(uint64(c.BytesOut))
		}
		out.Connections = append(out.Connections, one)
	}
	unlisted := func(n int, reason, where string) {
		if n == 0 {
			return
		}
		u := &pharosv1.UnlistedConnections{Node: node, Reason: reason, Message: "there may be more connections " + where}
		if q.Owner == "" { // The number includes those of other owners.
			u.Count, u.Message = uint64(n), fmt.Sprintf("connections %s are only counted, and not filtered: %d", where, n)
		}
		out.Unlisted = append(out.Unlisted, u)
	}
	if q.Owner == "" && q.Pool == "" && q.Server == "" { // They have no pool yet, and their number would show other owners' traffic.
		unlisted(r.Opening, "opening", "that are still opening, as in a TLS handshake,")
	}
	unlisted(inOld, "old_process", "in a process from before an upgrade")
	return out
}
