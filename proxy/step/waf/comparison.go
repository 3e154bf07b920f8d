package waf

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/corazawaf/coraza/v3/experimental/plugins/macro"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
)

// comparison is an operator for numbers, such as @gt. Coraza's own operators take 11.0 or 11x for 0, while
// ModSecurity and many applications take them for 11.
type comparison struct {
	with  macro.Macro
	holds func(order int) bool // order is the result of cmp.Compare.
}

// comparisons has the operators by their names.
var comparisons = map[string]func(order int) bool{
	"eq": func(order int) bool { return order == 0 },
	"ge": func(order int) bool { return order >= 0 },
	"gt": func(order int) bool { return order > 0 },
	"le": func(order int) bool { return order <= 0 },
	"lt": func(order int) bool { return order < 0 },
}

func newComparison(holds func(order int) bool) plugintypes.OperatorFactory {
	return func(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
		with, err := macro.NewMacro(o.Arguments)
		return &comparison{with, holds}, err
	}
}

// Evaluate implements [plugintypes.Operator].
func (c *comparison) Evaluate(tx plugintypes.TransactionState, text string) bool {
	return c.holds(cmp.Compare(leadingNumber(text), leadingNumber(c.with.Expand(tx))))
}

// leadingNumber returns the whole number at the beginning of a text, or 0 if there is none, as strtoll(3) does.
func leadingNumber(text string) int64 {
	text = strings.TrimLeft(text, " \t\n\v\f\r")
	end := 0
	if text != "" && (text[0] == '+' || text[0] == '-') {
		end++
	}
	for end < len(text) && text[end] >= '0' && text[end] <= '9' {
		end++
	}
	n, _ := strconv.ParseInt(text[:end], 10, 64) // A number that is too large gives the largest one.
	return n
}
