//test:norace
//test:external
package incremental

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/docsize"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/large"
)

// cpuTime returns the CPU time of the process, with that of the garbage collector. Other programs hardly affect it.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for wrong arguments.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkChange measures a change of one server among 10,000, with as many routes and 1,000 certificates.
func BenchmarkChange(b *testing.B) {
	for _, shape := range []struct {
		name  string
		doc   []byte
		pools int
	}{{"many pools", large.Document(large.Pools), large.Pools}, {"one pool", large.Dense(large.Pools), 1}} {
		var p Parser
		var v Validator
		c := configtest.Must(p.Parse(nil, "f", shape.doc))
		v.Follow(&p, c, docsize.Of(shape.doc))
		versions := [][]byte{large.WithWeight(shape.doc, shape.pools, 2), shape.doc}
		run := func(name string, change func(i int) error) {
			b.Run(shape.name+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				start := cpuTime()
				for i := 0; b.Loop(); i++ {
					if err := change(i); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64((cpuTime()-start).Microseconds())/1000/float64(b.N), "cpu-ms/op")
			})
		}
		edit := func(e editor.Edit) error {
			next, _, ok := v.Edit(c, e, 0, nil)
			if !ok {
				return fmt.Errorf("%+v needs the whole document", e)
			}
			c = next
			return nil
		}
		run("set", func(i int) error {
			return edit(editor.Edit{Path: "pools.pool0.servers.s1.weight", Value: fmt.Sprint(i%9 + 2)})
		})
		run("add a server", func(i int) error {
			return edit(editor.Edit{Path: "pools.pool0.servers", Add: fmt.Sprint("new", i), Value: fmt.Sprintf("{address: 10.0.0.1:%d}", i%65535+1)})
		})
		run("apply", func(i int) error {
			docsize.Of(versions[i%2])
			_, err := p.Parse(nil, "f", versions[i%2])
			return err
		})
		run("first apply", func(int) error {
			_, err := new(Parser).Parse(nil, "f", shape.doc)
			return err
		})
	}
}

// BenchmarkOwners measures the validation of a change in a cluster with 100 owners and 10,000 servers.
func BenchmarkOwners(b *testing.B) {
	c := teams(100, 100)
	for name, change := range map[string]func(*config.Config){
		"a server": func(c *config.Config) { c.Pools[50].Servers[3].Weight = new(2) },
		"a route":  func(c *config.Config) { c.Listeners[0].Routes[50].Path = "/new" },
		"a grant":  func(c *config.Config) { c.Owners[50].Hosts[1] = "new.example" },
	} {
		next := c.Clone()
		change(&next)
		versions := []config.Config{next.Sharing(c), c}
		var v Validator
		v.Validate(c, nil)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			start := cpuTime()
			for i := 0; b.Loop(); i++ {
				if errs := v.Validate(versions[i%2], nil); errs != nil {
					b.Fatal(errs)
				}
			}
			b.ReportMetric(float64((cpuTime()-start).Microseconds())/1000/float64(b.N), "cpu-ms/op")
		})
	}
}
