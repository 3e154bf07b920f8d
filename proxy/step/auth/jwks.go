package auth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/singleflight"

	"github.com/pharos-lb/pharos/proxy/policy/inuse"
)

const (
	// refreshEvery is how often the keys are fetched again, so that withdrawn keys stop working.
	refreshEvery = 10 * time.Minute
	// fetchEvery limits how often a token that fits no key causes a fetch, since anybody can make
	// such tokens.
	fetchEvery = time.Second
	// fetchWithin is the timeout of one fetch, and maxKeys limits the size of its answer.
	fetchWithin = 5 * time.Second
	maxKeys     = 1 << 20
)

// keySet has the keys of an issuer of tokens (RFC 7517 section 5). A new key is fetched with the
// first token that it has signed.
type keySet struct {
	url       string
	transport *http.Transport
	flight    singleflight.Group

	mu      sync.Mutex
	keys    []jose.JSONWebKey
	fetched time.Time // zero: never
	ended   time.Time // when the last fetch ended
	failure error     // why it failed; nil: it succeeded
}

// keySets has the key sets of the process by their addresses.
var keySets inuse.Map[keySet]

// keysAt returns the key set at an address. All steps share it, so that a change of the configuration does not lose the
// keys while their issuer is down.
func keysAt(url string) *keySet {
	s, _ := keySets.Get(url, func() (*keySet, error) {
		// Fetches are rare, and a new connection for each follows the issuer's host name.
		return &keySet{url: url, transport: &http.Transport{DisableKeepAlives: true}}, nil
	})
	return s
}

// current returns the keys, and when they were fetched. It fails only if no fetch has ever succeeded.
func (s *keySet) current() ([]jose.JSONWebKey, time.Time, error) {
	if keys, fetched, ok := s.ready(); ok {
		return keys, fetched, nil
	}
	_, err, _ := s.flight.Do("", s.fetch)
	keys, fetched := s.cached()
	if fetched.IsZero() {
		return nil, fetched, err
	}
	return keys, fetched, nil
}

// ready is like current, but reports false instead of waiting for a fetch.
func (s *keySet) ready() (keys []jose.JSONWebKey, fetched time.Time, ok bool) {
	keys, fetched = s.cached()
	switch {
	case fetched.IsZero() || s.neglected():
		return nil, time.Time{}, false
	case time.Since(fetched) > refreshEvery:
		s.flight.DoChan("", s.fetch) // the cached keys stay in use meanwhile
	}
	return keys, fetched, true
}

// newerThan fetches the keys for a token that fits none of those of the given time. It returns nil if there are no newer ones.
func (s *keySet) newerThan(fetched time.Time) []jose.JSONWebKey {
	_, _, _ = s.flight.Do("", s.fetch) // While the issuer is down, the cached keys decide.
	if keys, at := s.cached(); at.After(fetched) {
		return keys
	}
	return nil
}

// neglected reports whether the issuer has not been asked for a long time. Only tokens cause a fetch, so the keys of a quiet route
// can be weeks old, and a token must then wait for new ones. A failed fetch counts too, so that tokens do not wait for an issuer that is down.
func (s *keySet) neglected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.ended) > 2*refreshEvery
}

// cached returns the keys of the last successful fetch, and its time.
func (s *keySet) cached() ([]jose.JSONWebKey, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys, s.fetched
}

// fetch fetches the keys. If that has just been tried, it returns the result of that attempt.
func (s *keySet) fetch() (any, error) {
	s.mu.Lock()
	if time.Since(s.ended) < fetchEvery {
		defer s.mu.Unlock()
		return nil, s.failure
	}
	s.mu.Unlock()
	keys, err := s.get()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended, s.failure = time.Now(), nil
	if err != nil {
		s.failure = fmt.Errorf("the issuer's keys cannot be fetched: %w", err)
		return nil, s.failure
	}
	s.keys, s.fetched = keys, s.ended
	return nil, nil
}

var errNoKeySet = errors.New("the answer has no list named keys: use the address that the issuer gives as jwks_uri")

func (s *keySet) get() ([]jose.JSONWebKey, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, http.NoBody)
	if err != nil {
		return nil, err
	}
	res, err := s.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	if to := res.Header.Get("Location"); to != "" && res.StatusCode/100 == 3 {
		return nil, fmt.Errorf("the answer is a redirect, which is not followed: use the address %q", to)
	}
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the answer has status %d", res.StatusCode)
	}
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.NewDecoder(io.LimitReader(res.Body, maxKeys)).Decode(&set); err != nil {
		return nil, fmt.Errorf("the answer is not a key set in JSON: %w", err)
	}
	// An empty list withdraws all keys. Other JSON, such as an error message with status 200, must not.
	if set.Keys == nil {
		return nil, errNoKeySet
	}
	var keys []jose.JSONWebKey
	for _, text := range set.Keys {
		k, err := parseKey(text)
		// Keys of other kinds and uses are left out (RFC 7517 section 5). Symmetric keys are never
		// accepted, since anybody could sign with a published one.
		if err == nil && k.Valid() && k.IsPublic() && (k.Use == "" || k.Use == "sig") {
			keys = append(keys, k)
		}
	}
	return keys, nil
}

// parseKey parses a key without the members about its certificate, which verification does not need. go-jose refuses the
// whole key for a mistake in those, or for padded base64, and issuers make both.
func parseKey(text []byte) (k jose.JSONWebKey, err error) {
	var members map[string]any
	if err := json.Unmarshal(text, &members); err != nil {
		return k, err
	}
	maps.DeleteFunc(members, func(name string, _ any) bool { return strings.HasPrefix(name, "x5") })
	for _, name := range []string{"n", "e", "x", "y"} {
		if value, ok := members[name].(string); ok {
			members[name] = strings.TrimRight(value, "=")
		}
	}
	text, _ = json.Marshal(members) // It was JSON before.
	err = k.UnmarshalJSON(text)
	return k, err
}
