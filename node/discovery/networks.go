package discovery

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
)

// For returns a source for the pools of an owner. It lacks the addresses outside the owner's networks, since an owner
// may control what its names resolve to. The result's Failure says so.
func For(owner string, c config.Config, source Source) Source {
	if owner == config.Platform {
		return source
	}
	return confined{source, owner, c.Reaches(owner)}
}

type confined struct {
	source  Source
	owner   string
	reaches func(netip.Addr) bool
}

func (c confined) Result(q resolve.Question) resolve.Result {
	result := c.source.Result(q)
	if q.Type == resolve.Service {
		return result // Only the owner of a Kubernetes cluster has these, and their source confines them.
	}
	outside := func(r resolve.Record) bool { return !c.reaches(r.Address.Unmap()) }
	if i := slices.IndexFunc(result.Records, outside); i >= 0 {
		result.Failure = fmt.Sprintf("%s is not used, since it is outside the networks of owner %s: correct the address, or ask the platform to grant it", result.Records[i].Address, c.owner)
		result.Records = slices.DeleteFunc(slices.Clone(result.Records), outside)
	}
	return result
}
