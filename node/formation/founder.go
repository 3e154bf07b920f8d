package formation

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// found tries to create the cluster with peers that are all ready. If a peer fails, found returns that as an obstacle,
// and a later attempt starts again with a new CA.
func (p *peer) found(ctx context.Context, peers []view) (*Obstacle, error) {
	document := p.Document
	if i := slices.IndexFunc(peers, func(v view) bool { return v.From.Config != "" }); i >= 0 && document.Text == nil {
		a, err := p.ask(ctx, peers[i], request{WantDocument: true})
		if err != nil {
			return &Obstacle{peers[i].address, fmt.Errorf("has not sent its configuration: %w", err)}, nil
		}
		document = a.Document
	}
	if err := discardStage(p.dir); err != nil {
		return nil, err
	}
	identity, err := security.Create(stageDir(p.dir), p.Name)
	if err != nil {
		return nil, err
	}
	state, err := p.firstState(identity, peers, document)
	if err != nil {
		return nil, err
	}
	if err := p.completeStage(state); err != nil {
		return nil, err
	}
	for _, v := range peers {
		grant, err := identity.Grant(v.From.Name, v.From.CSR)
		if err != nil {
			return nil, fmt.Errorf("create the certificate of %s: %w", v.address, err)
		}
		if _, err := p.ask(ctx, v, request{Prepare: &proposal{grant, state}}); err != nil {
			err = fmt.Errorf("has not stored the new cluster: %w", rootCause(err))
			if v.From.Build != p.hello.Build {
				err = fmt.Errorf("runs another release of Pharos, and %w: %s", err, sameRelease)
			}
			return &Obstacle{v.address, err}, nil
		}
	}
	if err := commit(p.dir); err != nil {
		return nil, err
	}
	// A peer that misses this commits when it sees a running member.
	var calls sync.WaitGroup
	for _, v := range peers {
		calls.Go(func() { _, _ = p.ask(context.WithoutCancel(ctx), v, request{Commit: identity.ClusterID()}) })
	}
	calls.Wait()
	return nil, nil
}

// ask calls a peer, which must still be the process that has answered in this round.
func (p *peer) ask(ctx context.Context, v view, req request) (answer, error) {
	req.From = p.hello
	a, err := p.key.call(ctx, v.address, req)
	if err == nil && !bytes.Equal(a.From.CSR, v.From.CSR) {
		err = errRestarted
	}
	return a, err
}

// firstState returns the snapshot with which all members start.
func (p *peer) firstState(identity *security.Identity, peers []view, document Document) ([]byte, error) {
	commands := []fsm.Command{{PutMember: &fsm.PutMember{Name: p.Name, Address: p.Address.String()}}}
	for _, v := range peers {
		commands = append(commands, fsm.Command{PutMember: &fsm.PutMember{Name: v.From.Name, Address: v.address.String()}})
	}
	if document.Text != nil {
		command, err := document.command(identity)
		if err != nil {
			return nil, err
		}
		commands = append(commands, command)
	}
	state := fsm.New()
	for _, command := range commands {
		var result fsm.Result
		command.By, command.At = p.Name, time.Now()
		if state, result = state.Apply(command); result.Err() != nil {
			return nil, fmt.Errorf("create the cluster's first state: %w: %s", result.Err(), result.Detail)
		}
	}
	var snapshot bytes.Buffer
	err := fsm.EncodeSnapshot(&snapshot, state)
	return snapshot.Bytes(), err
}
