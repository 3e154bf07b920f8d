package endtoend

import (
	"os"
	"slices"
	"testing"
)

// coreDrills are the drills that depend most on the router.
var coreDrills = []string{"node-kill", "silent-loss", "drain", "link-down", "router-restart", "bgp-reset"}

// routerFrom is a directory with another release of the routers' software than the installed
// one, which lab/images/debian-root.sh makes. Empty: there is none.
func routerFrom() string { return os.Getenv("PHAROS_ROUTER_FROM") }

// TestAnotherReleaseOfTheRouter runs the core drills with the FRR of that directory.
// TestDrillMatrix does with the installed one.
func TestAnotherReleaseOfTheRouter(t *testing.T) {
	tight(t)
	if routerFrom() == "" {
		t.Skip("PHAROS_ROUTER_FROM names no directory with another release of FRR")
	}
	s := bringUp(t, "release", "--router-from", routerFrom())
	t.Log(s.must("tor1", "vtysh", "-c", "show version"))
	for _, name := range append(slices.Clone(coreDrills), "bfd-cut") { // that release waits for BFD
		i := slices.IndexFunc(ofNodes, func(row drillRow) bool { return row.name == name })
		t.Run(name, func(t *testing.T) { ofNodes[i].run(t, s) })
	}
}
