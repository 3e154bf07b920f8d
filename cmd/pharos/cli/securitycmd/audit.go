package securitycmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// auditFlags has the flags that select records of the audit log.
type auditFlags struct {
	since, by, node, outcome string
	actions                  []string
	last                     int
	follow                   bool
}

func newAuditCommand(o *cli.Options) *cobra.Command {
	f := &auditFlags{last: 50}
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show the audit log: who did what, on all nodes",
		Long: `Show the latest events of all nodes, the newest last. Each node records what it was asked to
do, by whom, from where, and the outcome. The other nodes keep copies, so the records survive
the loss of a node. You can query any node, even without a quorum.

Read-only calls are not recorded, but the first use of a certificate from an address is
recorded as the action "login". Repeated refusals of the same caller are merged into one
record per hour.

With -o json, each event is one line, for a SIEM or jq. A certificate with the role view is
enough.`,
		Example: `  pharos audit --since 24h --by ann
  pharos audit --outcome refused --last 200
  pharos audit --follow -o json >> /var/log/pharos-audit.jsonl`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			request, err := f.request(cmd, time.Now())
			if err != nil {
				return err
			}
			return f.run(cmd, o, request)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.since, "since", "", "show all events since a time: 24h ago, 2026-12-24 or 2026-12-24T18:00:00Z")
	flags.StringVar(&f.by, "by", "", "only events of this operator or node")
	flags.StringVar(&f.node, "node", "", "only events on this node")
	flags.StringSliceVar(&f.actions, "action", nil, "only these actions, such as apply,drain,login")
	flags.StringVar(&f.outcome, "outcome", "", "only events with this outcome: done, refused or uncertain")
	flags.IntVar(&f.last, "last", f.last, "how many events to show, without --since")
	flags.BoolVar(&f.follow, "follow", false, "keep running, and show new events as they happen")
	return cmd
}

// maxEvents is how many events one answer can have.
const maxEvents = 1000

func (f *auditFlags) request(cmd *cobra.Command, now time.Time) (*pharosv1.AuditLogRequest, error) {
	request := &pharosv1.AuditLogRequest{Node: f.node, By: f.by, Actions: f.actions, Outcome: f.outcome, Limit: maxEvents}
	if f.since != "" {
		if cmd.Flags().Changed("last") {
			return nil, cli.Usage(cmd, "--since shows all events since then, and cannot be used with --last")
		}
		var err error
		request.Since, err = cli.TimeFlag(cmd, "since", f.since, now)
		return request, err
	}
	if f.last < 1 || f.last > maxEvents {
		return nil, cli.Usage(cmd, "--last %d: must be 1 to %d; --since shows more", f.last, maxEvents)
	}
	request.Latest, request.Limit = true, int32(f.last)
	return request, nil
}

const (
	followWait = 20 * time.Second // for one answer, while nothing happens
	followLost = time.Second      // between attempts to reach a node that is down
)

// run shows page after page.
func (f *auditFlags) run(cmd *cobra.Command, o *cli.Options, request *pharosv1.AuditLogRequest) error {
	lost := false // the node has not answered lately
	for first := true; ; {
		var answer *pharosv1.AuditLogResponse
		err := o.Ask(cmd, request.GetWait().AsDuration(), func(ctx context.Context, client *client.Client) (err error) {
			answer, err = client.AuditLog(ctx, request)
			return err
		})
		if unreached := new(client.Error); f.follow && !first && errors.As(err, &unreached) && unreached.Unreached {
			if !lost {
				fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: %v; trying again\n", err)
			}
			lost = true
			select {
			case <-time.After(followLost):
				continue
			case <-cmd.Context().Done():
				return cmd.Context().Err()
			}
		}
		if err != nil {
			return err
		}
		lost = false
		if first {
			for _, u := range answer.GetIncomplete() {
				cli.Printf(cmd.ErrOrStderr(), "pharos: warning: events of %s may be missing: %s\n", u.GetNode(), u.GetReason())
			}
		}
		if err := showEvents(o, cmd, views.EventsOf(answer.GetRecords()), first); err != nil {
			return err
		}
		first = false
		request.After, request.Latest, request.Limit = answer.GetNext(), false, maxEvents
		switch {
		case answer.GetMore():
			request.Wait = nil
		case f.follow:
			request.Wait = durationpb.New(followWait)
		default:
			return nil
		}
	}
}

// showEvents prints some events. The table has its headings only once.
func showEvents(o *cli.Options, cmd *cobra.Command, events []views.Event, first bool) error {
	switch {
	case o.Output == cli.FormatJSON:
		encoder := json.NewEncoder(cmd.OutOrStdout())
		encoder.SetEscapeHTML(false)
		for _, e := range events {
			if err := encoder.Encode(e); err != nil {
				return err
			}
		}
		return nil
	case len(events) == 0 && (!first || !o.AsTable()):
		return nil
	}
	return o.Show(cmd, events, func(w io.Writer) {
		if first {
			cli.Row(w, "TIME", "NODE", "BY", "FROM", "ACTION", "OUTCOME", "DETAILS")
		}
		for _, e := range events {
			cli.Row(w, cli.Time(&e.Time), e.Node, e.By, e.From, e.Action, e.Outcome, e.Details())
		}
	})
}
