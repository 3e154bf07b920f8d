package logs

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// cursor is what a caller has seen. The caller keeps it, so any node can continue.
type cursor struct {
	Began  time.Time         `json:"b"` // of the first call
	Nodes  map[string]string `json:"n"` // the positions of the nodes that have answered since then
	First  []string          `json:"f"` // the nodes that answered the first call
	Silent []string          `json:"s"` // the nodes that did not answer the last one
}

// parseCursor reads a cursor, or starts one if the text is empty.
func parseCursor(text string) (*cursor, error) {
	if text == "" {
		return &cursor{Began: time.Now().UTC(), Nodes: map[string]string{}}, nil
	}
	var c cursor
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &c) != nil || c.Nodes == nil {
		return nil, status.Error(codes.InvalidArgument, `"after" is invalid: it must be the field "next" of an earlier answer`)
	}
	return &c, nil
}

func (c *cursor) text() string {
	data, _ := json.Marshal(c) // It has only texts and a valid time.
	return base64.RawURLEncoding.EncodeToString(data)
}

// continueAt makes a request ask a node for what the caller has not seen. For a node that missed the first call, that is
// what has ended since then.
func (c *cursor) continueAt(node string, request *pharosv1.LogsRequest) {
	if request.After = c.Nodes[node]; request.After == "" {
		request.After = filter.Start
	}
	if !slices.Contains(c.First, node) && request.GetSince().AsTime().Before(c.Began) {
		request.Since = timestamppb.New(c.Began)
	}
}

// noteSilent reports whether other nodes are silent than before.
func (c *cursor) noteSilent(unasked []*pharosv1.Unasked) (changed bool) {
	before := c.Silent
	c.Silent = listing.Names(unasked, (*pharosv1.Unasked).GetNode)
	return !slices.Equal(before, c.Silent)
}
