// Package auth has the steps that let only known users pass.
package auth

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
)

// New returns the step that checks users in the way that a asks for. It returns nil if a is nil or disabled.
func New(a *config.Auth) step.Step {
	switch {
	case !a.On():
	case a.JWT != nil:
		return NewJWT(*a.JWT, a.UserHeader)
	case a.Forward != nil:
		return NewForward(*a.Forward, a.UserHeader)
	case a.Certificate != nil:
		return NewCertificates(*a.Certificate, a.UserHeader)
	case a.Basic != nil:
		return NewBasic(*a.Basic, a.UserHeader)
	}
	return nil
}

// login is what all steps of this package have in common.
type login struct {
	userHeader string // It tells the server the name of the user.
	forGuests  bool   // see NewForGuests
}

// Describe implements [step.Describer].
func (login) Describe() (name, effect string) { return "auth", "" }

// AppendIdentity appends the header fields in which a, which may be nil, tells servers about the user, unless names has them.
func AppendIdentity(names []string, a *config.Auth) []string {
	if a == nil {
		return names
	}
	more := []string{a.UserHeader}
	switch {
	case a.Forward != nil:
		more = slices.Concat(more, a.Forward.Headers, slices.Sorted(maps.Keys(a.Forward.ServerHeaders)))
	case a.JWT != nil:
		more = append(more, slices.Sorted(maps.Keys(a.JWT.ClaimHeaders))...)
	}
	for _, name := range more {
		if !hasHeader(names, name) && !hasHeader(notIdentity, name) {
			names = append(names, name)
		}
	}
	return names
}

// notIdentity lists the fields that servers need on other routes too, even if an authentication server may
// replace them. They are the client's credentials, and the fields that the proxy itself writes.
var notIdentity = []string{
	"Authorization", "Cookie",
	"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP", "X-Request-ID",
}

func hasHeader(names []string, name string) bool {
	return slices.ContainsFunc(names, func(one string) bool { return strings.EqualFold(one, name) })
}
