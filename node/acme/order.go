package acme

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	rfc8555 "github.com/mholt/acmez/v3/acme"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/tasks"
)

// errOrderOver means that the CA has given an order up, so the next try begins with another one.
var errOrderOver = errors.New("the order cannot be completed at the CA")

// An order that the CA neither finishes nor refuses is replaced after these times, or sooner if the certificate expires.
const (
	oldestOrder   = 24 * time.Hour
	oldestPending = time.Hour // Nothing was issued yet, so another order costs little.
)

// ended reports whether an order is of no use any more. If the CA could not be reached or is busy, the
// next try continues with it: the certificate may be there already, and another one counts against the limits.
func ended(err error) bool {
	if said, ok := errors.AsType[problem](err); ok {
		busy := said.Status == http.StatusTooManyRequests || said.Status >= http.StatusInternalServerError
		return !busy && said.Type != rfc8555.ProblemTypeBadNonce
	}
	return errors.Is(err, errOrderOver)
}

// order gets a certificate, and stores it. If an order is under way, it continues with that.
func (j *job) order(ctx context.Context, state fsm.State) error {
	if err := j.open(ctx, state); err != nil {
		return err
	}
	order, key, err := j.resume(ctx)
	if err != nil {
		return err
	}
	if order.Location == "" {
		if order, key, err = j.begin(ctx); err != nil {
			return err
		}
	}
	if order.Status == rfc8555.StatusPending {
		if err := j.authorize(ctx, order); err != nil {
			return err
		}
		order.Status = rfc8555.StatusReady
	}
	if order.Status == rfc8555.StatusReady {
		csr, err := request(key, j.acme.Domains)
		if err != nil {
			return err
		}
		if order, err = j.auth.FinalizeOrder(ctx, j.auth.account, order, csr); err != nil {
			return fmt.Errorf("finish the order: %w", err)
		}
	}
	if order, err = j.auth.processed(ctx, order); err != nil { // another node may have finished it
		return err
	}
	if order.Status != rfc8555.StatusValid {
		return fmt.Errorf("%w: its status is %s", errOrderOver, order.Status)
	}
	return j.take(ctx, order)
}

// processed waits while the CA makes the certificate of an order.
func (a *authority) processed(ctx context.Context, order rfc8555.Order) (_ rfc8555.Order, err error) {
	for began := time.Now(); order.Status == rfc8555.StatusProcessing; {
		if time.Since(began) >= a.PollTimeout {
			return order, fmt.Errorf("the CA has not made the certificate within %s", a.PollTimeout)
		}
		if !tasks.Sleep(ctx, min(max(time.Since(began)/4, time.Second), longestPoll, a.PollTimeout-time.Since(began))) {
			return order, ctx.Err()
		}
		if order, err = a.GetOrder(ctx, a.account, order); err != nil {
			return order, fmt.Errorf("check the status of the order: %w", err)
		}
	}
	return order, nil
}

// open finds the cluster's account with the CA.
func (j *job) open(ctx context.Context, state fsm.State) error {
	key, err := j.accountKey(ctx, state)
	if err != nil {
		return err
	}
	if j.auth, err = newAuthority(ctx, j.acme, key, j.Agent); err != nil {
		return err
	}
	if err := j.auth.setContact(ctx, j.acme.Email); err != nil { // The certificate matters more.
		j.Logger.Warn("could not give the certificate authority the new e-mail address", "certificate", j.name, "error", err)
	}
	return nil
}

// accountKey returns the private key of the cluster's accounts. It makes one if there is none.
func (j *job) accountKey(ctx context.Context, state fsm.State) (crypto.Signer, error) {
	for {
		set := state.Keys[fsm.ACMEKeys]
		if len(set.Keys) > 0 {
			last := set.Keys[len(set.Keys)-1]
			text, err := j.Secrets.OpenSecret(fsm.KeyPurpose(fsm.ACMEKeys, last.ID), last.Sealed)
			if err != nil {
				return nil, &stateError{fmt.Errorf("open the key of the accounts: %w", err)}
			}
			key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), []byte(text))
			if err != nil {
				return nil, fmt.Errorf("read the key of the accounts: %w", err)
			}
			return key, nil
		}
		made, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			return nil, fmt.Errorf("make a key for the accounts: %w", err)
		}
		raw, err := made.Bytes()
		if err != nil {
			return nil, fmt.Errorf("encode the key of the accounts: %w", err)
		}
		var id [8]byte
		_, _ = rand.Read(id[:]) // never fails
		name := hex.EncodeToString(id[:])
		result, err := j.Cluster.Submit(ctx, fsm.Command{By: j.Self, PutKeys: &fsm.PutKeys{Kind: fsm.ACMEKeys, Base: set.Version, Keys: []fsm.Key{{
			ID: name, Sealed: j.Secrets.SealSecret(fsm.KeyPurpose(fsm.ACMEKeys, name), string(raw)), Makes: true, Created: time.Now(),
		}}}})
		if err == nil {
			err = result.Err()
		}
		if err != nil && !errors.Is(err, fsm.ErrConflict) { // after a conflict, another order has made one
			return nil, &stateError{fmt.Errorf("store the key of the accounts: %w", err)}
		}
		state, _ = j.Cluster.Watch()
	}
}

// resume returns the order that is under way, with the private key for its certificate. The order is empty
// if there is none that fits the settings.
func (j *job) resume(ctx context.Context) (rfc8555.Order, crypto.Signer, error) {
	o := j.have.Order
	if o == nil || o.Directory != j.acme.Directory || !slices.Equal(o.Domains, j.acme.Domains) || time.Since(o.Begun) > oldestOrder {
		return rfc8555.Order{}, nil, nil
	}
	text, err := j.Secrets.OpenSecret(config.KeyPurpose(j.name), o.Key)
	if err != nil {
		return rfc8555.Order{}, nil, &stateError{err}
	}
	key, err := parseKey(text)
	if err != nil {
		return rfc8555.Order{}, nil, err
	}
	order, err := j.auth.GetOrder(ctx, j.auth.account, rfc8555.Order{Location: o.URL})
	switch {
	case ended(err): // the CA has forgotten it
		return rfc8555.Order{}, nil, nil
	case err != nil:
		return rfc8555.Order{}, nil, fmt.Errorf("resume the order: %w", err)
	case order.Status == rfc8555.StatusInvalid, j.stuck(order.Status):
		return rfc8555.Order{}, nil, nil
	}
	j.Logger.Info("resuming a certificate order", "certificate", j.name, "begun", o.Begun)
	order.Location = o.URL
	return order, key, nil
}

// stuck reports whether a new order is more promising than the stored one, which has this status.
func (j *job) stuck(status string) bool {
	begun, limit := j.have.Order.Begun, oldestOrder
	if status == rfc8555.StatusPending {
		limit = oldestPending
	} else if status != rfc8555.StatusProcessing {
		return false
	}
	return j.have.Asked.After(begun) || time.Since(begun) > max(affordable(limit, begun, Leaf(j.have.Chain)), pollTimeout)
}

// begin sends a new order. It is stored before anything else is done with it.
func (j *job) begin(ctx context.Context) (rfc8555.Order, crypto.Signer, error) {
	if err := j.generating.Acquire(ctx, 1); err != nil {
		return rfc8555.Order{}, nil, err
	}
	key, text, err := newKey(j.acme.KeyType)
	j.generating.Release(1)
	if err != nil {
		return rfc8555.Order{}, nil, err
	}
	ask := rfc8555.Order{}
	for _, domain := range j.acme.Domains {
		ask.Identifiers = append(ask.Identifiers, rfc8555.Identifier{Type: "dns", Value: domain})
	}
	if dir, err := j.auth.GetDirectory(ctx); err == nil && dir.RenewalInfo != "" && j.have.Directory == j.acme.Directory {
		if leaf := Leaf(j.have.Chain); leaf != nil {
			ask.Replaces, _ = rfc8555.ARIUniqueIdentifier(leaf) // RFC 9773 5
		}
	}
	order, err := j.auth.NewOrder(ctx, j.auth.account, ask)
	var said problem
	if ask.Replaces != "" && errors.As(err, &said) && said.Status != http.StatusTooManyRequests {
		ask.Replaces = "" // another order has replaced it already, or the CA does not know it any more
		order, err = j.auth.NewOrder(ctx, j.auth.account, ask)
	}
	if err != nil {
		return order, nil, fmt.Errorf("order: %w", err)
	}
	next := j.have
	next.Order = &fsm.ACMEOrder{
		URL: order.Location, Directory: j.acme.Directory, Domains: j.acme.Domains, Begun: time.Now(),
		Key: j.Secrets.SealSecret(config.KeyPurpose(j.name), text),
	}
	return order, key, j.put(ctx, &next)
}

// authorize shows the CA that the domains are ours.
func (j *job) authorize(ctx context.Context, order rfc8555.Order) error {
	kind := ChallengeFor(j.config, j.name, j.sealed)
	var open []rfc8555.Authorization
	var chosen []rfc8555.Challenge
	var answers []fsm.ACMEChallenge
	for _, url := range order.Authorizations {
		one, err := j.auth.GetAuthorization(ctx, j.auth.account, url)
		if err != nil {
			return fmt.Errorf("read the CA's challenges for the domains: %w", err)
		}
		if one.Status == rfc8555.StatusValid {
			continue // from an earlier order
		}
		at := slices.IndexFunc(one.Challenges, func(c rfc8555.Challenge) bool { return c.Type == string(kind) })
		if at < 0 {
			return fmt.Errorf("%w: it does not check %s by %s", errOrderOver, one.IdentifierValue(), kind)
		}
		c := one.Challenges[at]
		open, chosen = append(open, one), append(chosen, c)
		if kind != config.ChallengeDNS {
			answers = append(answers, fsm.ACMEChallenge{Type: string(kind), Domain: one.Identifier.Value, Token: c.Token, Answer: c.KeyAuthorization})
		}
	}
	if len(answers) > 0 {
		next, order := j.have, *j.have.Order
		order.Challenges, next.Order = answers, &order
		revision, err := j.putAt(ctx, &next)
		if err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, spreadLimit)
		late := j.Spread(limited, revision)
		cancel()
		if len(late) > 0 {
			j.Logger.Warn("some nodes cannot answer the challenge of the certificate authority", "certificate", j.name, "nodes", late)
		}
	} else if len(chosen) > 0 {
		records, err := j.publish(ctx, chosen)
		defer j.withdraw(j.term, records)
		if err != nil {
			return err
		}
	}
	for i, c := range chosen {
		if c.Status != rfc8555.StatusPending && (c.Status != rfc8555.StatusProcessing || c.Error == nil) {
			continue // It was started before. After a failed check, the same request asks for another one (RFC 8555 8.2).
		}
		if _, err := j.auth.InitiateChallenge(ctx, j.auth.account, c); err != nil {
			return fmt.Errorf("ask the CA to validate %s: %w", open[i].IdentifierValue(), err)
		}
	}
	return j.auth.validated(ctx, open)
}

// validated waits until the CA has validated all domains.
func (a *authority) validated(ctx context.Context, open []rfc8555.Authorization) error {
	deadline := time.Now().Add(a.PollTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for _, one := range open {
		last, err := a.PollAuthorization(ctx, a.account, one)
		switch {
		case err == nil:
			continue
		case time.Now().Before(deadline):
			return fmt.Errorf("%s: %w", one.IdentifierValue(), err)
		}
		why := ""
		if at := slices.IndexFunc(last.Challenges, func(c rfc8555.Challenge) bool { return c.Error != nil }); at >= 0 {
			why = ": " + last.Challenges[at].Error.Detail
		}
		return fmt.Errorf("the CA has not validated %s within %s%s", one.IdentifierValue(), a.PollTimeout, why)
	}
	return nil
}

// take fetches the certificate of an order, and gives it to all nodes.
func (j *job) take(ctx context.Context, order rfc8555.Order) error {
	limited, cancel := context.WithTimeout(ctx, pollTimeout) // The library follows any number of links.
	defer cancel()
	chains, err := j.auth.GetCertificateChain(limited, j.auth.account, order.Certificate)
	if err != nil {
		return fmt.Errorf("fetch the certificate: %w", err)
	}
	chain := string(chains[0].ChainPEM)
	leaf := Leaf(chain)
	if leaf == nil {
		return fmt.Errorf("%w: it has sent no certificate", errOrderOver)
	}
	next := fsm.ACMECertificate{Chain: chain, Key: j.have.Order.Key, Directory: j.acme.Directory}
	info := chains[0].RenewalInfo
	if info != nil && hasWindow(*info) {
		next.Renewal = renewalOf(*info)
	}
	next.Failure = dueAtOnce(j.sealed, next, j.have.Failure, time.Now())
	if err := j.put(ctx, &next); err != nil {
		return err
	}
	if next.Renewal != nil {
		j.askAt(chain, askNext(*info))
	}
	j.Logger.Info("a certificate was issued", "certificate", j.name, "domains", j.acme.Domains, "until", leaf.NotAfter)
	return nil
}

// askWhen asks the CA when to renew the certificate (RFC 9773).
func (j *job) askWhen(ctx context.Context, client *authority) {
	leaf := Leaf(j.have.Chain)
	if leaf == nil || j.have.Directory != j.acme.Directory {
		j.askAt(j.have.Chain, time.Now().Add(longest))
		return
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout) // An order may be waiting for this.
	defer cancel()
	var info rfc8555.RenewalInfo
	err := client.reach(limited)
	if err == nil {
		info, err = client.GetRenewalInfo(limited, leaf)
	}
	if ctx.Err() != nil {
		return
	}
	if err == nil && !hasWindow(info) {
		err = errors.New("its answer has no valid renewal window")
	}
	if err != nil {
		after := askFailed
		if errors.Is(err, rfc8555.ErrUnsupported) {
			after = longest
		} else {
			j.Logger.Warn("could not get a certificate's renewal time from the certificate authority", "certificate", j.name, "error", plain(err))
		}
		j.askAt(j.have.Chain, time.Now().Add(after))
		return
	}
	j.askAt(j.have.Chain, askNext(info))
	if r := j.have.Renewal; r != nil && r.Start.Equal(info.SuggestedWindow.Start) && r.End.Equal(info.SuggestedWindow.End) {
		return // the time that was chosen stays
	}
	next := j.have
	next.Renewal = renewalOf(info)
	if info.ExplanationURL != "" {
		j.Logger.Info("the certificate authority sent an explanation for a certificate's renewal time", "certificate", j.name, "at", info.SelectedTime, "explanation", info.ExplanationURL)
	}
	j.report(ctx, "could not store the renewal time of a certificate", j.put(ctx, &next))
}

// hasWindow reports whether an answer can be used. One that cannot counts as none (RFC 9773 4.2).
func hasWindow(info rfc8555.RenewalInfo) bool {
	return info.HasWindow() && info.SuggestedWindow.End.After(info.SuggestedWindow.Start)
}

func renewalOf(info rfc8555.RenewalInfo) *fsm.Renewal {
	return &fsm.Renewal{Start: info.SuggestedWindow.Start.UTC(), End: info.SuggestedWindow.End.UTC(), At: info.SelectedTime.UTC(), Explanation: info.ExplanationURL}
}

// askNext returns when the CA is to be asked again: when it says, within reasonable limits (RFC 9773
// 4.3.2).
func askNext(info rfc8555.RenewalInfo) time.Time {
	now := time.Now()
	if info.RetryAfter == nil {
		return now.Add(askAgain)
	}
	return now.Add(min(max(info.RetryAfter.Sub(now), time.Minute), longest))
}
