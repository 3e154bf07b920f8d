package waf

import (
	"fmt"
	"slices"
	"testing"
)

func TestAnAttackOnOneOwnerEvictsNoFindingOfAnother(t *testing.T) {
	f := newFirewall(1)
	attack := func(owner string, n int) {
		for i := range n {
			f.report.add(Event{ID: fmt.Sprint(owner, i), Owner: owner, Path: fmt.Sprint("/", i), Hits: []Hit{{Rule: 942100}}})
		}
	}
	attack("blog", 3)
	attack("shop", 2*maxFindings)
	attack("", 3)
	attack("shop", 2*maxFindings)
	all := f.Findings()
	if len(all) != maxFindings || all[0].ID != fmt.Sprint("shop", 2*maxFindings-1) {
		t.Errorf("there are %d findings, and the latest is %+v", len(all), all[0])
	}
	if others := slices.DeleteFunc(all, func(f Finding) bool { return f.Owner == "shop" }); len(others) != 6 {
		t.Errorf("the others have %d of 6 findings", len(others))
	}
	if _, known := f.Event("blog0"); !known {
		t.Error("the request of another owner is gone")
	}
}
