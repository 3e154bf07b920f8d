package views

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// JoinCommand returns the command line with which a new node joins the cluster.
func JoinCommand(address, token string) string {
	return fmt.Sprintf("pharos join %s --token %s --name NAME --address ADDRESS", address, token)
}

// Member is a node of the cluster, as the queried node sees it.
type Member struct {
	Name            string   `json:"name"`
	Address         string   `json:"address"` // control address
	Addresses       []string `json:"addresses,omitempty"`
	Alive           bool     `json:"alive"`
	Ready           bool     `json:"ready"`
	Draining        bool     `json:"draining"`
	Voter           bool     `json:"voter"`
	Leader          bool     `json:"leader"`
	AppliedVersion  uint64   `json:"applied_version"`
	Load            float64  `json:"load"`
	ClockOffset     string   `json:"clock_offset"`
	SoftwareVersion string   `json:"software_version,omitempty"`
	NeedsUpgrade    bool     `json:"needs_upgrade,omitempty"`
	LogFailed       bool     `json:"log_failed,omitempty"`
}

// MembersOf converts the API's messages.
func MembersOf(list []*pharosv1.Member) []Member {
	return cli.Map(list, func(m *pharosv1.Member) Member {
		return Member{
			Name: m.GetName(), Address: m.GetControlAddress(), Addresses: m.GetAddresses(),
			Alive: m.GetAlive(), Ready: m.GetReady(), Draining: m.GetDraining(), Voter: m.GetVoter(), Leader: m.GetLeader(),
			AppliedVersion: m.GetAppliedVersion(), Load: m.GetLoad(), SoftwareVersion: m.GetSoftwareVersion(),
			ClockOffset: m.GetClockOffset().AsDuration().Round(time.Millisecond).String(), NeedsUpgrade: m.GetNeedsUpgrade(), LogFailed: m.GetLogFailed(),
		}
	})
}

// state returns the state of a member in a few words.
func (m Member) state() string {
	switch {
	case !m.Alive && !m.Voter:
		return "joined" // the node has not run yet
	case !m.Alive:
		return "dead"
	case m.NeedsUpgrade:
		return "needs upgrade" // the node cannot read entries of the cluster's log
	case m.LogFailed:
		return "log failed" // the node serves traffic, and its status says how to repair the log
	case m.Draining:
		return "draining"
	case m.Ready:
		return "ready"
	default:
		return "not ready"
	}
}

func (m Member) role() string {
	switch {
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	default:
		return ""
	}
}

func (m Member) software() string { return cmp.Or(m.SoftwareVersion, "unknown") }

// mixedVersions says which members run which version of Pharos, or returns "" if all living ones run the same.
func mixedVersions(members []Member) string {
	nodes := map[string][]string{}
	for _, m := range members {
		if m.Alive && m.SoftwareVersion != "" {
			nodes[m.SoftwareVersion] = append(nodes[m.SoftwareVersion], m.Name)
		}
	}
	if len(nodes) < 2 {
		return ""
	}
	var all []string
	for _, version := range slices.Sorted(maps.Keys(nodes)) {
		all = append(all, version+" on "+strings.Join(nodes[version], ", "))
	}
	return "the cluster is mixed, with " + strings.Join(all, " and ") + ": finish the upgrade"
}

// MemberTable writes a row for each member.
func MemberTable(w io.Writer, members []Member) {
	cli.Row(w, "NAME", "ADDRESS", "STATE", "ROLE", "VERSION", "LOAD", "CLOCK", "SOFTWARE")
	for _, m := range members {
		if !m.Alive {
			cli.Row(w, m.Name, m.Address, m.state(), m.role(), "", "", "", "")
			continue
		}
		cli.Row(w, m.Name, m.Address, m.state(), m.role(), m.AppliedVersion, fmt.Sprintf("%.2f", m.Load), m.ClockOffset, m.software())
	}
}

// QuorumWarningFor says how few failures would stop all configuration changes, if that is
// fewer than people expect of so many voting members. It is empty if there is nothing to
// warn of. Traffic is served in any case.
func QuorumWarningFor(voters, alive int) string {
	majority := voters/2 + 1
	const stops = "the configuration cannot be changed until it is back; traffic is still served"
	switch {
	case voters < 2 || alive < majority:
		return "" // the output already says that there is no leader
	case voters == 2:
		return "the cluster has only 2 voting members: if one of them fails, " + stops + ". Join a third node"
	case alive == majority:
		return fmt.Sprintf("only %d of %d voting members are alive: if one more fails, %s", alive, voters, stops)
	case voters%2 == 0:
		return fmt.Sprintf("%d voting members are no safer than %d: the configuration cannot be changed once %d have failed. Use an odd number", voters, voters-1, voters-majority+1)
	}
	return ""
}

// QuorumWarning returns the QuorumWarningFor for a list of members.
func QuorumWarning(members []Member) string {
	voters, alive := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.Alive && !m.LogFailed {
				alive++
			}
		}
	}
	return QuorumWarningFor(voters, alive)
}

// Warn prints a warning at the end of a command's output.
func Warn(w io.Writer, text string) {
	if text != "" {
		cli.Printf(w, "\nWARNING: %s.\n", text)
	}
}
