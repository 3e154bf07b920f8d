package status

import (
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/proxy/observe/recent"
)

const positionFormat = "%x.%x"

// Logs searches the node's recent requests.
func (r *Reporter) Logs(f filter.Filter) *pharosv1.NodeLogsResponse {
	q := recent.Query{
		Owner: f.GetOwner(), Listener: f.Listener, Route: f.Route, Pool: f.Pool, Server: f.Server, ID: f.GetRequestId(),
		Client: f.Client, MinStatus: f.MinStatus, MaxStatus: f.MaxStatus, Failed: f.Errors, Limit: f.Limit,
	}
	if f.GetSince() != nil {
		q.Since = f.GetSince().AsTime()
	}
	if f.GetUntil() != nil {
		q.Until = f.GetUntil().AsTime()
	}
	if f.GetAfter() != "" {
		q.After = new(recent.Position)
		_, _ = fmt.Sscanf(f.GetAfter(), positionFormat, &q.After.Epoch, &q.After.Seq) // Any other text is the start.
	}
	found := r.AccessLog.Recent.Search(q)
	out := &pharosv1.NodeLogsResponse{More: found.More, Next: fmt.Sprintf(positionFormat, found.Next.Epoch, found.Next.Seq)}
	for i := range found.Entries {
		out.Entries = append(out.Entries, logEntry(&found.Entries[i]))
	}
	gap := func(kind, reason string, until time.Time) {
		if !until.IsZero() {
			out.Gaps = append(out.Gaps, &pharosv1.LogGap{Kind: kind, Reason: reason, Until: timestamppb.New(until)})
		}
	}
	gap(filter.GapAll, "restarted", found.Restarted)
	gap(filter.GapErrors, "evicted", found.EvictedFailures)
	gap(filter.GapOthers, "evicted", found.EvictedOthers)
	return out
}

func logEntry(e *recent.Entry) *pharosv1.LogEntry {
	out := &pharosv1.LogEntry{
		Time: timestamppb.New(e.At), Owner: e.Owner, Listener: e.Listener, Route: e.Route, Pool: e.Pool, Server: e.Server,
		Protocol: e.Protocol, Tls: e.Secure, Status: uint32(e.Status), Error: e.Failed, Why: e.Why, Detail: e.Detail,
		User: harmless([]byte(e.User), recent.MaxText), Method: harmless(e.Method, recent.MaxText), Host: harmless(e.Host, recent.MaxText),
		Target: harmless(e.Target, recent.MaxTarget), Agent: harmless(e.Agent, recent.MaxText), RequestId: string(e.ID),
		Tries: uint32(e.Tries), BytesIn: uint64(e.BytesIn), BytesOut: uint64(e.BytesOut), Total: durationpb.New(e.Total),
	}
	if e.Client.Port() != 0 {
		out.Client = e.Client.String()
	} else if e.Client.IsValid() {
		out.Client = e.Client.Addr().String()
	}
	return out
}

// harmless writes the bytes of a client's text that are invalid or not printable as \x1B, so that no reader of the API has to. Dots mark
// a text that has reached the length at which it is cut.
func harmless(text []byte, most int) string {
	var b strings.Builder
	for len(text) > 0 && b.Len() < most {
		r, n := utf8.DecodeRune(text)
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			for _, c := range text[:n] {
				fmt.Fprintf(&b, `\x%02X`, c)
			}
		} else {
			b.Write(text[:n])
		}
		text = text[n:]
	}
	if b.Len() >= most {
		b.WriteString("...")
	}
	return b.String()
}
