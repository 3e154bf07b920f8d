package waf

import (
	"slices"
	"strings"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
)

// sortJSON is an operator that sorts the values of a JSON body by name, and never matches. Coraza lists them in a random
// order. A chain such as rule 942521 sees only the last capture, so the same request would pass or not by chance.
type sortJSON struct{}

// Evaluate implements [plugintypes.Operator]. processor is the value of REQBODY_PROCESSOR.
func (sortJSON) Evaluate(tx plugintypes.TransactionState, processor string) bool {
	if !strings.EqualFold(processor, "JSON") {
		return false
	}
	values := tx.Variables().ArgsPost()
	all := values.FindAll()
	slices.SortStableFunc(all, func(a, b types.MatchData) int { return strings.Compare(a.Key(), b.Key()) })
	values.(interface{ Reset() }).Reset() // Remove would search the list for each name.
	for _, v := range all {
		values.Add(v.Key(), v.Value())
	}
	return false
}
