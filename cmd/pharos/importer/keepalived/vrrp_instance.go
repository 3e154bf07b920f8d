package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
)

// instance is a VIP with the interfaces of its addresses.
type instance struct {
	vip        *importer.VIP
	interfaces []string
	of         *directive.Directive   // This is the vrrp_instance. It is set only in its first VIP, and only within a vrrp_sync_group.
	weighted   []*directive.Directive // These checks only lower the priority.
	resigns    *directive.Directive   // The script of this check stops keepalived. It is nil if no script does.
	commands   []string               // The VIP's check replaces these commands.
	meanings   []string               // They say what the commands check, so that two spellings of one check are equal.
	advice     []string               // These comments above the check say what the user has to do for it.
}

func (i *instance) arp() *config.ARP {
	i.vip.ARP = cmp.Or(i.vip.ARP, &config.ARP{})
	return i.vip.ARP
}

// held is an address of a vrrp_instance.
type held struct {
	address netip.Addr
	dev     string
	from    *directive.Directive
}

// vrrpConverter converts vrrp_instance and vrrp_sync_group to VIPs.
type vrrpConverter struct {
	env
	services *serviceIndex
	hooks    *hookScript
	tracker  *tracker

	held   []*instance                            // These are the VIPs that the file's instances have become.
	blocks map[*importer.VIP]*directive.Directive // It maps each of these to its vrrp_instance.
	vips   map[*directive.Directive][]*instance   // The key is a vrrp_sync_group.
	links  map[*directive.Directive][]string      // It lists the interfaces of the addresses of each vrrp_sync_group.
}

// instance makes a VIP of a vrrp_instance. If another file has the addresses already, it is that of the
// other node of a pair.
func (c *vrrpConverter) instance(d *directive.Directive) {
	c.Say(d, importer.Converted, "")
	var own string
	for k, s := range d.All("interface") { // several are for different nodes
		if k > 0 && s.Arg(1) != own {
			own = ""
			break
		}
		own = s.Arg(1)
	}
	var all []held
	for _, block := range d.All("virtual_ipaddress", "virtual_ipaddress_excluded") {
		c.Say(block, importer.Converted, "")
		for _, line := range block.Block {
			a, dev, ok := c.address(line)
			if ok && !slices.ContainsFunc(all, func(h held) bool { return h.address == a }) {
				all = append(all, held{a, cmp.Or(dev, own), line})
			}
		}
	}
	bare := len(all) == 0
	if bare {
		a, fine := standIn(d)
		if !fine {
			c.Say(d, importer.Lost, "this instance has no address and no notify program, so it does nothing")
			return
		}
		all = []held{{a, own, d}}
	}
	parts := c.services.groupAddresses(all)
	first := c.hold(d, parts[0])
	if bare {
		c.Say(d, importer.Converted, "a VIP needs an address: "+all[0].address.String()+" is a placeholder that no client connects to")
		first.vip.Comments.Add("addresses", "The old file has only programs and no address. This address is a placeholder that no client connects to.")
	}
	var links []string
	for _, h := range all {
		links = append(links, h.dev)
	}
	c.hooks.routes(first, d, links) // before the programs, which may need them
	c.hooks.convert(first.vip, d)
	if group := c.file.together[d.Arg(1)]; group != nil {
		c.links[group] = append(c.links[group], links...)
		first.of = d // the other links of the group are not known yet
	} else {
		c.tracker.trackLinks(first, d, links)
		c.tracker.mixedChecks(first)
	}
	c.hooks.acceptance(first.vip, d, all)
	for _, part := range parts[1:] {
		first.vip.Group = cmp.Or(first.vip.Group, first.vip.Name)
		c.hold(d, part).vip.Group = first.vip.Group
		c.Say(d, importer.Converted, "the addresses have different virtual servers, so they become several VIPs in one group")
	}
}

// hold makes a VIP of addresses of a vrrp_instance.
func (c *vrrpConverter) hold(d *directive.Directive, part []held) *instance {
	i := c.place(d, part)
	c.held = append(c.held, i)
	c.Keep(d, &i.vip.Comments, "")
	c.blocks[i.vip] = cmp.Or(c.blocks[i.vip], d)
	for _, h := range part {
		at := slices.Index(i.vip.Addresses, h.address)
		if at < 0 && c.draft.VIPOf(h.address) == nil {
			at = len(i.vip.Addresses)
			i.vip.Addresses = append(i.vip.Addresses, h.address)
		}
		if at >= 0 {
			c.Keep(h.from, &i.vip.Comments, fmt.Sprintf("addresses[%d]", at))
		}
		i.interfaces = append(i.interfaces, h.dev)
	}
	c.setInterface(i, d)
	c.preemption(i, d)
	c.settings(i, d)
	c.tracker.tracked(i, d)
	return i
}

// standIn returns an address for a vrrp_instance that has only programs, which are told which node is the
// master. It is of a network that no service uses (RFC 2544), and the same in the files of both nodes.
func standIn(d *directive.Directive) (a netip.Addr, fine bool) {
	told := d.All("notify", "notify_master", "notify_backup", "notify_fault", "notify_stop")
	for _, id := range d.All("virtual_router_id") {
		if n, err := strconv.ParseUint(id.Arg(1), 10, 8); err == nil && len(told) > 0 {
			return netip.AddrFrom4([4]byte{198, 18, 0, byte(n)}), true
		}
	}
	return netip.AddrFrom4([4]byte{198, 18, 0, 1}), len(told) > 0
}

// place returns the VIP for the addresses of a vrrp_instance.
func (c *vrrpConverter) place(d *directive.Directive, part []held) *instance {
	i := &instance{}
	for _, v := range c.draft.VIPs {
		if slices.ContainsFunc(part, func(h held) bool { return slices.Contains(v.Addresses, h.address) }) {
			i.vip = v
		}
	}
	if i.vip == nil {
		i.vip = c.draft.AddVIP(d.Arg(1))
		i.vip.Mode = config.ModeARP
		i.vip.WithoutListener = true // until a listener has it
	}
	if group := c.file.together[d.Arg(1)]; group != nil {
		c.vips[group] = append(c.vips[group], i)
		c.Keep(group, &i.vip.Comments, "")
	}
	return i
}

// address reads a line such as 192.0.2.1/24 dev eth0 label eth0:1.
func (c *vrrpConverter) address(line *directive.Directive) (a netip.Addr, dev string, ok bool) {
	text, length, _ := strings.Cut(line.Name(), "/")
	a, err := netip.ParseAddr(text)
	switch {
	case err != nil || a.Zone() != "":
		c.Say(line, importer.Lost, "the value is not a valid IP address")
		return a, "", false
	case a.IsLinkLocalUnicast() && a.Is4():
		c.Say(line, importer.Lost, "a VIP cannot be link-local: give its clients another address")
		return a, "", false
	case a.IsLinkLocalUnicast():
		c.Say(line, importer.NotNeeded, "VRRP needs a link-local address, and Pharos does not; hosts that have it as their gateway need another one")
		return a, "", false
	case a.IsLoopback() || a.IsMulticast() || a.IsUnspecified():
		c.Say(line, importer.Lost, "no client can reach this address")
		return a, "", false
	}
	note := ""
	if length != "" {
		note = "the prefix length is not needed if the nodes have their own addresses in that network"
	}
	for k, word := range line.Words {
		if word == "dev" {
			dev = line.Arg(k + 1)
		}
	}
	if dev != withoutMarks(dev) {
		c.Say(line, importer.Lost, markInName)
	}
	c.Say(line, importer.Converted, note)
	return a.Unmap(), withoutMarks(dev), true
}

// setInterface names the interface, if all addresses are on the same, in the files of all nodes.
func (c *vrrpConverter) setInterface(i *instance, d *directive.Directive) {
	slices.Sort(i.interfaces)
	i.interfaces = slices.DeleteFunc(slices.Compact(i.interfaces), func(name string) bool { return name == "" })
	differs := slices.Contains(c.file.earlier, i.vip) && !slices.Contains(i.interfaces, i.arp().Interface)
	for _, s := range d.All("interface") {
		if differs || len(i.interfaces) == 0 {
			c.Say(s, importer.Converted, "each node uses the interface that is in the VIP's network; use vips.arp.nodes to choose another")
		}
	}
	switch {
	case !differs && len(i.interfaces) == 1 && i.interfaces[0] != "lo" && formats.Check("interface", i.interfaces[0]) == "" && !strings.ContainsAny(i.interfaces[0], "/: \t$"):
		i.arp().Interface = i.interfaces[0]
	case i.vip.ARP != nil:
		i.vip.ARP.Interface = ""
		if reflect.ValueOf(*i.vip.ARP).IsZero() {
			i.vip.ARP = nil
		}
	}
}

// settings converts the other directives of a vrrp_instance.
func (c *vrrpConverter) settings(i *instance, d *directive.Directive) {
	for _, s := range d.Block {
		switch s.Name() {
		case "interface":
			c.Say(s, importer.Converted, "")
			c.Keep(s, &i.vip.Comments, "arp.interface")
		case "preempt_delay":
			if c.file.startsAsMaster(d) || c.file.strict(d) != nil {
				c.Say(s, importer.NotNeeded, ofMaster+", and in strict mode")
				continue
			}
			seconds := amountOf(s)
			i.arp().PreemptDelay = new(time.Duration(min(seconds, allowed.PreemptDelay.High.Seconds()) * float64(time.Second)))
			c.Say(s, importer.Converted, "")
			c.Keep(s, &i.vip.Comments, "arp.preempt_delay")
		case "advert_int":
			c.interval(i, s)
		case "priority":
			c.priority(i, s)
		}
	}
}

const ofMaster = "keepalived ignores this setting with state MASTER or priority 255"

// preemption settles whether a node takes the VIP back. A master does, whatever the file of the other node says.
func (c *vrrpConverter) preemption(i *instance, d *directive.Directive) {
	master := c.file.startsAsMaster(d)
	if master {
		i.arp().Preempt = &master
	}
	for _, s := range d.All("nopreempt") {
		c.Keep(s, &i.vip.Comments, "arp.preempt")
		if master {
			c.Say(s, importer.NotNeeded, ofMaster)
			continue
		}
		i.arp().Preempt = cmp.Or(i.arp().Preempt, new(bool))
		c.Say(s, importer.Converted, "this applies to all nodes, unless one node's file has state MASTER")
	}
}

// saysMaster reports whether a vrrp_instance has state MASTER. A later state does not undo that.
func saysMaster(d *directive.Directive) bool {
	return slices.ContainsFunc(d.All("state"), func(s *directive.Directive) bool { return s.Arg(1) == "MASTER" })
}

// isOwner reports whether a vrrp_instance has priority 255, which is the default of a master.
func isOwner(d *directive.Directive) bool {
	return says(d, "priority", "255") || len(d.All("priority")) == 0 && saysMaster(d)
}

// says reports whether the last setting of a name has a value.
func says(d *directive.Directive, name, value string) bool { return d.Last(name).Arg(1) == value }

// shortestLease is above the schema's minimum, since a shorter lease needs a node that has priority over other programs.
const shortestLease = 100 * time.Millisecond

// interval converts advert_int. Its default of 1s has a silent node replaced after 3s, and the default of
// Pharos is shorter. More than that is for slow links.
func (c *vrrpConverter) interval(i *instance, s *directive.Directive) {
	switch seconds := amountOf(s); seconds {
	case 1:
		c.Say(s, importer.NotNeeded, "an unresponsive node loses the VIP after only 250 ms; set vips.arp.lease to change this")
	default:
		i.arp().Lease = max(shortestLease, time.Duration(min(3*seconds, allowed.Lease.High.Seconds())*1000)*time.Millisecond)
		c.Say(s, importer.Converted, "an unresponsive node loses the VIP after vips.arp.lease")
		c.Keep(s, &i.vip.Comments, "arp.lease")
	}
}

// priority gives a node its priority, if the file has a name for it. The others keep the default, or have
// a file of their own.
func (c *vrrpConverter) priority(i *instance, s *directive.Directive) {
	n, err := strconv.Atoi(s.Arg(1))
	if err != nil || n < 1 || n > 255 {
		c.Say(s, importer.NotNeeded, "the value is not a number from 1 to 255, so keepalived ignores it as well")
		return
	}
	node := cmp.Or(c.file.only[s], c.file.node)
	if strings.HasPrefix(node, allBut) {
		i.arp().Priority = min(n, allowed.Priority.High)
		c.Say(s, importer.Converted, "")
		return
	}
	if formats.CheckName(node) != nil {
		c.Say(s, importer.NotNeeded, "Pharos spreads VIPs over the nodes; use vips.arp.nodes to give a node a higher priority")
		return
	}
	arp := i.arp()
	if !slices.ContainsFunc(arp.Nodes, func(n config.ARPNode) bool { return n.Name == node }) {
		arp.Nodes = append(arp.Nodes, config.ARPNode{Name: node, Priority: min(n, allowed.Priority.High)})
		c.Keep(s, &i.vip.Comments, fmt.Sprintf("arp.nodes[%d]", len(arp.Nodes)-1))
	}
	c.Say(s, importer.Converted, "the priority applies to the node "+node+": correct the name if the node has a different name in Pharos")
}

// groupSettings puts the VIPs of a group together, and gives them the settings that they must have in
// common.
func (c *vrrpConverter) groupSettings(d *directive.Directive) {
	if len(c.vips[d]) > 0 {
		c.hooks.convert(c.vips[d][0].vip, d) // once, since all of them move together
	}
	var common config.ARP
	for _, i := range c.vips[d] {
		c.tracker.tracked(i, d)
		if i.of != nil {
			c.tracker.trackLinks(i, i.of, c.links[d])
			c.tracker.trackLinks(i, d, c.links[d])
		}
		c.tracker.mixedChecks(i)
		a := i.arp()
		common.Priority = cmp.Or(common.Priority, a.Priority)
		if common.Preempt == nil || a.Preempt != nil && !*a.Preempt { // a group moves only when all its instances do
			common.Preempt = a.Preempt
		}
		common.PreemptDelay = cmp.Or(common.PreemptDelay, a.PreemptDelay)
		common.Lease = max(common.Lease, a.Lease)
		for _, n := range a.Nodes {
			if !slices.ContainsFunc(common.Nodes, func(o config.ARPNode) bool { return o.Name == n.Name }) {
				common.Nodes = append(common.Nodes, n)
			}
		}
	}
	for _, i := range c.vips[d] {
		a := common
		a.Interface, a.Nodes = i.arp().Interface, slices.Clone(common.Nodes)
		if i.vip.ARP = &a; reflect.ValueOf(a).IsZero() {
			i.vip.ARP = nil
		}
		if slices.ContainsFunc(c.vips[d], func(other *instance) bool { return other.vip != i.vip }) {
			i.vip.Group = importer.ValidName(d.Arg(1))
		}
	}
}
