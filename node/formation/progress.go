package formation

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"
)

// maxClockOffset is a little less than the day by which certificates are backdated.
const maxClockOffset = 23 * time.Hour

const sameRelease = "install the same release on all nodes"

// Progress is what a node has learned about its peers in one round.
type Progress struct {
	Ready     []netip.AddrPort // they wait with the same settings
	Absent    []Obstacle       // they do not answer
	Conflicts []Obstacle       // their settings differ, or they belong to a cluster
	News      []Obstacle       // causes that other machines know, or have
	// PortTaken says that another program has this node's control port.
	PortTaken bool
	// Exists says that a peer is a member of a cluster that was formed without this node's present disk.
	Exists bool
}

// Obstacle is the reason why a peer holds up the cluster.
type Obstacle struct {
	Peer netip.AddrPort
	Err  error // its text continues a sentence that begins with the peer
}

// String implements fmt.Stringer.
func (o Obstacle) String() string { return List([]netip.AddrPort{o.Peer}) + " " + o.Err.Error() }

// Conflict returns the conflicts as an error with the remedy, or nil if there are none.
func (p Progress) Conflict() error {
	if len(p.Conflicts) == 0 {
		return nil
	}
	for _, c := range p.Conflicts {
		if _, member := errors.AsType[*memberError](c.Err); member {
			return fmt.Errorf("%s, and the secret only works for a new cluster: run \"pharos token create\" there, and its \"pharos join\" command here; "+
				"if this machine was a member before, run \"pharos member remove NAME\" there first; "+
				"if that cluster was a mistake, run this command there too", c)
		}
	}
	return errors.New(joined(p.Conflicts))
}

// Awaited says what the node waits for.
func (p Progress) Awaited() string {
	switch {
	case p.Exists:
		return "pharos join: " + p.Conflict().Error()
	case len(p.Conflicts) > 0:
		return "its peers: " + p.Conflict().Error()
	case len(p.Absent)+len(p.News) > 0:
		return "its peers: " + joined(slices.Concat(p.Absent, p.News))
	}
	return "its peers to create the cluster"
}

func joined(obstacles []Obstacle) string {
	texts := make([]string, len(obstacles))
	for i, o := range obstacles {
		texts[i] = o.String()
	}
	return strings.Join(texts, "; ")
}

// judge sorts the answers of a round. committed says that the cluster which this node has staged exists.
func (p *peer) judge(views []view) (progress Progress, committed bool) {
	if p.failure != nil {
		progress.Absent = append(progress.Absent, Obstacle{p.Address, fmt.Errorf("(this node) could not store the new cluster: %w", rootCause(p.failure))})
	}
	if err := p.announced.Trouble(); err != nil {
		progress.Absent = append(progress.Absent, Obstacle{p.Address, fmt.Errorf("(this node) cannot be reached: %w", err)})
	}
	namesakes := slices.DeleteFunc(slices.Clone(views), func(v view) bool { return v.address == p.Address || v.From.Name != p.Name })
	p.nameInDoubt = p.nameInDoubt || p.hadPort && len(namesakes) >= 2
	if p.nameInDoubt {
		progress.Absent = append(progress.Absent, Obstacle{p.Address, doubtedName(p.Name)})
	}
	for i, v := range views {
		member, isMember := errors.AsType[*memberError](v.err)
		var conflict error
		switch {
		case isMember && member.cluster != "" && member.cluster == prepared(p.dir):
			// The certificate is not verified, but only peers know the ID until the cluster exists.
			committed = true
			continue
		case isMember:
			conflict, progress.Exists = v.err, true
		case v.address == p.Address:
			// The service closes the port for a moment when it takes over these settings.
			closed := errors.Is(v.err, syscall.ECONNREFUSED) || errors.Is(v.err, syscall.ECONNRESET)
			if v.err != nil && !errors.Is(v.err, errSecret) && !closed {
				progress.Conflicts = append(progress.Conflicts, Obstacle{v.address, errors.New("is this node's control port, and another program uses it")})
				progress.PortTaken = true
			}
			continue // otherwise, the service has the port, and is about to take over these settings
		case errors.Is(v.err, errSecret):
			conflict = errSecret
		case v.err != nil:
			progress.Absent = append(progress.Absent, Obstacle{v.address, absence(v.address, v.err)})
			continue
		default:
			conflict = p.conflictOf(v, views[:i])
		}
		switch {
		case conflict != nil:
			progress.Conflicts = append(progress.Conflicts, Obstacle{v.address, conflict})
		case v.NameInDoubt:
			progress.Absent = append(progress.Absent, Obstacle{v.address, doubtedName(v.From.Name)})
		default:
			progress.Ready = append(progress.Ready, v.address)
		}
	}
	return progress, committed
}

func doubtedName(name string) error {
	return fmt.Errorf(`has the name %s, which several peers had: run "pharos init" there again, with the right name`, name)
}

// absence explains why a peer did not answer.
func absence(peer netip.AddrPort, err error) error {
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf(`does not run "pharos init" or "pharos serve" yet, or a firewall rejects TCP port %d`, peer.Port())
	}
	return fmt.Errorf("does not answer (%w): check the address, and that no firewall blocks TCP port %d", rootCause(err), peer.Port())
}

// rootCause leaves out ports and temporary files, with which each round would log a new line.
func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// conflictOf compares a peer that has answered with this node, and with the peers before it.
func (p *peer) conflictOf(v view, before []view) error {
	if v.From.Address != v.address {
		return fmt.Errorf("has the address %s according to its own settings: list each node once, by the address that it has itself", v.From.Address)
	}
	if err := p.conflictWith(v.From); err != nil {
		return err
	}
	if !v.Time.IsZero() && v.clockOffset.Abs() > maxClockOffset {
		return fmt.Errorf("has a clock that differs from that of %s by %.0f hours, so certificates would be invalid: "+
			"synchronize the clocks by NTP",
			List([]netip.AddrPort{p.Address}), v.clockOffset.Abs().Hours())
	}
	for _, other := range before {
		if err := conflict(other.From, v.From); other.err == nil && p.conflictWith(other.From) == nil && err != nil {
			return err
		}
	}
	return nil
}

func (p *peer) conflictWith(other hello) error { return conflict(p.hello, other) }

// conflict returns why b cannot form a cluster with a.
func conflict(a, b hello) error {
	own := List([]netip.AddrPort{a.Address})
	switch {
	case !slices.Equal(a.Peers, b.Peers):
		return fmt.Errorf("has the peers %s, but %s has %s: give all nodes the same --peers", List(b.Peers), own, List(a.Peers))
	case a.Name == b.Name && a.Address != b.Address:
		return fmt.Errorf("has the name %s, and so has %s: give each node its own --name", b.Name, own)
	case a.Config == b.Config || a.Config == "" || b.Config == "":
		return nil
	case a.Build != b.Build:
		return fmt.Errorf("runs another release of Pharos than %s, and their documents differ or seem to: %s, with the same document",
			own, sameRelease)
	default:
		return fmt.Errorf("has another configuration than %s: give all nodes the same document, or give it to only one", own)
	}
}
