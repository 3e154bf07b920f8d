package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/nodefile"
)

type recoverView struct {
	Node    string `json:"node"`
	Address string `json:"address"`           // control address of this node
	From    string `json:"from,omitempty"`    // the member that let it rejoin; none with --alone
	Version uint64 `json:"version,omitempty"` // version of the cluster's configuration; with --alone
	Aside   string `json:"aside"`             // directory of the old log
	Forgot  bool   `json:"forgot,omitempty"`  // join tokens and revocations of operators may be lost
}

func newRecoverCommand(o *cli.Options) *cobra.Command {
	var alone, yes bool
	var token string
	cmd := &cobra.Command{
		Use:   "recover [MEMBER]",
		Short: "Repair a node's Raft log, or a cluster that has lost its quorum",
		Long: `Rejoin this machine's node to its cluster, with a new Raft log. The node keeps its
name, certificate and configuration. If it is running, it keeps serving traffic, and
switches to the new log automatically.

A node that has lost its voting record must not vote. So another member first
takes its vote away, until it has copied the log. The command uses the member at the
address MEMBER, or any member that this node knows. The other members must have a
quorum without this node. A node that is no longer a member needs --token, and gets a
new certificate.

With --alone, the cluster is re-created with this node as its only member. Use this
for a single-node cluster, or when the quorum is permanently lost.
The command shows what it will do and asks for confirmation, unless --yes is given.
Changes that this node had not received are lost. If its log is damaged, join tokens
and operator revocations may also be lost.

Run --alone on the member with the newest configuration (see "pharos status"). Every
other member must then rejoin: run "pharos token create" on this node, and
"pharos recover MEMBER --token TOKEN" on that member.`,
		Example: "  pharos recover\n  pharos recover 10.0.1.2\n  pharos recover --alone",
		Args:    cli.Args(0, 1, "the address of a member, or nothing"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if alone && (len(args) > 0 || token != "") {
				return cli.Usage(cmd, "--alone cannot be used with a MEMBER or --token")
			}
			if token != "" && len(args) == 0 {
				return cli.Usage(cmd, "--token needs the address of the member that created it")
			}
			config, err := nodefile.Load(o.Dir)
			if err != nil {
				return err
			}
			err = datadir.Recoverable(o.Dir)
			runs := errors.Is(err, datadir.ErrRunning)
			if err != nil && !(runs && (alone || token != "")) {
				return err
			}
			r := &recovery{o: o, cmd: cmd, config: config, token: token, runs: runs, yes: yes}
			view := recoverView{Node: config.Name, Address: config.Address}
			if alone {
				err = r.alone(&view)
			} else {
				err = r.rejoin(args, &view)
			}
			if err != nil {
				return err
			}
			how := "rejoined through " + view.From
			if alone {
				how = "re-created the cluster with this node as its only member"
			}
			o.NoteEvent(cmd, "recover", how)
			return o.Show(cmd, view, view.tell)
		},
	}
	cmd.Flags().BoolVar(&alone, "alone", false, "re-create the cluster with this node as its only member; changes that it has not received are lost")
	cmd.Flags().BoolVar(&yes, "yes", false, "with --alone, do not ask for confirmation")
	cmd.Flags().StringVar(&token, "token", "", "a join token, for a node that is no longer a member")
	return cmd
}

func (v recoverView) tell(w io.Writer) {
	if v.From != "" {
		fmt.Fprintf(w, "%s has rejoined the cluster through %s, and copies the log from there.\n", v.Node, v.From)
	} else {
		fmt.Fprintf(w, "%s is now the only member of its cluster, with version %d of the configuration.\n", v.Node, v.Version)
		if v.Forgot {
			fmt.Fprintln(w, "Join tokens and revocations of operators may be lost: check \"pharos operator list\", and revoke them again.")
		}
		fmt.Fprintf(w, "To bring another node back, run this on it, with a token from \"pharos token create\":\n\npharos recover %s --token TOKEN\n\n", v.Address)
	}
	fmt.Fprintf(w, "If the node is not running, start it. The old log is in %s: delete it when everything works.\n", v.Aside)
}

// recovery is the state of one run of the command.
type recovery struct {
	o      *cli.Options
	cmd    *cobra.Command
	config nodefile.Config
	token  string // join token; empty: none yet
	runs   bool   // the node runs, and its log works
	yes    bool   // do not ask
	stays  bool   // the node has lost only its vote, and needs no join
}

const (
	// lookFor limits a call to a node that may be down.
	lookFor  = 5 * time.Second
	lookEach = 200 * time.Millisecond
	// silentTries is how often a silent node is asked. A busy machine can miss the time limit of one handshake.
	silentTries = 4
)

// look calls question with a client of a node that may be down. It may do so several times.
func (r *recovery) look(address string, question func(context.Context, *client.Client) error) (err error) {
	for range silentTries {
		if err = r.lookOnce(address, question); !errors.Is(err, errSilent) {
			break
		}
	}
	return err
}

func (r *recovery) lookOnce(address string, question func(context.Context, *client.Client) error) error {
	c, err := client.DialDir(r.o.Dir, address, client.Quick)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(r.cmd.Context(), lookFor)
	defer cancel()
	start := time.Now()
	err = question(ctx, c)
	// gRPC has one code for a handshake that times out and for one that a stranger refuses. Only the time tells them apart.
	if answer := new(client.Error); errors.As(err, &answer) && answer.Unreached && time.Since(start) > time.Second {
		if conn, failure := (&net.Dialer{Timeout: lookFor}).DialContext(r.cmd.Context(), "tcp", cli.WithPort(address)); failure == nil {
			_ = conn.Close()
			return fmt.Errorf("nothing was changed: the node at %s %w: try again, or stop that node first", address, errSilent)
		}
	}
	return err
}

// errSilent says that a node is overloaded or hangs. It is not lost, and its cluster may still work.
var errSilent = errors.New("accepts connections, but does not answer")

// others returns the control addresses of other members: those in the node file and, if
// this node is running, those that it knows to be alive. With suspects, it adds those that seem dead to this node.
// The error is that of the call to this node.
func (r *recovery) others(suspects bool) (all []string, err error) {
	all = slices.Clone(r.config.Peers)
	for start := time.Now(); time.Since(start) < lookFor; time.Sleep(lookEach) { // it may only just have started
		err = r.look(r.config.Address, func(ctx context.Context, client *client.Client) error {
			answer, err := client.Members(ctx, &pharosv1.MembersRequest{})
			for _, m := range answer.GetMembers() {
				if m.GetAlive() || suspects {
					all = append(all, m.GetControlAddress())
				}
			}
			return err
		})
		slices.Sort(all)
		all = slices.DeleteFunc(slices.Compact(all), func(a string) bool { return a == "" || a == r.config.Address })
		if err != nil || len(all) > 0 {
			break
		}
	}
	return all, err
}

// rejoin makes this node a member without a vote, and creates an empty log.
func (r *recovery) rejoin(args []string, view *recoverView) error {
	asked := []string{}
	if len(args) > 0 {
		asked = append(asked, cli.WithPort(args[0]))
	} else if asked, _ = r.others(false); len(asked) == 0 {
		return fmt.Errorf("%s does not know the address of another member: run \"pharos recover ADDRESS\" with one; if there is no other member, read about --alone in \"pharos recover --help\"", r.config.Name)
	}
	announced, err := reachAgain(r.cmd.Context(), r.o.Dir, r.config, asked)
	if err != nil {
		return err
	}
	defer announced.Stop()
	if r.runs { // with its old log, it must not become a voter for a moment
		status, err := r.own()
		if err != nil {
			return err
		}
		if leader := status.GetLeader(); leader != "" {
			return fmt.Errorf("nothing was changed: %w: its cluster works, and %s is its leader", datadir.ErrRunning, leader)
		}
		if view.Aside, err = datadir.RequestRecovery(r.cmd.Context(), r.o.Dir, false); err != nil {
			return err
		}
	}
	var failures []error
	for _, address := range asked {
		err := r.rejoinAt(address)
		var answer *client.Error
		if errors.As(err, &answer) && answer.Unreached && !answer.Uncertain {
			failures = append(failures, err)
			continue
		}
		if err != nil {
			return err
		}
		view.From = address
		if !r.runs {
			view.Aside, err = datadir.RenewStore(r.o.Dir)
		}
		return err
	}
	return errors.Join(failures...)
}

// rejoinAt returns nil once this node is a member without a vote.
func (r *recovery) rejoinAt(address string) error {
	// The join writes new certificates and keys into a temporary directory. It is created before
	// the node is removed, since the disk may be full.
	dir, err := os.MkdirTemp(r.o.Dir, ".recover-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for {
		if r.token == "" {
			err := r.o.AskAt(r.cmd, address, 0, r.leave)
			if isDenied(err) || errors.Is(err, apierr.ErrUncertain) {
				return r.unfinished(address, err)
			}
			if answer := new(client.Error); errors.As(err, &answer) && answer.Code == codes.Unavailable && !answer.Unreached {
				return fmt.Errorf("%w; if the majority of the members is permanently lost or damaged, run \"pharos recover --dir %s --alone\"", err, r.o.Dir)
			}
			if err != nil || r.stays {
				return err
			}
		}
		joining := setup.Joining{Server: address, Token: r.token, Name: r.config.Name, Address: r.config.Address, Dir: dir}
		r.token = ""
		if _, err := setup.Join(r.cmd.Context(), joining); err != nil {
			return r.unfinished(address, err)
		}
		if err := setup.TakeOver(r.o.Dir, dir); err != nil {
			return err
		}
		if r.runs {
			return nil // its log is new already, so it may vote
		}
		// If an earlier removal was interrupted, the node still has its vote: remove it
		// again.
		voteless := false
		err := r.o.AskAt(r.cmd, address, 0, func(ctx context.Context, client *client.Client) (err error) {
			voteless, err = r.voteless(ctx, client)
			return err
		})
		if err != nil || voteless {
			return err
		}
	}
}

// leave gives up this node's vote. A member of the previous release removes the node instead. Once
// removed, the node could not ask for a join token, so leave creates one first.
func (r *recovery) leave(ctx context.Context, client *client.Client) error {
	made, err := client.CreateToken(ctx, &pharosv1.CreateTokenRequest{})
	if err != nil {
		return err
	}
	answer, err := client.RemoveMember(ctx, &pharosv1.RemoveMemberRequest{Name: r.config.Name, VoteOnly: true})
	if err == nil {
		r.token, r.stays = made.GetToken(), answer.GetVoteOnly()
	}
	return err
}

// voteless waits until the asked member lists this node as a member. It reports whether
// this node has no vote.
func (r *recovery) voteless(ctx context.Context, client *client.Client) (bool, error) {
	for {
		answer, err := client.Members(ctx, &pharosv1.MembersRequest{})
		if err != nil {
			return false, err
		}
		for _, m := range answer.GetMembers() {
			if m.GetName() == r.config.Name {
				return !m.GetVoter(), nil
			}
		}
		select {
		case <-time.After(lookEach):
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// unfinished adds the next steps to an error after which this node may no longer be a
// member.
func (r *recovery) unfinished(address string, err error) error {
	return fmt.Errorf("%s may no longer be a member: %w: to continue, run \"pharos token create\" on a member, then run \"pharos recover %s --token TOKEN\" on this machine", r.config.Name, err, address)
}

func isDenied(err error) bool {
	var answer *client.Error
	return errors.As(err, &answer) && answer.Code == codes.PermissionDenied
}

// own asks the node that runs here for its status. A node restarts its control plane just after it has named this
// command as the remedy, so own asks again for a while if there is no answer.
func (r *recovery) own() (status *pharosv1.StatusResponse, err error) {
	for start := time.Now(); ; time.Sleep(lookEach) {
		status, err = r.statusOf(r.config.Address)
		if failure := new(client.Error); !r.runs || !errors.As(err, &failure) || failure.Code != codes.Unavailable || time.Since(start) > 2*lookFor {
			return status, err
		}
	}
}

// statusOf asks a node that may be down for its status.
func (r *recovery) statusOf(address string) (status *pharosv1.StatusResponse, err error) {
	err = r.look(address, func(ctx context.Context, client *client.Client) (err error) {
		status, err = client.Status(ctx, &pharosv1.StatusRequest{})
		return err
	})
	return status, err
}
