package clustercmd

import (
	"cmp"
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

// form carries out "pharos init --peers". old is the node that the directory has, or nil. replace is the value of --replace.
func form(o *cli.Options, cmd *cobra.Command, in formation.Input, old *occupant, replace string) error {
	read := func(in formation.Input) (formation.Settings, error) { return in.Read(o.Dir) }
	if old != nil {
		if stays, err := keepMember(old, in, replace); stays || err != nil {
			return err
		}
		read = formation.Input.ReadAlone
	} else if err := blank(o.Dir); err != nil {
		return err
	}
	s, warnings, err := formSettings(cmd, in, read)
	if err == nil && old != nil {
		if err = hasAddress(s.Address.String()); err == nil {
			err = old.replace()
		}
	}
	if err != nil {
		formation.Complain(cmd.Context(), in, err)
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
	members, err := formation.Form(ctx, o.Dir, s, func(p formation.Progress) error {
		if formation.Changed(o.Dir, s) {
			return formation.ErrChanged
		}
		return watch.report(p)
	})
	conflict := watch.last.Conflict()
	switch ended := watch.gaveUp || ctx.Err() != nil; {
	case errors.Is(err, formation.ErrChanged):
		return err
	case err != nil && ended && conflict != nil && !watch.last.PortTaken:
		// The peers may be the ones with the mistake, so the settings stay.
		return fmt.Errorf("%w. This machine keeps waiting with these settings: "+
			"run the corrected command on each machine that has a mistake", conflict)
	case err != nil && (!ended || conflict != nil):
		if ended {
			err = conflict
		}
		formation.Complain(cmd.Context(), in, err)
		return errors.Join(err, withdraw())
	case err != nil:
		view.Waiting = watch.last.Awaited()
	default:
		if view.ClusterID, err = setup.ClusterID(o.Dir); err != nil {
			return err
		}
		o.NoteEvent(cmd, "init", "cluster "+view.ClusterID)
		view.Running = held && awaitStart(cmd.Context(), view.Address)
		view.Warnings = formedWarnings(o, cmd, s, members, view.Running)
		if warning := views.QuorumWarningFor(len(s.Peers), len(s.Peers)); warning != "" {
			view.Warnings = append(view.Warnings, warning)
		}
	}
	return o.Show(cmd, view, func(w io.Writer) { view.tell(w, o.Dir, held) })
}

// blank returns an error if dir has parts of a node.
func blank(dir string) error {
	member, err := setup.HasIdentity(dir)
	switch {
	case err != nil:
		return err
	case member:
		_, fileErr := nodefile.Load(dir)
		_, identityErr := setup.ClusterID(dir)
		return cmp.Or(fileErr, identityErr, errors.New("this machine has just become a member of a cluster: repeat the command"))
	case !formation.Blank(dir) && !formation.Committing(dir):
		return fmt.Errorf("%s has the data of a node, but not its keys: restore them, or empty the directory and use \"pharos join\"", dir)
	}
	return nil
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
func formSettings(
	cmd *cobra.Command, in formation.Input, read func(formation.Input) (formation.Settings, error),
) (s formation.Settings, warnings []string, err error) {
	piped := in.ConfigFile == "-"
	if piped {
		in.ConfigFile = ""
	}
	if s, err = read(in); err == nil && piped {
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

// formWatch reports the progress, and decides when a conflict ends the command. A node that was there first,
// or that others agree with, keeps waiting for the one with the mistake.
type formWatch struct {
	peers   int
	started time.Time
	log     io.Writer
	last    formation.Progress
	settled bool // the grace is over
	gaveUp  bool
}

func (w *formWatch) report(p formation.Progress) error {
	graceEnds := !w.settled && time.Since(w.started) >= conflictGrace
	w.settled = w.settled || graceEnds
	if p.Exists || 2*len(p.Conflicts) > w.peers || graceEnds && len(p.Conflicts) > 0 && len(p.Ready) == 0 {
		w.last, w.gaveUp = p, true
		return p.Conflict()
	}
	if graceEnds || w.settled && p.Awaited() != w.last.Awaited() {
		fmt.Fprintf(w.log, "Waiting for %s\n", strings.TrimPrefix(p.Awaited(), "its "))
	}
	w.last = p
	return nil
}

// keepMember answers a command on a member, and changes nothing. It returns false and no error if the node is to be replaced.
func keepMember(old *occupant, in formation.Input, replace string) (stays bool, err error) {
	if replace == old.cluster {
		return false, nil
	}
	o, cmd, known := old.o, old.cmd, formation.PeersOf(old.file)
	differs := old.differs(in)
	if len(in.Peers) > 0 {
		peers, err := formation.ParsePeers(in.Peers)
		if err != nil {
			return true, err
		}
		differs = differs || !slices.Equal(peers, known) && !slices.Equal(peers, presentMembers(o, cmd))
	}
	if differs && old.unused() {
		return false, nil
	}
	if differs {
		return true, fmt.Errorf("%s is already a member of cluster %s, with the peers %s: nothing was changed; "+
			"add nodes with \"pharos join\"; %s",
			old.file.Name, old.cluster, formation.List(known), old.hint())
	}
	if _, err := formation.Finish(o.Dir); err != nil {
		return true, err
	}
	view := formView{ClusterID: old.cluster, Name: old.file.Name, Address: old.file.Address}
	return true, o.Show(cmd, view, func(w io.Writer) {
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
