package prepare

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// CheckTrials returns an error unless an owner's new part stays valid however the trials of the others end. It does
// not try each of their outcomes: a conflict is between two parts, and each of them is either current or tried.
// The request has the owner, and perhaps the document, in which errors are located.
func (p *Preparer) CheckTrials(ctx context.Context, state fsm.State, request *pharosv1.ApplyRequest, part config.Config) error {
	owner := request.GetOwner()
	others := slices.DeleteFunc(state.Trials(), func(t *fsm.Trial) bool { return t.Owner == owner })
	if len(others) == 0 {
		return nil
	}
	request = &pharosv1.ApplyRequest{Owner: owner, File: request.GetFile(), Document: request.GetDocument(), Force: true}
	ifKept := func(trials []*fsm.Trial) error {
		tried, err := state.WithTrials(trials...).Tried()
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		then := state
		then.Desired = tried.WithTrials()
		_, err = p.ComposeStored(ctx, then, request, part)
		return err
	}
	outcomes := [][]*fsm.Trial{others}
	if others[0].Owner == config.Platform && len(others) > 1 {
		outcomes = [][]*fsm.Trial{others[:1], others[1:], others}
	}
	for _, kept := range outcomes {
		if ifKept(kept) == nil {
			continue
		}
		for n := range kept { // The first trial with which it fails is the one to name.
			if err := ifKept(kept[:n+1]); err != nil {
				return conflictWith(kept[n], owner, err)
			}
		}
	}
	return nil
}

// conflictWith adds to the errors of an owner's part that they are caused by a trial.
func conflictWith(t *fsm.Trial, owner string, err error) error {
	text := fmt.Sprintf("the change by %s conflicts with the trial of %s, which runs until %s at the latest",
		config.OwnerName(owner), config.OwnerName(t.Owner), t.Expires.Format(time.RFC3339))
	faults, ok := apierr.Detail[*pharosv1.Faults](err)
	if !ok {
		return status.Errorf(codes.FailedPrecondition, "%s; if that is kept: %s", text, status.Convert(err).Message())
	}
	for _, f := range faults.GetFaults() {
		f.Message = fmt.Sprintf("if the running trial of %s is kept: %s", config.OwnerName(t.Owner), f.GetMessage())
	}
	return apierr.WithDetail(codes.InvalidArgument, faults, "%s; nothing was changed", text)
}
