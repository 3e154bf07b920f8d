package compat

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// CanRead implements store.Readers. It returns a status unless all members can read a command. While a voter is older
// than the previous release, it accepts only what is needed to move or remove a member, or to lock out an operator.
func (b *Builds) CanRead(ctx context.Context, state fsm.State, c fsm.Command) error {
	b.refresh(ctx)
	readers := b.readers(state)
	if c.RemoveMember != nil { // it may have died before it was upgraded
		readers = slices.DeleteFunc(readers, func(name string) bool { return name == c.RemoveMember.Name })
	}
	if old := b.tooOldAmong(readers); len(old) > 0 && c.RemoveMember == nil && c.PutMember == nil && c.RevokeOperator == nil {
		return status.Errorf(codes.FailedPrecondition, "%s, or use \"pharos member remove\"; nothing was changed", tooOld(old...))
	}
	lacks := func(v vocab.Vocabulary) ([]string, error) { return fsm.Lacks(v, state, c) }
	if b.refuse(readers, lacks) == nil {
		return nil
	}
	return b.refuse(readers, lacks, b.askSilent(ctx, readers)...)
}

// CheckForLeader refuses a command that a leader of another build could not check itself, because it does not know
// the command, or does not refuse members that are too old.
func (b *Builds) CheckForLeader(ctx context.Context, c fsm.Command) error {
	leader, _ := b.cfg.Cluster.Leader()
	if leader == "" || leader == b.cfg.Self {
		return nil
	}
	b.refresh(ctx)
	state := b.cfg.Cluster.State()
	reads, same, err := b.of(leader)
	if same || err != nil {
		return nil
	}
	if missing, err := fsm.Lacks(reads, state, c); err == nil && len(missing) == 0 && len(b.tooOldAmong(b.readers(state))) == 0 {
		return nil
	}
	b.askSilent(ctx, []string{leader})
	if _, same, _ := b.of(leader); same {
		return nil
	}
	return b.CanRead(ctx, state, c)
}

// ReadsTrust reports whether all members can read a record of certificates.
func (b *Builds) ReadsTrust(ctx context.Context) bool {
	return b.CanRead(ctx, b.cfg.Cluster.State(), fsm.Command{Enroll: &fsm.Enroll{}}) == nil
}

// OpensCredentials reports whether all members open sealed credentials. An older build would send them to
// servers as they are.
func (b *Builds) OpensCredentials(ctx context.Context) bool {
	b.refresh(ctx)
	return !slices.ContainsFunc(b.readers(b.cfg.Cluster.State()), func(name string) bool {
		reads, same, err := b.of(name)
		return !same && (err != nil || !reads.OpensCredentials())
	})
}

// OthersAwait reports whether the other voters change nothing until they have heard from this one. That is so if it has last
// heard all of them run the release WithoutLeases, and has never run another itself, which the caller must know.
func (b *Builds) OthersAwait(ctx context.Context) bool {
	b.refresh(ctx)
	voters := b.cfg.Cluster.Voters()
	b.mu.Lock()
	defer b.mu.Unlock()
	upgraded := func(name string) bool { return name != b.cfg.Self && b.ran[name] != WithoutLeases }
	return slices.Contains(voters, b.cfg.Self) && !slices.ContainsFunc(voters, upgraded)
}

// Warnings names the members that are older than the previous release, for a node's status.
func (b *Builds) Warnings() []string {
	if old := b.tooOldAmong(b.cfg.Members(b.cfg.Cluster.State())); len(old) > 0 {
		return []string{tooOld(old...)}
	}
	return nil
}

// readers returns the names of all nodes that get the log now or will get it. A node that has joined but was never
// started is not among them, since MayJoin checks it when it registers. Nor is one that Register refuses.
func (b *Builds) readers(state fsm.State) []string {
	members, names := b.cfg.Members(state), b.cfg.Cluster.Voters()
	old := b.tooOldAmong(members)
	for _, name := range members {
		if b.heard(name) && !slices.Contains(old, name) {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, listing.Compare)
	return slices.Compact(names)
}

// refuse returns a status that names the members whose builds cannot read something, or nil if there are none.
// Those in answered run, whatever the heartbeats say.
func (b *Builds) refuse(members []string, lacks func(vocab.Vocabulary) ([]string, error), answered ...string) error {
	alive := map[string]bool{}
	for _, m := range b.cfg.Heartbeats() {
		alive[m.Name] = m.Alive
	}
	var reasons, upgrade, down []string
	for _, name := range members {
		reads, same, err := b.of(name)
		if same {
			continue
		}
		if err != nil {
			reasons = append(reasons, fmt.Sprintf("%s runs another build of pharos, and it is unknown whether that build can read this: %v", name, err))
			continue
		}
		missing, err := lacks(reads)
		switch {
		case err != nil:
			return status.Error(codes.Internal, err.Error())
		case len(missing) == 0:
		case alive[name] || slices.Contains(answered, name):
			reasons = append(reasons, fmt.Sprintf("%s runs an older build of pharos, which cannot read %s", name, listing.Some(missing)))
			upgrade = append(upgrade, name)
		default:
			reasons = append(reasons, fmt.Sprintf("%s is down, and the build that it ran last cannot read %s", name, listing.Some(missing)))
			down = append(down, name)
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	var remedies []string
	if len(upgrade) > 0 {
		remedies = append(remedies, "upgrade "+strings.Join(upgrade, ", ")+", then try again")
	}
	if len(down) > 0 {
		remedies = append(remedies, "start "+strings.Join(down, ", ")+" with this build, or, if it is gone permanently, use \"pharos member remove\"")
	}
	text := strings.Join(reasons, "; ") + "; nothing was changed"
	if len(remedies) > 0 {
		text += ": " + strings.Join(remedies, "; ")
	}
	return status.Error(codes.FailedPrecondition, text)
}

// Register records the vocabulary in a node's registration. It refuses a new node that is older than the previous
// release. Here and in MayJoin, a refusal has the code PermissionDenied, since the node repeats its registration after
// any other error.
func (b *Builds) Register(name string, lines []string) error {
	reads, err := vocab.Parse(lines)
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	build := reads.Fingerprint()
	if len(lines) == 0 {
		build = 0
	}
	b.note(name, build, reads)
	switch {
	case build == OwnBuild():
		reads = nil
	case !predates(reads):
	case slices.Contains(b.cfg.Cluster.Voters(), name):
		reads = fsm.Previous() // It has a new address, and would stop serving if it were refused.
	default:
		return status.Error(codes.PermissionDenied, tooOld(name))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.registered[name] = reads
	return nil
}

// MayJoin implements store.Readers. It prefers the node's registration to its heartbeats.
func (b *Builds) MayJoin(_ context.Context, name string, lacks func(vocab.Vocabulary) ([]string, error)) (err error) {
	b.mu.Lock()
	reads, registered := b.registered[name]
	b.mu.Unlock()
	if !registered {
		reads, _, err = b.of(name)
	}
	if reads == nil {
		return err
	}
	missing, err := lacks(reads)
	if err != nil || len(missing) == 0 {
		return err
	}
	return status.Errorf(codes.PermissionDenied, "%s runs an older build of pharos, which cannot read the cluster's configuration (%s): install the build of the other members there, and start it again",
		name, listing.Some(missing))
}
