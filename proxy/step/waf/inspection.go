package waf

import (
	"context"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
)

// running maps each transaction to its inspection, since an operator such as @rx gets only the transaction.
var running sync.Map // plugintypes.TransactionState -> *inspection

// inspectionLimits is what one inspection may use, besides the time of its context.
type inspectionLimits struct {
	turn   *turn // nil: it need not let others go first
	fields int   // With more fields, the request is refused unread; 0: no limit.
}

// inspection tracks the limits of one transaction.
type inspection struct {
	inspectionLimits
	ctx     context.Context
	spare   *spare // nil: it uses the rules that all requests share
	over    atomic.Bool
	skipped bool // a rule was skipped because the time was over
	worked  int  // bytes that were inspected since the last pause
	// sure is what the rules had found when the time was over, if that was enough to refuse the request.
	sure []types.MatchedRule
}

// stretch is how many bytes are inspected before the goroutine yields to the event loops and the node's
// other work. That takes about 0.1 ms, while Go's scheduler would preempt it only after 10 ms.
const stretch = 16 << 10

// inspectionOf returns the inspection of a transaction, or nil if it has no limits.
func inspectionOf(tx plugintypes.TransactionState) *inspection {
	one, _ := running.Load(tx)
	i, _ := one.(*inspection)
	return i
}

// tooLate reports whether the time for a transaction is over, before a rule looks at a text of n bytes. If so,
// the remaining rules are skipped.
func (i *inspection) tooLate(tx plugintypes.TransactionState, n int) bool {
	if i == nil {
		return false
	}
	if i.worked += n + 64; i.worked > stretch {
		i.worked = 0
		trimCache(tx)
		i.pause()
	}
	if !i.skipped && i.over.Load() {
		i.skipped = true
		if whole, ok := tx.(types.Transaction); ok && enough(tx) {
			i.sure = slices.Clone(whole.MatchedRules())
		} else {
			tx.Interrupt(&types.Interruption{}) // Otherwise, each further rule would still transform all values.
		}
	}
	return i.skipped
}

// pause lets other goroutines run, and other inspections if it is their turn.
func (i *inspection) pause() {
	if i.turn == nil || !i.turn.due() {
		runtime.Gosched()
		return
	}
	if i.spare != nil { // Coraza does not use the memory that requests share while an operator runs.
		i.spare.Unlock()
		defer i.spare.Lock()
	}
	if !i.turn.yield(i.ctx) {
		i.over.Store(true)
	}
}

// mostCached is more than an ordinary request puts into coraza's cache of transformed values.
const mostCached = 2048

// cacheOf returns that cache. It is not valid if another version of coraza has none.
func cacheOf(tx plugintypes.TransactionState) reflect.Value {
	f := reflect.ValueOf(tx).Elem().FieldByName("transformationCache")
	if f.Kind() != reflect.Map {
		return reflect.Value{}
	}
	return reflect.NewAt(f.Type(), unsafe.Pointer(f.UnsafeAddr())).Elem()
}

// trimCache keeps the cache small. Coraza v3.9.0 finds a value there by its position in a Go map, which differs for each
// rule. With many fields it hardly ever does, and the cache grows by each field for each rule, which takes most of the
// time and memory. Coraza has no setting for it.
func trimCache(tx plugintypes.TransactionState) {
	if cache := cacheOf(tx); cache.IsValid() && cache.Len() > mostCached {
		cache.Clear()
	}
}

// tooManyFields is an operator that matches a request with more fields than its budget allows. Each field costs about as much
// time as a hundred bytes, however short it is.
type tooManyFields struct{}

// Evaluate implements [plugintypes.Operator].
func (tooManyFields) Evaluate(tx plugintypes.TransactionState, _ string) bool {
	i := inspectionOf(tx)
	if i == nil || i.fields == 0 {
		return false
	}
	v := tx.Variables()
	fields := len(v.Args().FindAll()) + len(v.RequestCookies().FindAll()) + len(v.Files().FindAll())
	// XML has no names for the rules to look at, and few rules look at the separate list of attributes.
	fields += len(v.RequestXML().Get("/*"))/2 + len(v.RequestXML().Get("//@*"))/16
	return fields > i.fields
}

// enough reports whether the scores so far reach a threshold of the rule set, which adds them up only in its last
// rules.
func enough(tx plugintypes.TransactionState) bool {
	for _, way := range []string{"inbound", "outbound"} {
		score := 0
		for level := range min(number(tx, "blocking_paranoia_level"), 4) {
			score += number(tx, way+"_anomaly_score_pl"+strconv.Itoa(level+1))
		}
		if score > 0 && score >= number(tx, way+"_anomaly_score_threshold") {
			return true
		}
	}
	return false
}

// number returns the value of a variable in TX, or 0.
func number(tx plugintypes.TransactionState, name string) (n int) {
	if values := tx.Variables().TX().Get(name); len(values) > 0 {
		n, _ = strconv.Atoi(values[0])
	}
	return n
}
