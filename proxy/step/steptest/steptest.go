// Package steptest makes steps for tests from the keys of a route, as a document has them.
package steptest

import (
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/pipeline"
)

// Steps returns the steps of a route with these keys, in YAML's flow style: `path: /v1, rewrite: {path: /api}`. The
// route needs no name and no pool. Steps panics if the keys are invalid.
func Steps(keys string) []step.Step {
	if !strings.Contains(keys, "respond:") && !strings.Contains(keys, "redirect:") && !strings.Contains(keys, "files:") {
		keys += ", pool: app"
	}
	c, err := config.Parse("route", []byte("vips: [{name: web, addresses: [198.51.100.1]}]\npools: [{name: app}]\n"+
		"listeners: [{name: a, vip: web, port: 80, protocol: http, routes: [{name: r, "+keys+"}]}]\n"))
	if err != nil {
		panic(err)
	}
	return pipeline.New(&c.Effective().Listeners[0], pipeline.Cluster{}).Routes[0]
}

// Step is like [Steps], for keys that make exactly one step.
func Step(keys string) step.Step {
	all := Steps(keys)
	if len(all) != 1 {
		panic(fmt.Sprintf("%s makes %d steps", keys, len(all)))
	}
	return all[0]
}
