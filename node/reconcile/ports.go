package reconcile

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
)

// The Services of a Kubernetes cluster have one owner, but many authors. So a port that cannot be bound costs only its
// listener, and not the owner's newest part.

// portsPerRetry limits how many ports are tried again at once, since each failure costs the proxy a whole attempt.
const portsPerRetry = 8

// UnboundPort is a listener of a Kubernetes Service that the node leaves out.
type UnboundPort struct {
	Owner, Service string
	*proxy.BindError
}

// servicePorts has the listeners of Services that are left out.
type servicePorts struct {
	unbound []UnboundPort // Those that were tried last come last. A View shares it, so it is never changed in place.
	retryAt time.Time
}

func (s *servicePorts) due(now time.Time) bool { return len(s.unbound) > 0 && !now.Before(s.retryAt) }

// follow forgets the ports that c does not have, and those that get another attempt now.
func (s *servicePorts) follow(c config.Config, now time.Time) {
	if len(s.unbound) == 0 {
		return
	}
	index := c.Index()
	s.unbound = slices.DeleteFunc(slices.Clone(s.unbound), func(p UnboundPort) bool {
		l := index.Listener(p.Listener)
		return l == nil || l.Owner != p.Owner || !slices.Contains(index.VIP(l.VIP).Addresses, p.Address.Addr())
	})
	if s.due(now) { // If all of them work, the next ones are due at once.
		s.unbound = s.unbound[min(portsPerRetry, len(s.unbound)):]
	}
}

// leaveOut records an error of the proxy if it is about the port of a Service, and reports whether it is.
func (s *servicePorts) leaveOut(err error, c config.Config, now time.Time) bool {
	bind, is := errors.AsType[*proxy.BindError](err)
	if !is {
		return false
	}
	index := c.Index()
	l := index.Listener(bind.Listener)
	if l == nil || c.KubernetesOf(l.Owner) == nil {
		return false
	}
	s.unbound = append(slices.Clip(s.unbound), UnboundPort{l.Owner, index.Pool(l.Pool).Services[0].Service, bind})
	s.retryAt = now.Add(retryInterval)
	return true
}

// PortWarnings returns one warning for each owner of some ports, by owner.
func PortWarnings(ports []UnboundPort) map[string]string {
	first, count := map[string]UnboundPort{}, map[string]int{}
	for _, p := range ports {
		if count[p.Owner]++; count[p.Owner] == 1 || p.Listener < first[p.Owner].Listener {
			first[p.Owner] = p
		}
	}
	all := make(map[string]string, len(first))
	for owner, p := range first {
		all[owner] = fmt.Sprintf("%s: a port of Service %s is not served: %v", config.OwnerName(owner), p.Service, p.BindError)
		if n := count[owner]; n > 1 {
			all[owner] += fmt.Sprintf("; %d ports are not served in all: see the Events of the Services", n)
		}
	}
	return all
}
