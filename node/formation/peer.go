package formation

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/node/uplink"
)

const (
	roundEvery = 500 * time.Millisecond // a peer that appears starts a round at once
	// callsAtOnce limits the connections that strangers can hold open.
	callsAtOnce = 4 * maxPeers
)

// hello is what a peer says about itself.
type hello struct {
	Name    string           `json:"name"`
	Address netip.AddrPort   `json:"address"`
	Peers   []netip.AddrPort `json:"peers"`
	Config  string           `json:"config,omitempty"` // see Document.digest
	CSR     []byte           `json:"csr"`
	Build   uint64           `json:"build,omitempty"` // see compat.OwnBuild; release 0.3.0 sends none
}

type request struct {
	From         hello     `json:"from"`
	WantDocument bool      `json:"want_document,omitempty"`
	Prepare      *proposal `json:"prepare,omitempty"`
	Commit       string    `json:"commit,omitempty"`  // the ID of the staged cluster
	Failure      string    `json:"failure,omitempty"` // see Complain

	source netip.Addr // of the connection
}

// proposal is what a peer needs to be a member.
type proposal struct {
	Grant    json.RawMessage `json:"grant"` // see security.Identity.Grant
	Snapshot []byte          `json:"snapshot"`
}

type answer struct {
	From        hello     `json:"from"`
	Document    Document  `json:"document,omitzero"`
	Error       string    `json:"error,omitempty"`
	Time        time.Time `json:"time,omitzero"`
	NameInDoubt bool      `json:"name_in_doubt,omitempty"` // see peer.nameInDoubt
	// Obstacles and Callers are what the peer has found in its last round, and heard from others: see news.go.
	Obstacles string `json:"obstacles,omitempty"`
	Callers   string `json:"callers,omitempty"`

	clockOffset time.Duration // Time minus this machine's time
}

var errRestarted = errors.New("it was restarted")

// peer is this node while it forms a cluster.
type peer struct {
	Settings
	dir       string
	key       key
	tls       *tls.Config
	applicant *security.Applicant
	hello     hello
	wake      chan struct{}
	hadPort   bool
	announced *uplink.Bootstrap // belongs to the process with the control port

	mu        sync.Mutex                // held while the directory changes
	failure   error                     // why this node could not follow the founder's last request
	heard     map[netip.AddrPort]string // the CSR of each peer that has called, which is new after each restart
	names     []string                  // of the members, once this process has a stage
	callers   map[netip.Addr]error      // see noteCaller
	obstacles string                    // see answer.Obstacles
	// nameInDoubt says that two other peers have had this node's name, as from a template. The node then waits for its own
	// corrected command. Otherwise, the cluster would form with that name as soon as the others have theirs.
	nameInDoubt bool
}

// Form returns when the node in dir is a member, and can start. It calls report after each round of questions to the
// other peers, and gives up if that returns an error. Of several processes with the same settings, the one that has the
// control port takes part, and the others watch. members has the names in the new cluster, if this process has staged it.
func Form(ctx context.Context, dir string, s Settings, report func(Progress) error) (members []string, err error) {
	p, err := newPeer(dir, s)
	if err != nil {
		return nil, err
	}
	// Other commands see by this directory that the node waits for its peers.
	if err := os.MkdirAll(formingDir(dir), 0o700); err != nil {
		return nil, err
	}
	// A process that only watched leaves the files to the one with the port: see Unfinished.
	if err := p.run(ctx, report); err != nil || !p.hadPort {
		return nil, err
	}
	return p.names, clean(dir)
}

func newPeer(dir string, s Settings) (p *peer, err error) {
	p = &peer{Settings: s, dir: dir, wake: make(chan struct{}, 1), heard: map[netip.AddrPort]string{}, callers: map[netip.Addr]error{}}
	if p.key, err = newKey(s.Secret); err != nil {
		return nil, err
	}
	if p.tls, err = serverTLS(); err != nil {
		return nil, err
	}
	if p.applicant, err = security.NewApplicant(); err != nil {
		return nil, err
	}
	p.hello = hello{Name: s.Name, Address: s.Address, Peers: s.Peers, CSR: p.applicant.CSR, Build: compat.OwnBuild()}
	p.hello.Config, err = s.Document.digest()
	return p, err
}

func (p *peer) run(ctx context.Context, report func(Progress) error) error {
	for forming(p.dir) {
		var listenErr error
		if !p.hadPort {
			var stop func()
			if stop, listenErr = p.listen(); listenErr == nil {
				p.hadPort = true
				var err error
				p.announced, err = p.Document.Announce(p.ownFile())
				defer p.announced.Stop() // The last answers need the route.
				defer stop()
				if err != nil {
					return err
				}
				continue // the last process with the port may have finished
			}
			if errors.Is(listenErr, syscall.EADDRNOTAVAIL) {
				return &missingError{"this machine to have the address " + p.Address.Addr().String(), fmt.Errorf("this machine does not have the address %s", p.Address.Addr())}
			} else if !errors.Is(listenErr, syscall.EADDRINUSE) {
				return listenErr
			}
		}
		progress, err := p.round(ctx)
		if err != nil {
			return err
		}
		if !forming(p.dir) {
			break
		}
		if err := ctx.Err(); err != nil {
			return err // the round was cut short, and says nothing about the peers
		}
		if err := report(progress); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-time.After(roundEvery):
		}
	}
	return nil
}

// ownFile returns the node file that the node will run with.
func (p *peer) ownFile() nodefile.Config {
	if file, err := nodefile.Load(p.dir); err == nil {
		return file
	}
	return p.nodeFile()
}

// round asks the peers, and takes the step that their answers allow.
func (p *peer) round(ctx context.Context) (Progress, error) {
	views := p.askAll(ctx)
	p.mu.Lock()
	progress, committed := p.judge(views)
	var err error
	if p.hadPort && forming(p.dir) && (committed || Committing(p.dir)) {
		err = commit(p.dir)
	}
	doubt := p.nameInDoubt
	p.mu.Unlock()
	if err == nil && p.hadPort && p.Address == p.founder() && len(progress.Ready) == len(views) && !doubt && Blank(p.dir) {
		var obstacle *Obstacle
		if obstacle, err = p.found(ctx, views); obstacle != nil {
			progress.Absent = append(progress.Absent, *obstacle)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.obstacles = joined(slices.Concat(progress.Conflicts, progress.Absent))
	progress.News = p.news(views, progress)
	return progress, err
}

// listen answers the other peers until stop is called. stop lets the answers that are under way reach them.
func (p *peer) listen() (stop func(), err error) {
	listener, err := net.Listen("tcp", p.Address.String())
	if err != nil {
		return nil, err
	}
	var calls sync.WaitGroup
	slots := make(chan struct{}, callsAtOnce)
	calls.Go(func() {
		for {
			slots <- struct{}{}
			conn, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			calls.Go(func() {
				defer func() { <-slots }()
				if err != nil {
					time.Sleep(roundEvery) // out of descriptors
					return
				}
				p.key.serve(conn, p.tls, p.handle)
			})
		}
	})
	return func() { _ = listener.Close(); calls.Wait() }, nil
}

// handle answers a peer that has proved the secret.
func (p *peer) handle(req request) answer {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := answer{
		From: p.hello, Time: time.Now(), NameInDoubt: p.nameInDoubt,
		Obstacles: p.obstacles, Callers: joined(p.callerObstacles()),
	}
	if !Blank(p.dir) {
		a.Error = "it has just become a member"
		return a
	}
	p.noteCaller(req)
	if p.conflictWith(req.From) != nil {
		return a // the caller finds the same conflict
	}
	if p.heard[req.From.Address] != string(req.From.CSR) {
		p.heard[req.From.Address] = string(req.From.CSR)
		tasks.Notify(p.wake)
	}
	if req.WantDocument {
		a.Document = p.Document
	}
	if req.Prepare != nil || req.Commit != "" {
		if p.failure = p.follow(req); p.failure != nil {
			a.Error = rootCause(p.failure).Error()
		} else if req.Commit != "" {
			tasks.Notify(p.wake)
		}
	}
	return a
}

// follow carries out one phase of the commit.
func (p *peer) follow(req request) error {
	switch {
	case req.From.Address != p.founder():
		return errors.New("the request is not from the founder")
	case req.Prepare == nil && req.Commit != prepared(p.dir):
		return errors.New("this node has not stored that cluster")
	case req.Prepare == nil:
		return commit(p.dir)
	}
	if err := discardStage(p.dir); err != nil {
		return err
	}
	if err := p.applicant.Accept(stageDir(p.dir), p.Name, req.Prepare.Grant); err != nil {
		return err
	}
	return p.completeStage(req.Prepare.Snapshot)
}

// view is the result of asking one peer.
type view struct {
	answer
	address netip.AddrPort
	err     error
}

// askAll asks the other peers at the same time. A process that watches also asks the one that has this node's port.
func (p *peer) askAll(ctx context.Context) []view {
	peers := p.others()
	if !p.hadPort {
		peers = p.Peers
	}
	views := make([]view, len(peers))
	var calls sync.WaitGroup
	for i, address := range peers {
		calls.Go(func() {
			a, err := p.key.call(ctx, address, request{From: p.hello})
			views[i] = view{answer: a, address: address, err: err}
		})
	}
	calls.Wait()
	return views
}
