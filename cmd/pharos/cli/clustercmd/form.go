package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// conflictGrace is how long a new peer waits for one that agrees with it, before it takes a conflict for its own mistake.
const conflictGrace = 2 * time.Second

type formView struct {
	ClusterID string   `json:"cluster_id,omitempty"` // empty: the node waits for its peers
	Name      string   `json:"name"`
	Address   string   `json:"address"`
	Changed   bool     `json:"changed"`
	Waiting   string   `json:"waiting_for,omitempty"`
	Running   bool     `json:"running,omitempty"` // a service that waited has started the node
	Warnings  []string `json:"warnings,omitempty"`
}

// form carries out "pharos init --peers".
func form(o *cli.Options, cmd *cobra.Command, in formation.Input) error {
	if member, err := setup.HasIdentity(o.Dir); err != nil {
		return err
	} else if member {
		return tellMember(o, cmd, in)
	}
	if !formation.Blank(o.Dir) && !formation.Committing(o.Dir) {
		return fmt.Errorf("%s has the data of a node, but not its keys: restore them, or empty the directory and use \"pharos join\"", o.Dir)
	}
	s, warnings, err := formSettings(o, cmd, in)
	if err != nil {
		return err
	}
	held := placeHeld(o.Dir)
	withdraw, err := formation.Request(o.Dir, s)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), o.Timeout)
	defer cancel()
	watch := formWatch{peers: len(s.Peers), started: time.Now(), log: cmd.ErrOrStderr()}
	view := formView{Name: s.Name, Address: s.Address.String(), Changed: true, Warnings: warnings}
	switch err := formation.Form(ctx, o.Dir, s, watch.report); {
	case err != nil && ctx.Err() == nil:
		return errors.Join(err, withdraw())
	case err != nil && watch.last.Conflict() != nil:
		return errors.Join(watch.last.Conflict(), withdraw())
	case err != nil:
		view.Waiting = watch.last.Awaited()
	default:
		if view.ClusterID, err = setup.ClusterID(o.Dir); err != nil {
			return err
		}
		o.NoteEvent(cmd, "init", "cluster "+view.ClusterID)
		view.Running = held && awaitStart(cmd.Context(), view.Address)
		if view.Running && !awaitLeader(o, cmd, view.Address) {
			view.Warnings = append(view.Warnings, "the cluster has no leader yet: start the other nodes")
		}
		if warning := views.QuorumWarningFor(len(s.Peers), len(s.Peers)); warning != "" {
			view.Warnings = append(view.Warnings, warning)
		}
	}
	return o.Show(cmd, view, func(w io.Writer) { view.tell(w, o.Dir, held) })
}

func (v formView) tell(w io.Writer, dir string, held bool) {
	switch {
	case v.ClusterID != "":
		fmt.Fprintf(w, "Node %s is a member of the new cluster %s.\n\n", v.Name, v.ClusterID)
		tellStart(w, dir, held, v.Running)
	case held:
		fmt.Fprintf(w, "There is no cluster yet. Node %s waits for %s.\n\nThe service keeps waiting, and forms the cluster when all peers answer.\n", v.Name, v.Waiting)
	default:
		fmt.Fprintf(w, "There is no cluster yet. Node %s waits for %s.\n\nIt forms the cluster when it runs and all peers answer. ", v.Name, v.Waiting)
		tellStart(w, dir, false, false)
	}
	for _, warning := range v.Warnings {
		views.Warn(w, warning)
	}
}

// formSettings reads and checks everything that can be checked without the peers.
func formSettings(o *cli.Options, cmd *cobra.Command, in formation.Input) (s formation.Settings, warnings []string, err error) {
	piped := in.ConfigFile == "-"
	if piped {
		in.ConfigFile = ""
	}
	if s, err = in.Read(o.Dir); err == nil && piped {
		s.Document.File, s.Document.Text, err = cli.ReadDocument(cmd, "-")
	}
	if err != nil || s.Document.Text == nil {
		return s, nil, err
	}
	config, err := s.Document.Check()
	if errs, ok := errors.AsType[diag.FieldErrors](err); ok {
		err = &client.Error{Message: fmt.Sprintf("the document has %d error(s)", len(errs)), FieldErrors: errs}
	}
	return s, advice.For(config), err
}

// formWatch reports the progress, and decides when a conflict is an error of this node. A node that was there first,
// or that others agree with, keeps waiting for the one with the mistake.
type formWatch struct {
	peers   int
	started time.Time
	log     io.Writer
	last    formation.Progress
	settled bool // the grace is over
}

func (w *formWatch) report(p formation.Progress) error {
	graceEnds := !w.settled && time.Since(w.started) >= conflictGrace
	w.settled = w.settled || graceEnds
	if p.Exists || 2*len(p.Conflicts) > w.peers || graceEnds && len(p.Conflicts) > 0 && len(p.Ready) == 0 {
		return p.Conflict()
	}
	if graceEnds || w.settled && p.Awaited() != w.last.Awaited() {
		fmt.Fprintf(w.log, "Waiting for %s\n", strings.TrimPrefix(p.Awaited(), "its "))
	}
	w.last = p
	return nil
}

// tellMember answers a second run, which changes nothing.
func tellMember(o *cli.Options, cmd *cobra.Command, in formation.Input) error {
	file, err := nodefile.Load(o.Dir)
	if err != nil {
		return err
	}
	view := formView{Name: file.Name, Address: file.Address}
	if view.ClusterID, err = setup.ClusterID(o.Dir); err != nil {
		return err
	}
	var peers []netip.AddrPort
	if len(in.Peers) > 0 {
		if peers, err = formation.ParsePeers(in.Peers); err != nil {
			return err
		}
	}
	if known := formation.PeersOf(file); peers != nil && !slices.Equal(peers, known) && !slices.Equal(peers, presentMembers(o, cmd)) {
		return fmt.Errorf("%s is already a member of cluster %s, with the peers %s: nothing was changed; add or replace nodes with \"pharos join\"",
			file.Name, view.ClusterID, formation.List(known))
	}
	if _, err := formation.Finish(o.Dir); err != nil {
		return err
	}
	return o.Show(cmd, view, func(w io.Writer) {
		fmt.Fprintf(w, "Node %s is already a member of cluster %s. Nothing was changed.\n", view.Name, view.ClusterID)
		if in.ConfigFile != "" {
			fmt.Fprintln(w, `To change its configuration, use "pharos apply".`)
		}
	})
}

// presentMembers returns the addresses of the members, or nil if this machine's node does not answer.
func presentMembers(o *cli.Options, cmd *cobra.Command) (members []netip.AddrPort) {
	_ = cli.Call(o, cmd, (*client.Client).Status, &pharosv1.StatusRequest{}, func(status *pharosv1.StatusResponse) (err error) {
		var addresses []string
		for _, m := range status.GetMembers() {
			addresses = append(addresses, m.GetControlAddress())
		}
		members, err = formation.ParsePeers(addresses)
		return err
	})
	return members
}

// awaitLeader waits until a new cluster takes changes, so that the next command of a script can rely on it.
func awaitLeader(o *cli.Options, cmd *cobra.Command, address string) bool {
	return o.AskAt(cmd, address, 0, func(ctx context.Context, c *client.Client) error {
		ctx, cancel := context.WithTimeout(ctx, startWait)
		defer cancel()
		for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
			if status, _ := c.Status(ctx, &pharosv1.StatusRequest{}); status.GetLeader() != "" {
				return nil
			}
		}
		return ctx.Err()
	}) == nil
}
