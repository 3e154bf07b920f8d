package config

import (
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// RegistryMode says whether the database or the cluster is the source of truth for servers.
type RegistryMode string

// The modes.
const (
	RegistrySource RegistryMode = "source" // the rows of the table are the servers of the pools that have servers_from.rows
	RegistryMirror RegistryMode = "mirror" // the nodes write the health of all servers into a table
)

// Registry is a PostgreSQL database with a table of servers, such as the one that "pharos export sql" writes.
// One node at a time connects to it, and traffic never depends on it.
type Registry struct {
	Mode RegistryMode `json:"mode" required:"true" words:"source mirror"` // whether Pharos reads servers from the table, or writes their health into it
	// Postgres is the connection string, in the format of psql:
	// postgres://pharos:PASSWORD@db.internal/inventory?sslmode=verify-full, or "host=db.internal dbname=inventory". It may
	// list several hosts, which are tried in order. libpq keywords that Pharos does not support are rejected. Each node
	// takes missing parameters from its environment, `~/.pgpass` and `~/.pg_service.conf`, as psql does. The value can also
	// name a file on each node that contains the string: file:/etc/pharos/database.
	Postgres Secret `json:"postgres" max:"4096"`
	// Table is the table that servers are read from or written to. It may include a schema: inventory.upstream_servers.
	Table string `json:"table" default:"upstream_servers" format:"table" max:"200"`
	// MaxRemoval is the fraction of a pool's servers that may be removed at once, with `mode: source`. A change that removes
	// more waits until an operator accepts it (`pharos registry accept`), and so does a restored backup. With 1, nothing
	// waits. Default: 0.5.
	MaxRemoval *float64 `json:"max_removal" range:"0..1"`
}

// RegistryName is the name of the registry's settings in a Change.
const RegistryName = "cluster"

// ResolveDefaults sets the share of rows that may vanish at once, in mode source.
func (r *Registry) ResolveDefaults() {
	if r.Mode == RegistrySource && r.MaxRemoval == nil {
		r.MaxRemoval = new(0.5)
	}
}

// EffectiveRegistry returns the configuration's Registry with all defaults. It is nil if there is none.
func (c Config) EffectiveRegistry() *Registry {
	if c.Registry == nil {
		return nil
	}
	return new(effective(c.Registry))
}

// registry checks the database, and whether there is one for the pools that need it.
func (c relations) registry() {
	const at = "registry"
	if r := c.cfg.Registry; r != nil {
		if r.Mode == RegistryMirror {
			c.Useless(at, *r, "mode source only", "max_removal")
		}
		c.opened(at+".postgres", "value", RegistryPurpose, r.Postgres)
	}
	for i, p := range c.cfg.Pools {
		path := diag.Element("pools", i) + ".servers_from.rows"
		switch f := p.ServersFrom; {
		case f == nil || f.Rows == "" || !c.Sure(at) || !c.Sure(at+".mode"):
		case c.cfg.Registry == nil:
			c.Add(path, "needs the database that has the rows: write registry: {mode: source, postgres: ...}")
		case c.cfg.Registry.Mode == RegistryMirror:
			c.Add(path, "needs registry.mode to be source, but it is mirror: a table cannot be both the source of the servers and a copy of them")
		}
	}
}

// rowsPrefix begins the placeholder address of servers that come from a table.
const rowsPrefix = "rows of "

// Source returns the name by which the cluster knows the rows that are the pool's servers: TABLE/ROWS.
// The table is "" if it is that of the registry. Source is "" if the servers are not from a table.
func (p Pool) Source() string {
	if p.ServersFrom == nil || p.ServersFrom.Rows == "" {
		return ""
	}
	return p.ServersFrom.Table + "/" + p.ServersFrom.Rows
}

// SplitSource returns the two parts of a result of Source.
func SplitSource(source string) (table, rows string) {
	table, rows, _ = strings.Cut(source, "/") // table names have no slash
	return table, rows
}
