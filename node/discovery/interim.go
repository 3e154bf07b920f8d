package discovery

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// Interim has the servers of pools whose rows or Services have never been read, by pool. They are the servers that each pool had
// before. So a pool whose servers move from the configuration into a database or into Kubernetes continues meanwhile.
type Interim map[string][]interimServer

// interimServer is a proxy.Server as a node stores it.
type interimServer struct {
	ID           string         `json:"id,omitempty"`
	Name         string         `json:"name"`
	Address      netip.AddrPort `json:"address"`
	Host         string         `json:"host,omitempty"`
	Weight       int            `json:"weight"`
	Backup       bool           `json:"backup,omitempty"`
	Zone         string         `json:"zone,omitempty"`
	Unchecked    bool           `json:"unchecked,omitempty"`
	CheckPort    uint16         `json:"check_port,omitempty"`
	CheckAddress netip.Addr     `json:"check_address,omitzero"`
	AgentPort    uint16         `json:"agent_port,omitempty"`
	State        health.Admin   `json:"state,omitempty"`
	Created      time.Time      `json:"created,omitzero"`
	MaxInFlight  int            `json:"max_in_flight,omitempty"`

	Connection *backend.Connection `json:"connection,omitempty"`
}

// unread returns the names of the pools whose rows or Services have never been read.
func unread(d fsm.Desired) (pools []string) {
	for i := range d.Snapshot.Config.Pools {
		p := &d.Snapshot.Config.Pools[i]
		if _, known := d.Rows[p.Source()]; !known && p.Source() != "" || awaitsService(p, d.Endpoints) {
			pools = append(pools, p.Name)
		}
	}
	return pools
}

// bridge brings the interim servers up to date before d is applied. pools are the unread ones of d. running is nil at
// the start. Its pools keep their servers, since it continues if d is refused.
func (l *Locator) bridge(d fsm.Desired, pools []string, running *fsm.Desired) {
	next, waiting := Interim{}, pools
	if running != nil && len(pools)+len(l.interim) > 0 {
		waiting = unread(*running)
	}
	for _, pool := range waiting {
		if servers, ok := l.interim[pool]; ok {
			next[pool] = servers
		}
	}
	index := d.Snapshot.Config.Index()
	for _, pool := range pools {
		continued := func(p backend.Config) bool { return p.Name == pool && p.Owner == index.Pool(pool).Owner }
		if i := slices.IndexFunc(l.served, continued); i >= 0 && !slices.Contains(waiting, pool) {
			for _, s := range l.served[i].Servers {
				next[pool] = append(next[pool], interimServer(s))
			}
		}
	}
	if len(next)+len(l.interim) > 0 && !reflect.DeepEqual(next, l.interim) {
		l.save(next)
	}
	l.interim = next
}

// fill gives the unread pools of d their interim servers. pc is what located has made of d.
func (i Interim) fill(pc proxy.Config, d fsm.Desired, pools []string) proxy.Config {
	for _, pool := range pools {
		at := slices.IndexFunc(pc.Pools, func(p backend.Config) bool { return p.Name == pool })
		p := &pc.Pools[at]
		// A Service may never appear, so the pool's other servers must follow the configuration meanwhile.
		var all []backend.Server
		taken := map[string]bool{}
		if configured := d.Snapshot.Config.Pools[at]; len(configured.Services) > 0 {
			for _, s := range p.Servers {
				if name := plan.ConfiguredName(s.Name); ServiceOf(configured, name) == nil {
					all, taken[name] = append(all, s), true
				}
			}
		}
		reaches := d.Snapshot.Config.Reaches(p.Owner)
		for _, s := range i[pool] {
			allowed := p.Owner == config.Platform || reaches(s.Address.Addr().Unmap()) && (!s.CheckAddress.IsValid() || reaches(s.CheckAddress.Unmap()))
			if allowed && !taken[plan.ConfiguredName(s.Name)] {
				all = append(all, backend.Server(s))
			}
		}
		p.Servers = all
	}
	return pc
}

// interimFile has the interim servers for the next start. The configuration on disk does not have them any more.
const interimFile = "interim.json"

// LoadInterim reads what SaveInterim has written. It logs errors, and then returns no servers.
func LoadInterim(dir string, logger *slog.Logger) (i Interim) {
	if err := statefile.Read(filepath.Join(dir, interimFile), &i); err != nil {
		logger.Warn("the previous servers of pools cannot be read, so these pools must wait for their database or Kubernetes cluster", "file", filepath.Join(dir, interimFile), "error", err)
		return nil
	}
	return i
}

// SaveInterim replaces the file as a whole. Without interim servers there is none.
func SaveInterim(dir string, i Interim, logger *slog.Logger) {
	if err := statefile.Write(filepath.Join(dir, interimFile), i, len(i) == 0); err != nil {
		logger.Warn("could not save the previous servers of pools: after a restart, these pools must wait for their database or Kubernetes cluster", "error", err)
	}
}
