package acme

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/store"
)

// job is one certificate that is seen to.
type job struct {
	*Issuer
	term   context.Context // ends when this node stops or no longer leads, but not when the job is superseded
	name   string
	config config.Config
	sealed config.ACME // as it is in the state
	acme   config.ACME // with its defaults, and its secrets in clear text
	have   fsm.ACMECertificate
	auth   *authority
}

// attend does the work that is due for a certificate. It reports whether the result is stored in the cluster's state.
func (i *Issuer) attend(ctx context.Context, name string) (recorded bool) {
	state, _ := i.Cluster.Watch()
	j := &job{Issuer: i, term: ctx, name: name, config: state.Snapshot.Config, have: state.ACME[name]}
	cert := find(state.Snapshot.Config, name)
	if cert == nil {
		j.report(ctx, "could not remove the data of a certificate that is no longer configured", j.put(ctx, nil))
		return true // no CA is asked for that
	}
	j.sealed = *cert.ACME
	ctx, stop := j.untilSuperseded(ctx)
	defer stop()
	opened, err := config.Config{Certificates: []config.Certificate{*cert}}.MapKeys(i.Secrets.OpenSecret)
	if err != nil {
		j.report(ctx, "could not decrypt the secrets for the certificate authority", err)
		return false
	}
	j.acme = opened.Certificates[0].ACME.Effective()
	if j.have.Chain != "" && !time.Now().Before(i.asks(j.have.Chain)) {
		j.askWhen(ctx, newClient(j.acme, j.Agent))
	}
	at, why := Due(j.sealed, j.have)
	if time.Now().Before(at) || ctx.Err() != nil {
		return true
	}
	if ChallengeFor(j.config, name, j.sealed) != config.ChallengeDNS && i.Unserved(Users(j.config, name)) != "" {
		return true // Status tells why
	}
	i.Logger.Info("ordering a certificate", "certificate", name, "domains", j.acme.Domains, "why", why)
	err = j.order(ctx, state)
	if err == nil || ctx.Err() != nil {
		return true
	}
	if _, ok := errors.AsType[*stateError](err); ok {
		j.report(ctx, "the cluster refused an update of a certificate order", err)
		return false
	}
	next := j.have
	var until time.Time
	if j.auth != nil {
		until = j.auth.until()
	}
	next.Failure = failed(j.sealed, j.have.Failure, errors.New(plain(err)), time.Now(), until)
	next.Failure.Next = retryAt(next.Failure, Leaf(next.Chain))
	if ended(err) {
		next.Order = nil
	}
	i.Logger.Error("a certificate could not be ordered", "certificate", name, "domains", j.acme.Domains, "error", next.Failure.Error, "next", next.Failure.Next)
	err = j.put(ctx, &next)
	j.report(ctx, "could not store why a certificate order has failed", err)
	return err == nil
}

// untilSuperseded returns a context that also ends when an operator asks for a renewal, or changes or removes the
// certificate's settings. Only one job runs for a certificate, so they would otherwise wait for a slow CA.
func (j *job) untilSuperseded(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	asked := j.have.Asked
	var watcher sync.WaitGroup
	watcher.Go(func() {
		defer cancel()
		for ctx.Err() == nil {
			state, changed := j.Cluster.Watch()
			cert, again := find(state.Snapshot.Config, j.name), state.ACME[j.name].Asked
			if cert == nil || !reflect.DeepEqual(*cert.ACME, j.sealed) || !again.IsZero() && !again.Equal(asked) {
				return
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() { cancel(); watcher.Wait() }
}

func (j *job) report(ctx context.Context, what string, err error) {
	if err == nil || ctx.Err() != nil || errors.As(err, new(*store.NotLeaderError)) || errors.Is(err, fsm.ErrConflict) {
		return // another leader does it, or this one does it again with the newest state
	}
	j.Logger.Warn(what, "certificate", j.name, "error", err)
}

func find(c config.Config, name string) *config.Certificate {
	for i := range c.Certificates {
		if c.Certificates[i].Name == name && c.Certificates[i].ACME != nil {
			return &c.Certificates[i]
		}
	}
	return nil
}

// stateError is an error of the cluster, not of the CA.
type stateError struct{ error }

func (e *stateError) Unwrap() error { return e.error }

// put stores what the cluster has for the certificate; nil: it is removed.
func (j *job) put(ctx context.Context, next *fsm.ACMECertificate) error {
	_, err := j.putAt(ctx, next)
	return err
}

// putAt does the same as put, and returns the revision.
func (j *job) putAt(ctx context.Context, next *fsm.ACMECertificate) (uint64, error) {
	result, err := j.Cluster.Submit(ctx, fsm.Command{By: j.Self, PutACME: &fsm.PutACME{Name: j.name, Base: j.have.Version, Certificate: next}})
	if err == nil {
		err = result.Err()
	}
	if err != nil {
		return 0, &stateError{fmt.Errorf("store certificate %s: %w", j.name, err)}
	}
	if next != nil {
		j.have = *next
	}
	j.have.Version++
	return result.Revision, nil
}
