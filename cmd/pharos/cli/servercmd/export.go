package servercmd

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/discovery/database"
)

func newExportCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "export",
		Short: "Export the servers as SQL",
		Long: `Export the servers of all pools. The only format is "sql", for PostgreSQL.
To export the configuration, run "pharos get -o yaml".`,
	}, newExportSQLCommand(o))
}

func newExportSQLCommand(o *cli.Options) *cobra.Command {
	var table string
	var trigger bool
	cmd := &cobra.Command{
		Use:   "sql",
		Short: "Print SQL that creates and fills a PostgreSQL table of the servers",
		Long: `Print SQL that creates a PostgreSQL table with a row for each server and its health.
The "registry" section of the configuration can then use this table. An existing
table and existing rows are left unchanged. A host name gives a row for each of its
addresses.

For an existing table, --trigger prints only the trigger that notifies Pharos of
changes.`,
		Example: "  pharos export sql | psql inventory\n  pharos export sql --trigger --table inventory.servers | psql inventory",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if reason := database.TableFault(table); reason != "" {
				return cli.Usage(cmd, "--table %s", reason)
			}
			if trigger {
				return database.WriteTrigger(cmd.OutOrStdout(), table)
			}
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				var all []*pharosv1.Server
				request := &pharosv1.ListServersRequest{}
				for {
					answer, err := client.ListServers(ctx, request)
					if err != nil {
						return err
					}
					all = append(all, answer.GetServers()...)
					if request.PageToken = answer.GetNextPageToken(); request.PageToken == "" {
						break
					}
				}
				rows, without := rowsOf(all)
				for _, name := range without {
					fmt.Fprintf(cmd.ErrOrStderr(), "%s was not exported: it has no known address\n", name)
				}
				return database.WriteTable(cmd.OutOrStdout(), table, rows)
			})
		},
	}
	cmd.Flags().StringVar(&table, "table", "upstream_servers", "the table's name, as in SQL")
	cmd.Flags().BoolVar(&trigger, "trigger", false, "write only the trigger that tells Pharos of changes")
	return cmd
}

// rowsOf returns a row for each address of the servers, and the servers that have none.
func rowsOf(servers []*pharosv1.Server) (rows []database.Server, without []string) {
	for _, s := range servers {
		at := map[netip.AddrPort]database.Server{}
		for _, n := range s.GetNodes() {
			for _, seen := range seenAt(n.GetStatus()) {
				seen.Pool, seen.Weight, seen.Backup = s.GetPool(), int(s.GetWeight()), s.GetBackup()
				if old, twice := at[seen.Address]; twice {
					seen = database.Better(old, seen)
				}
				at[seen.Address] = seen
			}
		}
		if a, err := netip.ParseAddr(s.GetAddress()); err == nil && len(at) == 0 { // no node was asked
			here := netip.AddrPortFrom(a, uint16(s.GetPort()))
			at[here] = database.Server{Pool: s.GetPool(), Address: here, Weight: int(s.GetWeight()), Backup: s.GetBackup(), Status: database.Healthy}
		}
		if len(at) == 0 {
			without = append(without, s.GetPool()+"/"+s.GetName())
		}
		rows = slices.AppendSeq(rows, maps.Values(at))
	}
	slices.SortStableFunc(rows, database.Compare)
	merged := rows[:0]
	for _, row := range rows { // Two servers of a pool can have one address, and the table has one row for them.
		if last := len(merged) - 1; last >= 0 && database.Compare(merged[last], row) == 0 {
			merged[last] = database.Better(merged[last], row)
		} else {
			merged = append(merged, row)
		}
	}
	return merged, without
}

// seenAt returns what a node says of each address of a server.
func seenAt(s *pharosv1.ServerStatus) (all []database.Server) {
	add := func(address, state string, failures int32) {
		if a, err := netip.ParseAddrPort(address); err == nil {
			var checked time.Time
			if s.GetLastCheck() != nil {
				checked = s.GetLastCheck().AsTime()
			}
			all = append(all, database.Server{Address: a, Status: database.StatusOf(state), Failures: int(failures), Checked: checked})
		}
	}
	if s == nil {
		return nil
	}
	if len(s.GetAddresses()) == 0 {
		add(s.GetAddress(), s.GetState(), s.GetFailures())
	}
	for _, a := range s.GetAddresses() {
		add(a.GetAddress(), a.GetState(), a.GetFailures())
	}
	return all
}
