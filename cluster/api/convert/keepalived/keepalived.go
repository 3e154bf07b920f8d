// Package keepalived converts keepalived.conf: VRRP instances become VIPs, and virtual servers become
// listeners of the kernel's dataplane with their pools.
package keepalived

import (
	"bytes"
	"net/netip"
	"regexp"
	"slices"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// Format returns the format for the import command.
func Format() convert.Format {
	return convert.Format{Name: "keepalived", Recognises: recognises, Read: Read}
}

var begins = regexp.MustCompile(`(?m)^\s*(vrrp_instance|vrrp_sync_group|vrrp_script|virtual_server|virtual_server_group|global_defs|vrrp_track_process)\b[^;]*\s*\{?\s*([#!].*)?\r?$`)

func recognises(text []byte) bool {
	return begins.Match(text) || bytes.Contains(text, []byte("/keepalived/"))
}

// converter converts one file, with those that it includes.
type converter struct {
	*directive.Account
	draft *convert.Draft

	node      string                               // the file's router_id
	mail      []string                             // whom smtp_alert tells
	nodes     []netip.Addr                         // the addresses that the file gives to its own machine and its peers
	instances int                                  // how many vrrp_instance it has
	alerts    *directive.Directive                 // smtp_alert_vrrp, or nil
	scripts   map[string]*directive.Directive      // vrrp_script by name
	processes map[string]*directive.Directive      // vrrp_track_process by name
	groups    map[string]*directive.Directive      // virtual_server_group by name
	together  map[string]*directive.Directive      // vrrp_sync_group by the name of an instance
	vips      map[*directive.Directive][]*instance // by vrrp_sync_group
	links     map[*directive.Directive][]string    // the interfaces of the addresses, by vrrp_sync_group
	services  map[netip.Addr][]service             // the virtual servers at each address
	rules     []markRule                           // those of the firewall, once a virtual_server has asked for them
	ownFlows  bool                                 // a listener has connections that end with their node
}

// Read adds what a file describes to a draft.
func Read(draft *convert.Draft, file convert.Source) error {
	account := &directive.Account{}
	p := &parser{draft: draft, account: account, variables: map[string]string{}, open: map[string]bool{file.Name: true}}
	all, err := p.parse(file)
	if err != nil {
		return err
	}
	c := &converter{
		Account: account, draft: draft,
		scripts: map[string]*directive.Directive{}, processes: map[string]*directive.Directive{},
		groups:   map[string]*directive.Directive{},
		links:    map[*directive.Directive][]string{},
		together: map[string]*directive.Directive{}, vips: map[*directive.Directive][]*instance{},
	}
	for _, d := range all {
		switch d.Name() {
		case "global_defs":
			for _, id := range d.All("router_id") {
				c.node = id.Arg(1)
			}
			for _, s := range d.All("smtp_alert_vrrp") {
				c.alerts = s
			}
			for _, list := range d.All("notification_email") {
				for _, line := range list.Block {
					c.mail = append(c.mail, line.Name())
				}
			}
		case "vrrp_script", "vvrp_script": // keepalived warns of the second one, and goes on
			c.scripts[d.Arg(1)] = d
		case "vrrp_track_process":
			c.processes[d.Arg(1)] = d
		case "virtual_server_group":
			c.groups[d.Arg(1)] = d
		case "real_server":
			c.Say(d, convert.NotNeeded, "it is outside of a virtual_server, so keepalived sends nothing to it: see whether a block above ends too early")
		case "vrrp_sync_group":
			c.syncGroup(d)
		case "vrrp_instance":
			c.nodes = append(c.nodes, nodesOf(d)...)
			c.instances++
		}
	}
	c.findServices(all)
	for _, step := range []struct {
		name    string
		convert func(*directive.Directive)
	}{{"vrrp_instance", c.instance}, {"vrrp_sync_group", c.groupSettings}, {"virtual_server", c.virtualServer}} {
		for _, d := range all {
			if d.Name() == step.name {
				step.convert(d)
			}
		}
	}
	c.syncDaemon(all)
	c.misplaced(homes(), "", all)
	c.Report(draft, all, c.unsaid)
	return nil
}

// misplaced sets those settings aside that are in a block where keepalived does not know them.
func (c *converter) misplaced(homes map[string][]string, within string, all []*directive.Directive) {
	for _, d := range all {
		if home := homes[d.Name()]; home != nil && !slices.Contains(home, within) && within != "vvrp_script" {
			c.Say(d, convert.NotNeeded, "keepalived does not know it at this place, and ignores it")
		}
		if outcome, _ := c.Outcome(d); outcome == convert.Converted || d.Name() == "global_defs" {
			c.misplaced(homes, d.Name(), d.Block)
		}
	}
}

// unsaid returns what becomes of a directive that no part of the converter uses.
func (c *converter) unsaid(d *directive.Directive) (convert.Outcome, string) {
	if reason, known := notNeeded()[d.Name()]; known {
		return convert.NotNeeded, reason
	}
	if alternative, known := notPossible()[d.Name()]; known {
		return convert.Lost, alternative
	}
	if slices.Contains(placed, d.Name()) {
		return convert.Lost, "it is not known at this place"
	}
	return convert.NotNeeded, "keepalived knows no such word, and ignores it"
}
