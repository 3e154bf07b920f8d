package haproxy

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// rate is a limit for each client.
type rate struct {
	key         registry.ClientKey
	name        string
	perSecond   float64
	burst       int
	connections int
	statuses    []int // the rate counts only requests that end with one of these; empty: all
}

// counters are what HAProxy counts of clients and Pharos can limit. The value says whether it is a
// rate.
var counters = map[string]bool{"http_req_rate": true, "conn_rate": true, "sess_rate": true, "http_err_rate": true, "http_fail_rate": true, "conn_cur": false}

// countedStatuses returns the statuses of the responses that a counter counts, as HAProxy's
// http-err-codes and http-fail-codes are by default. It is empty for other counters.
func countedStatuses(counter string) (all []int) {
	for status := 400; status < 600; status++ {
		if counter == "http_err_rate" && status < 500 || counter == "http_fail_rate" && status >= 500 && status != 501 && status != 505 {
			all = append(all, status)
		}
	}
	return all
}

var counterName = regexp.MustCompile(`^(sc[0-9]?|src)_([a-z_]+)$`)

// counterOf returns the counter that a sample such as sc0_http_req_rate reads, or "".
func counterOf(name string) string {
	if m := counterName.FindStringSubmatch(name); m != nil {
		return m[2]
	}
	return ""
}

// exceeds makes a condition such as sc0_http_req_rate gt 100. What is counted, for whom and for how
// long is said by a stick table and by the directive that tracks clients in it.
func (c *converter) exceeds(s *section, e sample, values []string) (*formula, error) {
	one := calls(e.name)[0]
	counter := counterOf(one.name)
	if len(values) != 2 || values[0] != "gt" && values[0] != "ge" {
		return nil, unable("Pharos limits clients that exceed a number: write client_limit, or limits of a route")
	}
	most, err := strconv.Atoi(values[1])
	if err != nil || most < 1 {
		return nil, unable(fmt.Sprintf("%q is no limit", values[1]))
	}
	table, counted := s, &formula{op: always}
	limit := rate{key: registry.ClientKeyAddress, statuses: countedStatuses(counter)}
	if strings.HasPrefix(one.name, "src_") {
		if len(one.args) > 0 {
			table = c.table(one.args[0])
		}
	} else {
		number := strings.TrimPrefix(strings.TrimSuffix(one.name, "_"+counter), "sc")
		if number == "" && len(one.args) > 0 {
			number = one.args[0]
		}
		if table, counted, err = c.tracked(s, number, &limit); err != nil {
			return nil, err
		}
	}
	if !counters[counter] {
		limit.connections = most
		return join(and, counted, newAtom(atom{on: over, limit: &limit})), nil
	}
	if table == nil || table.last("stick-table") == nil {
		return nil, unable("the stick table that counts clients is not in the file")
	}
	period := regexp.MustCompile(`\b` + counter + `\(([0-9a-z]+)\)`).FindStringSubmatch(strings.Join(table.last("stick-table").Words, " "))
	if period == nil {
		return nil, unable("the stick table does not count " + counter)
	}
	window, err := duration(period[1])
	if err != nil || window <= 0 {
		return nil, unable(fmt.Sprintf("%q is no time", period[1]))
	}
	limit.perSecond, limit.burst = min(max(float64(most)/window.Seconds(), 0.001), 1e6), most
	return join(and, counted, newAtom(atom{on: over, limit: &limit})), nil
}

// table returns the section that has the stick table of a name, or nil.
func (c *converter) table(name string) *section {
	for _, kind := range []string{"backend", "listen", "frontend"} {
		if s := c.find(kind, name); s != nil && s.last("stick-table") != nil {
			return s
		}
	}
	return nil
}

// tracked finds the directive that tracks clients under a number. It returns the section with the table, and which
// requests are counted. It puts what a client is told by into the limit.
func (c *converter) tracked(s *section, number string, limit *rate) (table *section, counted *formula, err error) {
	action := "track-sc" + number
	lines := slices.DeleteFunc(slices.Clone(s.lines()), func(d *directive.Directive) bool {
		return !slices.Contains(d.Words[:len(d.Words)-1], action)
	})
	if len(lines) == 0 {
		return nil, nil, unable("no directive tracks clients for it")
	}
	words := lines[0].Words[slices.Index(lines[0].Words, action)+1:]
	switch e, err := c.sample(s, words[0]); {
	case err != nil || len(e.others) > 0 || e.on != client && e.on != field && e.on != cookie:
		return nil, nil, unable(fmt.Sprintf("Pharos counts clients by their address, a header field or a cookie, and not by %s", words[0]))
	case e.on == field:
		limit.key, limit.name = registry.ClientKeyHeader, e.name
	case e.on == cookie:
		limit.key, limit.name = registry.ClientKeyCookie, e.name
	}
	if c.tracking {
		return nil, nil, unable("whether a client is counted cannot depend on a counter")
	}
	defer func(partly string) { c.partly, c.tracking = cmp.Or(partly, c.partly), false }(c.partly)
	c.tracking = true
	if words, counted, err = c.condition(s, words); err != nil {
		return nil, nil, err
	}
	if counted.op != always && len(lines) > 1 {
		return nil, nil, unable("several directives track clients for it: write limits for each of their routes")
	}
	if name := places(words, "table")["table"]; name != "" {
		return c.table(name), counted, nil
	}
	return s, counted, nil
}
