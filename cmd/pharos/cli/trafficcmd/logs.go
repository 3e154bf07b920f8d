package trafficcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

func newLogsCommand(o *cli.Options) *cobra.Command {
	request := &pharosv1.LogsRequest{}
	var since, until string
	var follow bool
	cmd := &cobra.Command{
		Use:   "logs",
		Short: "Show recent requests of all nodes, in time order",
		Long: `Show the latest requests that match, from all nodes, the newest last. TCP connections and UDP
flows are included if their listener has access_log: true.

Each node keeps about a million entries in memory, and errors longest. Standard error says
which entries a node no longer has, which node did not answer, and whether --limit has cut
the list. Only the role admin sees query strings.

With -o json, each entry is one line.`,
		Example: `  pharos logs --client 192.0.2.7 --status 5xx --since 10m
  pharos logs --request-id 9f2c41d07be34a6e8d1f5c2a7b90e3d4 -o wide
  pharos logs --server app/app1 --status error --follow`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			now := time.Now()
			if request.Since, err = cli.TimeFlag(cmd, "since", since, now); err != nil {
				return err
			}
			if request.Until, err = cli.TimeFlag(cmd, "until", until, now); err != nil {
				return err
			}
			switch {
			case follow && until != "":
				return cli.Usage(cmd, "--follow shows new entries, and cannot be used with --until")
			case request.GetLimit() < 1 || request.GetLimit() > filter.MaxLimit:
				return cli.Usage(cmd, "--limit %d: must be 1 to %d", request.GetLimit(), filter.MaxLimit)
			}
			if follow { // Ctrl-C is its normal end.
				ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
				defer stop()
				cmd.SetContext(ctx)
			}
			return (&logReader{o: o, cmd: cmd, request: request, follow: follow}).run()
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&request.Client, "client", "", "only this client: an address or a network")
	flags.StringVar(&request.Status, "status", "", `only this status: 502, 5xx, or "error" for 5xx and all that a node or a server broke off`)
	flags.StringVar(&since, "since", "", "only entries since a time: 10m ago, 2026-12-24 or 2026-12-24T18:00:00Z")
	flags.StringVar(&until, "until", "", "only entries before a time")
	flags.StringVar(&request.RequestId, "request-id", "", "only the request with this ID")
	flags.StringVar(&request.Listener, "listener", "", "only this listener")
	flags.StringVar(&request.Route, "route", "", "only this route: NAME or LISTENER/NAME")
	flags.StringVar(&request.Pool, "pool", "", "only this pool")
	flags.StringVar(&request.Server, "server", "", "only this server: NAME or POOL/NAME")
	flags.StringVar(&request.Node, "node", "", "only this node")
	flags.Int32Var(&request.Limit, "limit", filter.UsualLimit, "how many of the latest entries to show")
	flags.BoolVarP(&follow, "follow", "f", false, "keep running, and show new entries")
	return cmd
}

const (
	followWait  = 20 * time.Second       // for one answer, while nothing happens
	followPause = 250 * time.Millisecond // between answers, so that steady traffic comes in batches
	followLost  = time.Second            // between attempts to reach a node that is down
)

// logReader is one run of "pharos logs".
type logReader struct {
	o       *cli.Options
	cmd     *cobra.Command
	request *pharosv1.LogsRequest
	follow  bool

	headed bool     // The table's headings are printed.
	silent []string // the nodes that are missing in the last answer
}

func (r *logReader) run() error {
	for lost := false; ; {
		var answer *pharosv1.LogsResponse
		err := r.o.Ask(r.cmd, r.request.GetWait().AsDuration(), func(ctx context.Context, client *client.Client) (err error) {
			answer, err = client.Logs(ctx, r.request)
			return err
		})
		pause := followPause
		switch failed, ok := errors.AsType[*client.Error](err); {
		case r.follow && r.cmd.Context().Err() != nil:
			return nil
		case ok && failed.Unreached && r.request.GetAfter() != "":
			if !lost {
				r.note("warning: %v; trying again", err)
			}
			lost, pause = true, followLost
		case err != nil:
			return err
		default:
			if err := r.show(answer); err != nil || !r.follow {
				return err
			}
			r.request.After, r.request.Limit, r.request.Wait = answer.GetNext(), filter.MaxLimit, durationpb.New(followWait)
			if lost = false; answer.GetMore() {
				pause = 0
			}
		}
		select {
		case <-time.After(pause):
		case <-r.cmd.Context().Done():
			return nil
		}
	}
}

func (r *logReader) note(format string, args ...any) {
	fmt.Fprintln(r.cmd.ErrOrStderr(), "pharos:", top.Printable(fmt.Sprintf(format, args...), ""))
}

// show prints the entries of an answer, and then what they lack.
func (r *logReader) show(answer *pharosv1.LogsResponse) error {
	entries, first := cli.Map(answer.GetEntries(), logEntryOf), r.request.GetAfter() == ""
	if err := r.print(entries); err != nil {
		return err
	}
	switch {
	case first && answer.GetMore():
		r.note("--limit %d has cut the list: raise it, or see earlier entries with --until %s", r.request.GetLimit(), entries[0].Time.Format(time.RFC3339Nano))
	case r.follow || len(entries) > 0:
	case r.request.GetRequestId() != "":
		r.note("no entry matches; requests have IDs only if their listener has request_id")
	default:
		r.note("no entry matches")
	}
	for _, g := range answer.GetGaps() {
		r.note("%s", g.GetMessage())
	}
	silent := cli.Map(answer.GetUnasked(), (*pharosv1.Unasked).GetNode)
	for _, u := range answer.GetUnasked() {
		if !slices.Contains(r.silent, u.GetNode()) {
			r.note("warning: %s is not included: %s", u.GetNode(), u.GetReason())
		}
	}
	for _, node := range r.silent {
		if !slices.Contains(silent, node) {
			r.note("%s is no longer missing", node)
		}
	}
	r.silent = silent
	return nil
}

func (r *logReader) print(entries []logEntry) error {
	switch {
	case r.o.Output == cli.FormatJSON:
		encoder := json.NewEncoder(r.cmd.OutOrStdout())
		encoder.SetEscapeHTML(false)
		for _, e := range entries {
			if err := encoder.Encode(e); err != nil {
				return err
			}
		}
		return nil
	case len(entries) == 0 && (r.follow || r.o.AsTable()):
		return nil
	}
	// No cell of the narrow table has a space, so an entry is never broken into several lines.
	return r.o.Show(r.cmd, entries, func(w io.Writer) {
		row := func(narrow []any, wide ...any) {
			if r.o.Output == cli.FormatWide {
				narrow = append(narrow, wide...)
			}
			cli.Row(w, narrow...)
		}
		if !r.headed {
			row([]any{"TIME", "NODE", "CLIENT", "STATUS", "WHY", "DURATION", "ROUTE", "SERVER", "METHOD", "TARGET"}, "OWNER", "REQUEST ID", "TRIES", "IN", "OUT", "USER", "AGENT")
		}
		r.headed = true
		for _, e := range entries {
			status := ""
			if e.Status > 0 {
				status = strconv.Itoa(int(e.Status))
			}
			row([]any{
				e.Time.Format("2006-01-02T15:04:05.000Z"), e.Node, e.Client, status, e.Why, cli.Duration(e.total), within(e.Listener, e.Route), within(e.Pool, e.Server),
				cmp.Or(e.Method, e.Protocol), e.Host + e.Target,
			}, e.Owner, e.RequestID, e.Tries, e.BytesIn, e.BytesOut, e.User, e.Agent)
		}
	})
}

func within(parent, name string) string { return strings.TrimSuffix(parent+"/"+name, "/") }

// logEntry has the field names of the access log.
type logEntry struct {
	Time      time.Time `json:"time"`
	Node      string    `json:"node"`
	Owner     string    `json:"owner,omitempty"`
	Listener  string    `json:"listener"`
	Client    string    `json:"client,omitempty"`
	Protocol  string    `json:"protocol"`
	TLS       bool      `json:"tls,omitempty"`
	User      string    `json:"user,omitempty"`
	Method    string    `json:"method,omitempty"`
	Host      string    `json:"host,omitempty"`
	Target    string    `json:"target,omitempty"`
	Agent     string    `json:"agent,omitempty"`
	Status    uint32    `json:"status,omitempty"`
	Route     string    `json:"route,omitempty"`
	Pool      string    `json:"pool,omitempty"`
	Server    string    `json:"server,omitempty"`
	Tries     uint32    `json:"tries,omitempty"`
	BytesIn   uint64    `json:"bytes_in"`
	BytesOut  uint64    `json:"bytes_out"`
	TotalMS   float64   `json:"total_ms"`
	Why       string    `json:"why,omitempty"`
	Detail    string    `json:"detail,omitempty"`
	RequestID string    `json:"request_id,omitempty"`
	Error     bool      `json:"error,omitempty"`

	total time.Duration
}

func logEntryOf(e *pharosv1.LogEntry) logEntry {
	total := e.GetTotal().AsDuration()
	return logEntry{
		Time: e.GetTime().AsTime(), Node: e.GetNode(), Owner: e.GetOwner(), Listener: e.GetListener(), Client: e.GetClient(), Protocol: e.GetProtocol(), TLS: e.GetTls(),
		User: e.GetUser(), Method: e.GetMethod(), Host: e.GetHost(), Target: e.GetTarget(), Agent: e.GetAgent(), Status: e.GetStatus(),
		Route: e.GetRoute(), Pool: e.GetPool(), Server: e.GetServer(), Tries: e.GetTries(), BytesIn: e.GetBytesIn(), BytesOut: e.GetBytesOut(),
		TotalMS: float64(total.Microseconds()) / 1000, total: total, Why: e.GetWhy(), Detail: e.GetDetail(), RequestID: e.GetRequestId(), Error: e.GetError(),
	}
}
