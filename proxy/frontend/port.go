package frontend

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// This file says which clients a port's listener hands to other listeners, and applies its lists and limits to them.

// TakerOf returns the listener that serves a host, given in lower case, at the port of s. listed is false if the host
// only falls to the default. The name is empty if the port has no other listeners.
func (s *Frontend) TakerOf(host []byte) (listener string, listed bool) {
	if s.Takers == nil {
		return "", false
	}
	return s.Takers.Lookup(host)
}

// Gives reports whether s has other listeners, and gives the clients that ask for a TLS server name to this one.
func (s *Frontend) Gives(serverName, listener string) bool {
	return s.Takers != nil && s.Takers.Find(strings.ToLower(serverName)) == listener
}

// Verdict says whether a port admits a connection.
type Verdict uint8

// The values of Verdict.
const (
	Admitted Verdict = iota
	NotAllowed
	TooManyConnections
	TooFast
)

// Slot counts a connection toward its client's limit at a port. The zero value counts nothing.
type Slot struct {
	of    *shed.ClientLimiter
	place shed.ClientSlot
}

// Release frees the slot. Call it once, when the connection ends.
func (s Slot) Release() {
	if s.of != nil {
		s.of.Release(s.place)
	}
}

// AllowsHanded reports whether the lists of s admit a connection that another listener serves. byRequest says that
// this listener reads HTTP, and shows each request to s.PortSteps. Only then can a trusted proxy name its clients.
func (s *Frontend) AllowsHanded(client netip.Addr, byRequest bool) bool {
	return s.Sources == nil || byRequest && s.HTTP.Trusts(client) || s.Sources.Admits(client)
}

// AdmitHanded applies the lists and the limits for each client to such a connection.
func (s *Frontend) AdmitHanded(client netip.Addr, byRequest bool, now time.Duration) (Slot, Verdict) {
	if !s.AllowsHanded(client, byRequest) || s.Bans != nil && !byRequest && s.Bans.Banned(s.Bans.AddressKey(client), now) > 0 {
		return Slot{}, NotAllowed
	}
	if !withinRate(s.Openings, client, now) || !(byRequest && s.RatesRequests) && !withinRate(s.Clients, client, now) {
		return Slot{}, TooFast
	}
	if s.Clients == nil {
		return Slot{}, Admitted
	}
	place, ok := s.Clients.Acquire(client)
	if !ok {
		return Slot{}, TooManyConnections
	}
	return Slot{s.Clients, place}, Admitted
}

func withinRate(l *shed.ClientLimiter, client netip.Addr, now time.Duration) bool {
	if l == nil {
		return true
	}
	ok, _ := l.Allow(l.AddressKey(client), now)
	return ok
}

// RatesBefore returns the accept rates of s, followed by those of another listener. A zone that both name counts once.
func (s *Frontend) RatesBefore(other shed.AcceptRates) shed.AcceptRates {
	if len(s.AcceptRates) == 0 {
		return other
	}
	all := slices.Clip(s.AcceptRates)
	for _, rate := range other {
		if !slices.Contains(all, rate) {
			all = append(all, rate)
		}
	}
	return all
}
