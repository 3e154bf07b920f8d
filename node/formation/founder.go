package formation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
)

// decision is what the founder has promised. It is on disk before a peer hears of it.
type decision struct {
	Seats    map[netip.AddrPort]seat `json:"seats"`
	Document Document                `json:"document,omitzero"`
}

// seat is a peer to which the founder has sent a certificate.
type seat struct {
	Name     string `json:"name"`
	Accepted bool   `json:"accepted,omitempty"`
}

func (d *decision) save(dir string) error {
	data, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return atomicfile.Write(decisionFile(dir), data, 0o600)
}

// found takes the founder's steps that the answers of a round allow, and corrects progress by what only the founder knows.
func (p *peer) found(ctx context.Context, views []view, progress *Progress) error {
	if !Decided(p.dir) {
		if len(progress.Ready) < len(views) {
			return nil
		}
		if err := p.decide(ctx, views); err != nil || !Decided(p.dir) {
			return err
		}
	}
	var d decision
	if err := readJSON(decisionFile(p.dir), &d); err != nil {
		return err
	}
	identity, err := security.Load(founderDir(p.dir))
	if err != nil {
		return err
	}
	if identity.Name() != p.Name {
		return fmt.Errorf("this node has begun to create the cluster under the name %s: continue with that name", identity.Name())
	}
	for _, v := range views {
		if err := p.admit(ctx, identity, &d, v, progress); err != nil {
			return err
		}
	}
	progress.Absent = slices.DeleteFunc(progress.Absent, func(o Obstacle) bool { return d.Seats[o.Peer].Accepted })
	if slices.ContainsFunc(p.others(), func(a netip.AddrPort) bool { return !d.Seats[a].Accepted }) {
		return nil
	}
	return p.createCluster(ctx, identity, d)
}

// decide creates the CA. If the document is on a peer that has gone meanwhile, it leaves that to the next round.
func (p *peer) decide(ctx context.Context, views []view) error {
	d := decision{Seats: map[netip.AddrPort]seat{}, Document: p.Document}
	if i := slices.IndexFunc(views, func(v view) bool { return v.From.Config != "" }); i >= 0 && d.Document.Text == nil {
		a, _ := p.key.call(ctx, views[i].address, request{From: p.hello, WantDocument: true})
		if d.Document = a.Document; d.Document.Text == nil {
			return nil
		}
		if _, err := d.Document.Check(); err != nil {
			return fmt.Errorf("the configuration of %s: %w", views[i].address, err)
		}
	}
	if err := os.RemoveAll(founderDir(p.dir)); err != nil { // an attempt of which no peer has heard
		return err
	}
	if _, err := security.Create(founderDir(p.dir), p.Name); err != nil {
		return err
	}
	if err := errors.Join(atomicfile.SyncDir(formingDir(p.dir)), atomicfile.SyncDir(p.dir)); err != nil {
		return err
	}
	return d.save(p.dir)
}

// admit sends a blank peer its certificate. One that has accepted a certificate before has lost its disk since. It may
// have another, since no node has voted yet.
func (p *peer) admit(ctx context.Context, identity *security.Identity, d *decision, v view, progress *Progress) error {
	s, sent := d.Seats[v.address]
	if member, ok := errors.AsType[*memberError](v.err); ok {
		// A peer whose answer was lost shows in this way that it has accepted.
		if s.Accepted = sent && member.cluster == identity.ClusterID(); !s.Accepted {
			progress.Conflicts = append(progress.Conflicts, Obstacle{v.address, member})
		}
		if sent {
			d.Seats[v.address] = s // each round finds this again
		}
		return nil
	}
	if !slices.Contains(progress.Ready, v.address) {
		return nil
	}
	for address, other := range d.Seats {
		if other.Name == v.From.Name && address != v.address && slices.Contains(p.Peers, address) {
			progress.Conflicts = append(progress.Conflicts, Obstacle{v.address, conflict(hello{Name: other.Name, Address: address, Peers: p.Peers}, v.From)})
			return nil
		}
	}
	grant, err := identity.Grant(v.From.Name, v.From.CSR)
	if err != nil {
		return fmt.Errorf("create the certificate of %s: %w", v.address, err)
	}
	d.Seats[v.address] = seat{Name: v.From.Name}
	if err := d.save(p.dir); err != nil {
		return err
	}
	a, err := p.key.call(ctx, v.address, request{From: p.hello, Grant: grant})
	if err == nil {
		err = p.conflictWith(a.From) // it was restarted with other settings, and has ignored the certificate
	}
	if err != nil {
		progress.Absent = append(progress.Absent, Obstacle{v.address, fmt.Errorf("has not accepted its certificate: %w", err)})
		return nil
	}
	d.Seats[v.address] = seat{Name: v.From.Name, Accepted: true}
	return d.save(p.dir)
}

// createCluster creates the Raft log, in which the founder is the only voter. The others get their votes when they
// run, as nodes that have joined do.
func (p *peer) createCluster(ctx context.Context, identity *security.Identity, d decision) error {
	commands := []fsm.Command{{By: p.Name, PutMember: &fsm.PutMember{Name: p.Name, Address: p.Address.String()}}}
	for _, address := range p.others() {
		commands = append(commands, fsm.Command{By: p.Name, PutMember: &fsm.PutMember{Name: d.Seats[address].Name, Address: address.String()}})
	}
	if d.Document.Text != nil {
		command, err := d.Document.command(identity)
		if err != nil {
			return err
		}
		commands = append(commands, command)
	}
	if err := p.writeNodeFile(); err != nil {
		return err
	}
	// The peers are members now, so this is finished even if the caller has run out of time.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), transferTimeout)
	defer cancel()
	cfg := store.Config{Dir: p.dir, Name: p.Name, Address: p.Address.String(), Logger: slog.New(slog.DiscardHandler)}
	if err := store.Bootstrap(ctx, cfg, commands...); err != nil && !errors.Is(err, store.ErrExists) {
		return err
	}
	if err := os.Rename(security.Path(founderDir(p.dir)), security.Path(p.dir)); err != nil {
		return fmt.Errorf("move the node's identity into place: %w", err)
	}
	return atomicfile.SyncDir(p.dir)
}
