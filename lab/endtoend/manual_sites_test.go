package endtoend

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/netns"
)

func TestTheManualsSites(t *testing.T) {
	sandboxed(t, func() {
		r := newReader(&testbed{t: t}, openManual(t))
		r.does(outside, "install -D "+build(t, false)+" /run/bin/pharos")
		r.chapter("sites", "a standby and a drain", func() {
			r.enter(outside, "pharos lab up")
			var err error
			if r.lab, err = netns.Open("two-sites"); err != nil {
				r.t.Fatal(err)
			}
			for _, router := range []string{"core", "tor1", "tor2"} { // BFD must outlast a pause of the machine.
				r.does(router, "vtysh -c configure -c bfd -c 'profile fast' -c 'detect-multiplier 40'")
			}
			for _, neighbor := range []string{"tor1-n1", "tor1-n2", "tor1-n3"} {
				r.does("n1", "pharos set neighbors."+neighbor+".bfd.multiplier 40")
			}
			// The client's requests reveal which site the core router has chosen.
			servedBy := func(servers string) {
				r.t.Helper()
				r.sees("client", fmt.Sprintf(`for i in $(seq 12); do curl --silent --max-time 2 http://198.51.100.1/ | grep -q '"backend":"b[%s]"' || exit 1; done`, servers))
			}
			const east, west = "123", "456"
			r.enter("n4", "pharos set")
			r.look("n4", "pharos explain vip", "with rank standby")
			servedBy(east)

			r.does("n1", "pharos server maintenance --force echo/b1 echo/b2 echo/b3")
			r.sees("n1", "pharos explain vip web", "with rank degraded, because of site_degraded", "pool echo")
			servedBy(west)
			r.does("n1", "pharos server ready echo/b1 echo/b2 echo/b3")
			servedBy(east)

			r.enter("n1", "pharos drain --site", "No traffic arrives")
			r.enter("n2", "pharos status", "yes (drained)")
			servedBy(west)
			if said := r.does("n1", "pharos get announcements web"); strings.Count(said, "yes (drained)") != 6 {
				r.t.Errorf("not all routes have the rank:\n%s", said)
			}

			r.does("n4", "pharos server maintenance --force 10.2.21.2 10.2.22.2 10.2.23.2")
			r.sees("n4", "pharos status", "yes (down)")
			servedBy(east)
			r.leave("client", "curl --silent --max-time 0.5 --rate 5/s 'http://198.51.100.1/?[1-300]'")
			again := r.leave("n1", "pharos drain --site")
			r.sees("n3", "pharos drain n3 && pharos undrain n3", "undrain --site")
			r.sees("n3", "pharos status", "yes (drained)")
			again.ends(1, "traffic still arrives")

			r.enter("n1", "pharos undrain --site", "no longer drained")
			r.sees("n1", "pharos history", "drain the site", "power work", "undrain the site")
			r.sees("n1", "pharos status", "yes (active)")
			r.does(outside, "pharos lab down --lab two-sites")
		})
	})
}
