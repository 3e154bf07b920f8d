// Package policytest fills in the settings of pools that a test leaves out. In a node they all come from
// the cluster's configuration, which has their defaults.
package policytest

import (
	"cmp"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// Health returns c with a value for each field that is zero and must not be.
func Health(c health.Config) health.Config {
	c.Fall, c.Rise = cmp.Or(c.Fall, 3), cmp.Or(c.Rise, 5)
	c.Interval = cmp.Or(c.Interval, 2*time.Second)
	c.FastInterval, c.DownInterval = cmp.Or(c.FastInterval, c.Interval), cmp.Or(c.DownInterval, c.Interval)
	c.Timeout = cmp.Or(c.Timeout, c.Interval)
	if c.Outlier != nil {
		o := *c.Outlier
		o.BaseEjection, o.MaxEjection = cmp.Or(o.BaseEjection, 30*time.Second), cmp.Or(o.MaxEjection, 5*time.Minute)
		o.MaxShare = cmp.Or(o.MaxShare, 0.5)
		c.Outlier = &o
	}
	return c
}

// Limits does the same for the limits of a pool.
func Limits(c shed.Config) shed.Config {
	c.QueueTimeout = cmp.Or(c.QueueTimeout, time.Second)
	c.RetryBudget, c.RetryMin = cmp.Or(c.RetryBudget, 0.2), cmp.Or(c.RetryMin, 10)
	if c.Adaptive != nil {
		a := *c.Adaptive
		a.Min, a.Max, a.Tolerance = cmp.Or(a.Min, 10), cmp.Or(a.Max, 1000), cmp.Or(a.Tolerance, 1.5)
		c.Adaptive = &a
	}
	return c
}
