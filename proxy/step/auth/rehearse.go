package auth

import (
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/pharos-lb/pharos/proxy/step"
)

// Rehearse implements [step.Rehearser]. It does not check the password: rehearsals are neither logged nor limited, so
// they could be used to guess passwords unnoticed.
func (b *Basic) Rehearse(r step.Request) (step.Result, string) {
	value, _ := r.Header("authorization")
	name, _, ok := read(value)
	if !ok {
		return step.Result{Refusal: b.refused}, ""
	}
	return b.admit(name), "the name and the password were not checked, and are assumed to be right"
}

// Rehearse implements [step.Rehearser]. It does not ask the other server, and lets the request pass.
func (f *Forward) Rehearse(step.Request) (step.Result, string) {
	return step.Result{}, f.URL + " decides, but was not asked, so it is assumed to agree"
}

// Rehearse implements [step.Rehearser]. It uses the cached keys, and fetches none.
func (j *JWT) Rehearse(r step.Request) (step.Result, string) {
	j.keys.mu.Lock()
	keys := &keySet{url: j.keys.url, transport: offline, keys: j.keys.keys, fetched: j.keys.fetched}
	j.keys.mu.Unlock()
	own := &JWT{JWTAuth: j.JWTAuth, login: j.login, configured: j.configured, keys: keys, proven: map[credentials]identity{}}
	result := own.Request(r)
	if result.Wait != nil {
		result = result.Wait(context.Background())(r)
	}
	if result.Refusal.Reason == unanswered {
		return step.Result{}, "the issuer's keys are not here yet, and were not fetched: the token is assumed to be valid"
	}
	if result.Log != nil {
		return result, "the token is refused: " + string(result.Log.Set[0].Value)
	}
	return result, ""
}

// offline is used by rehearsals, which must not contact other servers.
var offline = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("no other server is asked when a request is only explained")
}}
