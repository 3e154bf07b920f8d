package client

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/config"
)

// Config returns the newest configuration that the node knows, with the objects of all owners. A client that acts for
// an owner gets only that owner's part.
func (c *Client) Config(ctx context.Context) (config.Snapshot, error) { return c.ConfigOf(ctx, nil) }

// ConfigOf returns the configuration that a version had; nil stands for the newest one.
func (c *Client) ConfigOf(ctx context.Context, version *uint64) (config.Snapshot, error) {
	return c.ConfigWith(ctx, version, "", "")
}

// ConfigWith is like ConfigOf, but the node may leave out what Select does not need for a kind and a name.
func (c *Client) ConfigWith(ctx context.Context, version *uint64, kind, name string) (config.Snapshot, error) {
	answer, err := c.Get(ctx, &pharosv1.GetRequest{Version: version, Kind: kind, Name: name, AllOwners: true})
	if err != nil {
		return config.Snapshot{}, err
	}
	snapshot := config.Snapshot{Version: answer.GetVersion()}
	if err := snapshot.Config.UnmarshalJSON(answer.GetConfigJson()); err != nil {
		return config.Snapshot{}, fmt.Errorf("read the configuration from the node at %s: %w", c.Address(), err)
	}
	return snapshot, nil
}

// Document returns the newest configuration that the node knows as a YAML document.
func (c *Client) Document(ctx context.Context) ([]byte, error) { return c.DocumentOf(ctx, nil) }

// DocumentOf returns the configuration that a version had as a YAML document; nil stands for the
// newest one.
func (c *Client) DocumentOf(ctx context.Context, version *uint64) ([]byte, error) {
	answer, err := c.Get(ctx, &pharosv1.GetRequest{Document: true, Version: version})
	return answer.GetDocument(), err
}

// AnnouncementsOf returns the announcements in a node's answer, whether it is brief or not. Those
// of a brief answer have no attributes, and share their reasons.
func AnnouncementsOf(n *pharosv1.NodeRoutingResponse) []*pharosv1.Announcement {
	b := n.GetBrief()
	if b == nil {
		return n.GetAnnouncements()
	}
	var all []*pharosv1.Announcement
	for _, a := range b.GetAddresses() {
		for i, neighbor := range a.GetNeighbors() {
			if i >= len(a.GetAnnounced()) || i >= len(a.GetReasons()) || int(neighbor) >= len(b.GetNeighbors()) || int(a.GetReasons()[i]) >= len(b.GetReasons()) {
				break // no node answers so
			}
			all = append(all, &pharosv1.Announcement{
				Vip: a.GetVip(), Prefix: a.GetPrefix(), Neighbor: b.GetNeighbors()[neighbor], Announced: a.GetAnnounced()[i],
				Reasons: b.GetReasons()[a.GetReasons()[i]].GetReasons(),
			})
		}
	}
	return all
}

// Events calls begun when the node has accepted the call, and each for each event, until the
// connection is lost or each returns an error. after is the revision of the last event that the
// caller has; nil stands for now. begun gets the value with which a later call misses no change, also at another node.
func (c *Client) Events(ctx context.Context, after *uint64, kinds []string, begun func(after *uint64), each func(*pharosv1.Event) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request := &pharosv1.WatchRequest{AfterRevision: after, Kinds: kinds}
	if err := c.owner.address(ctx, pharosv1.Control_Watch_FullMethodName, request); err != nil {
		return err
	}
	n, unreached := c.nodes.choose(ctx, stagger)
	if unreached != nil {
		return unreached
	}
	var refused error // by each
	err := c.nodes.watched(ctx, n.node, func(ctx context.Context) error {
		stream, err := pharosv1.NewControlClient(n.node).Watch(c.nodes.withToken(ctx), request)
		if err == nil {
			if header, _ := stream.Header(); header != nil {
				if since, err := strconv.ParseUint(strings.Join(header.Get(transport.SinceHeader), ""), 10, 64); err == nil {
					after = &since
				}
				begun(after)
			}
		}
		for err == nil && refused == nil {
			var event *pharosv1.Event
			if event, err = stream.Recv(); err == nil {
				refused = each(event)
			}
		}
		return err
	})
	if refused != nil {
		return refused
	}
	return explain(err, n.address)
}
