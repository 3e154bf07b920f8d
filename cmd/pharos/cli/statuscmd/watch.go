package statuscmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// watchView is a change, as "watch" shows it.
type watchView struct {
	Time     *time.Time `json:"time"`
	Kind     string     `json:"kind"`
	Name     string     `json:"name,omitempty"`
	Before   string     `json:"before,omitempty"`
	State    string     `json:"state,omitempty"`
	Reason   string     `json:"reason,omitempty"`
	Node     string     `json:"node,omitempty"`
	Version  uint64     `json:"version"`
	Revision uint64     `json:"revision"`
	By       string     `json:"by,omitempty"`
	Comment  string     `json:"comment,omitempty"`
}

func newWatchCommand(o *cli.Options) *cobra.Command {
	var kinds []string
	var after uint64
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Show each change as it happens",
		Long: `Show each change as it happens, until you press Ctrl-C: a new version of the configuration, an
operation on servers, or a state change of a server, member or VIP, as the queried node sees it.
With -o json, each line is a JSON object.

If the connection is lost, the command reconnects and resumes after the last revision that it
has shown. --after does the same for a later run.`,
		Example: "  pharos watch\n  pharos watch --kind server -o json\n  pharos watch --after 41",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Output == cli.FormatYAML {
				return cli.Usage(cmd, "-o yaml is not possible here: use -o json, which prints a line for each event")
			}
			var from *uint64
			if cmd.Flags().Changed("after") {
				from = &after
			}
			return watch(o, cmd, from, kinds)
		},
	}
	cmd.Flags().StringSliceVar(&kinds, "kind", nil, "show only these kinds: config, operation, server, member, vip")
	cmd.Flags().Uint64Var(&after, "after", 0, "start with what has changed since this revision")
	return cmd
}

// reconnectAfter is how long the command waits before it tries a lost node again.
const reconnectAfter = time.Second

func watch(o *cli.Options, cmd *cobra.Command, after *uint64, kinds []string) error {
	c, err := o.Connect()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	met, told := false, false
	for {
		err := c.Events(cmd.Context(), after, kinds, func(from *uint64) { met, told, after = true, false, from }, func(e *pharosv1.Event) error {
			if revision := e.GetRevision(); after == nil || revision > *after {
				after = &revision
			}
			return showEvent(o, cmd.OutOrStdout(), e)
		})
		var lost *client.Error
		if !met || !errors.As(err, &lost) || !lost.Unreached {
			return err
		}
		if !told {
			fmt.Fprintf(cmd.ErrOrStderr(), "pharos: %v; trying again\n", err)
			told = true
		}
		select {
		case <-time.After(reconnectAfter):
		case <-cmd.Context().Done():
			return err
		}
	}
}

func showEvent(o *cli.Options, w io.Writer, e *pharosv1.Event) error {
	view := watchView{
		Time: cli.Timestamp(e.GetTime()), Kind: e.GetKind(), Name: e.GetName(), Before: e.GetBefore(), State: e.GetState(), Reason: e.GetReason(),
		Node: e.GetNode(), Version: e.GetVersion(), Revision: e.GetRevision(), By: e.GetBy(), Comment: e.GetComment(),
	}
	if o.Output == cli.FormatJSON {
		return json.NewEncoder(w).Encode(view)
	}
	_, err := fmt.Fprintln(w, top.Printable(cli.Time(view.Time)+"  "+view.sentence(), "")) // servers have a say in reasons
	return err
}

// sentence says what has happened.
func (e watchView) sentence() string {
	var words []string
	switch e.Kind {
	case "config":
		words = append(words, fmt.Sprintf("version %d of the configuration", e.Version))
	case "operation":
		words = append(words, "an operation on servers")
	default:
		words = append(words, fmt.Sprintf("%s %s: %s -> %s", e.Kind, e.Name, cmp.Or(e.Before, "not there"), cmp.Or(e.State, "not there")))
	}
	if e.By != "" {
		words = append(words, "by "+e.By)
	}
	if why := cmp.Or(e.Comment, e.Reason); why != "" {
		words = append(words, "("+why+")")
	}
	return strings.Join(words, " ")
}
