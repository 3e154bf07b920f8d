package keepalived

import (
	"slices"
	"strconv"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// algorithms has the balance of each lb_algo.
var algorithms = map[string]registry.Balance{
	"rr": registry.BalanceRoundRobin, "wrr": registry.BalanceRoundRobin, "fo": registry.BalanceRoundRobin,
	"sh": registry.BalanceSourceHash, "mh": registry.BalanceSourceHash, "twos": registry.BalanceRandom,
	"lc": registry.BalanceLeastConn, "wlc": registry.BalanceLeastConn, "sed": registry.BalanceLeastConn, "nq": registry.BalanceLeastConn,
}

// balance converts how a server is chosen. The pool has its servers already.
func (v *virtual) balance(d *directive.Directive) {
	always := v.listener.Forward.AllPorts && v.markedAs == "" // keepalived turns it on for port 0
	persistent := always
	for _, s := range d.All("persistence_timeout") {
		if persistent = always || s.Arg(1) != "0"; persistent {
			v.Say(s, convert.Converted, "with source_hash, a client stays with its server as long as that is there")
		} else {
			v.Say(s, convert.NotNeeded, "it is off")
		}
	}
	name, s := "wlc", d // the default
	for _, s = range d.All("lb_algo", "lvs_sched") {
		name = s.Arg(1)
		v.Say(s, convert.Converted, "")
	}
	balance := algorithms[name]
	counts := balance == registry.BalanceLeastConn || balance == registry.BalanceRandom
	switch {
	case (balance == "" || counts && v.direct()) && !v.hasChoice():
		v.Say(s, convert.Converted, "there is only one server to choose")
	case balance == "":
		v.Say(s, convert.Lost, "pools.balance has round_robin, least_conn, source_hash and others")
	case persistent:
		v.Say(s, convert.Converted, "it chose only the first server of a client, which the hash does now")
	case balance == registry.BalanceLeastConn && v.listener.Dataplane == registry.DataplaneKernel:
		v.pool.Balance, v.listener.Forward.CountFlows = balance, true
	case counts && v.direct():
		v.Say(s, convert.Lost, "the kernel does not choose by chance, as "+name+" does: round_robin is used, and least_conn is the nearest")
	case counts:
		v.pool.Balance, v.listener.Dataplane = balance, registry.DataplaneUser
		v.Say(s, convert.Converted, "with dataplane user, which counts connections")
	default:
		v.pool.Balance = balance
	}
	if persistent {
		v.pool.Balance = registry.BalanceSourceHash
	}
	switch name {
	case "rr", "lc":
		v.levelWeights(s)
	case "fo":
		v.failOver(s)
	}
	v.keys(d, persistent)
}

// hasChoice reports whether more than one real server takes work.
func (v *virtual) hasChoice() bool {
	n := 0
	for _, server := range v.pool.Servers {
		if !server.Backup && weightOf(server) > 0 {
			n++
		}
	}
	return n > 1
}

// levelWeights gives all servers the same share, as the schedulers without weights do. They still obey 0.
func (v *virtual) levelWeights(s *directive.Directive) {
	if len(v.weights()) < 2 {
		return
	}
	for _, server := range v.pool.Servers {
		if weightOf(server) > 1 {
			*server.Weight = 1
		}
	}
	v.pool.Comments.Add("", "The servers had different weights, which "+s.String()+" ignores.")
}

// failOver gives all work to the server with the highest weight.
func (v *virtual) failOver(s *directive.Directive) {
	weights := v.weights()
	first, spares := true, 0
	for i, server := range v.pool.Servers {
		switch {
		case weightOf(server) == 0:
		case first && !server.Backup && weightOf(server) == weights[len(weights)-1]:
			first = false
		default:
			v.pool.Servers[i].Backup = true
			spares++
		}
	}
	if spares > 1 {
		v.Say(s, convert.Lost, "the server with the highest weight has all the work, but the others are backups without an order")
	}
}

// weights returns the different weights of the real servers that take work, in rising order.
func (v *virtual) weights() []int {
	var all []int
	for _, server := range v.pool.Servers {
		if !server.Backup && weightOf(server) > 0 {
			all = append(all, weightOf(server))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func weightOf(server registry.Server) int {
	if server.Weight == nil {
		return 1
	}
	return *server.Weight
}

// keys reports the settings that have IPVS keep other things together than a flow or a client's address.
func (v *virtual) keys(d *directive.Directive, persistent bool) {
	for _, s := range d.Block {
		switch name := s.Name(); {
		case name == "ops" && v.listener.Protocol == registry.ProtocolUDP && !persistent:
			v.Say(s, convert.Lost, "all datagrams of a flow go to one server")
		case name == "persistence_engine" && persistent,
			name == "persistence_granularity" && persistent && s.Arg(1) != "255.255.255.255" && s.Arg(1) != "128",
			(name == "sh-port" || name == "mh-port") && !persistent && v.pool.Balance == registry.BalanceSourceHash:
			v.Say(s, convert.Lost, "source_hash goes by the whole address of a client, and by nothing else")
		}
	}
}

// quorum sets how many servers a node must see to announce the VIP. keepalived counts their weights, so it is
// as many as can have that weight together.
func (v *virtual) quorum(d *directive.Directive) {
	var weights []int
	for _, server := range v.pool.Servers {
		if !server.Backup {
			weights = append(weights, weightOf(server))
		}
	}
	slices.Sort(weights)
	for _, s := range d.All("quorum") {
		lacking, err := strconv.Atoi(s.Arg(1))
		switch {
		case err != nil || lacking < 1:
			v.Say(s, convert.NotNeeded, "it is not a weight, so keepalived ignores it as well")
		case lacking == 1:
			v.Say(s, convert.NotNeeded, "it is the default")
		case v.vip == nil:
			v.Say(s, convert.Lost, "write it as min_healthy of the VIP")
		default:
			n := 0
			for ; lacking > 0 && n < len(weights); n++ {
				lacking -= weights[len(weights)-1-n]
			}
			v.vip.MinHealthy = max(v.vip.MinHealthy, min(n, 10000))
			v.Say(s, convert.Converted, "a node that sees fewer healthy servers gives the VIP to another one")
		}
	}
}
