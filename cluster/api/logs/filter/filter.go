// Package filter checks and parses a request for log entries.
package filter

import (
	"cmp"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// The limits of the number of entries in an answer.
const (
	UsualLimit = 100
	MaxLimit   = 10000
)

// The kinds of a LogGap.
const (
	GapErrors = "errors"
	GapOthers = "others"
	GapAll    = "all"
)

// Start is the position of a node that is before all its entries.
const Start = "0"

// Filter is a valid request, with the parsed form of its fields.
type Filter struct {
	*pharosv1.LogsRequest
	Client                        netip.Prefix // not valid: all
	MinStatus, MaxStatus          int          // 0: all
	Errors                        bool
	Listener, Route, Pool, Server string
	Limit                         int
}

var statusForm = regexp.MustCompile(`^[1-9]([0-9][0-9]|xx)$`)

// Of parses a request. Names are not compared with the configuration, since entries outlive their objects.
func Of(r *pharosv1.LogsRequest) (f Filter, err error) {
	f = Filter{LogsRequest: r, Limit: cmp.Or(int(r.GetLimit()), UsualLimit)}
	if f.Limit < 0 || f.Limit > MaxLimit {
		return f, invalid("the limit %d is invalid: it must be 1 to %d", f.Limit, MaxLimit)
	}
	if r.GetSince() != nil && r.GetUntil() != nil && !r.GetSince().AsTime().Before(r.GetUntil().AsTime()) && r.GetAfter() == "" {
		return f, invalid("the time range is empty: since must be earlier than until")
	}
	switch s := strings.ToLower(r.GetStatus()); {
	case s == "":
	case s == "error":
		f.Errors = true
	case statusForm.MatchString(s):
		f.MinStatus, _ = strconv.Atoi(strings.ReplaceAll(s, "x", "0"))
		f.MaxStatus, _ = strconv.Atoi(strings.ReplaceAll(s, "x", "9"))
	default:
		return f, invalid("the status %q is invalid: it must be a status such as 502, a class such as 5xx, or error", r.GetStatus())
	}
	if f.Client, err = network(r.GetClient()); err != nil {
		return f, invalid("the client %q is invalid: it must be an address without a port, or a network such as 192.0.2.0/24", r.GetClient())
	}
	if f.Listener, f.Route, err = qualified("listener", r.GetListener(), "route", r.GetRoute()); err != nil {
		return f, err
	}
	f.Pool, f.Server, err = qualified("pool", r.GetPool(), "server", r.GetServer())
	return f, err
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// network parses an address or a network. The nodes keep IPv4 addresses in their plain form.
func network(text string) (p netip.Prefix, err error) {
	if text == "" {
		return p, nil
	}
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Unmap().Prefix(a.Unmap().BitLen())
	}
	if p, err = netip.ParsePrefix(text); err == nil && p.Addr().Is4In6() && p.Bits() >= 96 {
		return p.Addr().Unmap().Prefix(p.Bits() - 96)
	}
	return p, err
}

// qualified splits a name of the form PARENT/CHILD.
func qualified(parentKind, parent, kind, name string) (_, _ string, err error) {
	first, child, has := strings.Cut(name, "/")
	switch {
	case !has:
		return parent, name, nil
	case first == "" || child == "":
		err = invalid("the %s %q is invalid: it must be NAME or %s/NAME", kind, name, strings.ToUpper(parentKind))
	case parent != "" && parent != first:
		err = invalid("the %s %q is not in the %s %q: name the %[3]s once", kind, name, parentKind, parent)
	}
	return first, child, err
}
