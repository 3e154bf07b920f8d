package config

import (
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Validate returns everything that is wrong with a configuration, without positions, or nil if
// nothing is. It is for a Config that did not come from Parse, which makes the same checks. The
// defaults that are stored must be filled in: see WithDefaults.
func (c Config) Validate() diag.FieldErrors {
	checks := NewChecker(c, nil)
	checks.All(c)
	return checks.Errors
}

// RegexpStates returns the size of the regular expressions in a part of a valid configuration, which formats.MaxAllStates limits.
func (c Config) RegexpStates() int {
	checks := NewChecker(Config{}, nil)
	checks.Incomplete = map[string]bool{"vips": true, "owners": true, "certificates": true, "listeners": true, "pools": true}
	part := Config{Listeners: c.Listeners}
	for _, p := range c.Pools {
		part.Pools = append(part.Pools, *objects.Childless(p)) // Servers have none.
	}
	checks.objects(part)
	return checks.Regexps.States
}

// Checker checks a configuration. The rules for an option are methods of its type, and stand in its file. Those
// for several objects together are methods of relations.
type Checker struct {
	schema.Checker
	// Earlier is a valid configuration, or nil. The rules for owners skip what is the same in it.
	Earlier *Config

	open    credential.Opener      // decrypts sealed secrets; nil: their content is not checked
	shared  *Index                 // the shared listeners, while an owner's document is checked
	granted map[string]bool        // the listeners that the platform shares
	chains  map[string]parsedChain // by their text
	trusted map[string]Secret      // the keys of valid certificates, by their chains
}

// relations has the rules that involve several objects.
type relations struct {
	*Checker
	cfg Config
}

// All checks the whole configuration.
func (c *Checker) All(cfg Config) {
	c.Network(cfg)
	c.objects(cfg)
	c.Relations(cfg)
}

// Changed checks a configuration that has only one new or changed certificate, listener or pool.
func (c *Checker) Changed(one Config) {
	c.objects(one)
	relations{c, one}.forwarding()
}

// Network checks the VIPs, the neighbors, the nodes, the grants and the Kubernetes clusters.
func (c *Checker) Network(cfg Config) {
	c.withCredentials(Config{VIPs: cfg.VIPs}, func(cfg Config) {
		c.section("vips", cfg)
		checkVIPs(c, cfg.VIPs)
	})
	c.section("neighbors", cfg)
	checkNeighbors(c, cfg)
	c.section("nodes", cfg)
	checkNodes(c, cfg.Nodes)
	c.section("owners", cfg)
	c.section("kubernetes", cfg)
	checkKubernetes(c, cfg)
}

// objects checks each certificate, pool and listener by itself.
func (c *Checker) objects(cfg Config) {
	c.section("certificates", cfg)
	checkCertificates(c, cfg.Certificates)
	c.withCredentials(Config{Pools: cfg.Pools, Listeners: cfg.Listeners}, func(cfg Config) {
		c.section("pools", cfg)
		for i, p := range cfg.Pools {
			p.check(c, diag.Element("pools", i))
		}
		c.section("listeners", cfg)
		for i, l := range cfg.Listeners {
			l.check(c, diag.Element("listeners", i))
		}
	})
}

// Relations checks the settings, and the rules for several objects. It runs for each change, so it must be quick.
func (c *Checker) Relations(cfg Config) {
	r := relations{c, cfg}
	r.ports()
	r.others()
	c.settings(cfg)
	r.registry()
	cfg.AccessLog.check(c)
	r.tracing()
	r.uses()
	r.forwarding()
	r.announcers()
	r.weights()
	r.minHealthy()
	r.allLimits()
	r.acceptZones()
	r.owners()
}

// NewChecker returns a checker that knows the names of a configuration. open may be nil.
func NewChecker(cfg Config, open credential.Opener) *Checker {
	c := &Checker{open: open, chains: map[string]parsedChain{}, granted: map[string]bool{}}
	for i := range cfg.Owners {
		for _, listener := range cfg.Owners[i].Listeners {
			c.granted[listener] = true
		}
	}
	c.Chain, c.Known = c.chainError, map[string]map[string]int{}
	objects.EachList(&cfg, func(key string, list reflect.Value) {
		c.Known[key] = make(map[string]int, list.Len())
		// Of equal names, the first counts. Invalid names count too, so that a reference to one is not a second error.
		for i, name := range slices.Backward(objects.Names(list)) {
			if name != "" {
				c.Known[key][name] = i
			}
		}
	})
	return c
}

// section checks the fields of the elements of one of the top lists.
func (c *Checker) section(key string, cfg Config) {
	f := schema.Of(reflect.TypeFor[Config]()).ByKey[key]
	if v := reflect.ValueOf(cfg).Field(f.Index); v.Len() > 0 {
		c.Value(key, v, f)
	}
}

// settings checks the fields of the sections that are not lists.
func (c *Checker) settings(cfg Config) {
	v := reflect.ValueOf(cfg)
	for _, f := range schema.Of(v.Type()).Fields {
		if one := v.Field(f.Index); one.Kind() == reflect.Pointer && !one.IsNil() {
			c.Record(f.Key, one.Elem())
		}
	}
}
