package waf

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	coreruleset "github.com/corazawaf/coraza-coreruleset/v4"
	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// engine is a rule set that was compiled. It takes 2 MB of memory, and the expressions that all engines have
// in common another 25 MB.
type engine struct {
	text string
	waf  coraza.WAF
	// alone matches the paths of requests that need a coraza.WAF for themselves. Coraza stores a request's
	// exclusions of single parameters in shared memory, where they would affect concurrent requests. It is
	// nil if there are no such paths.
	alone *regexp.Regexp

	spares atomic.Pointer[[]*spare] // for requests that must be alone, one for each CPU at most
	making atomic.Bool              // another one is being compiled
}

// spare is a coraza.WAF that one request uses at a time. A request holds the lock only while it has a CPU.
type spare struct {
	sync.Mutex
	waf coraza.WAF
}

// extend registers this package's replacements for coraza's operators, actions and body processors.
var extend = sync.OnceFunc(func() {
	plugins.RegisterOperator("rx", newExpression)
	for name, holds := range comparisons {
		plugins.RegisterOperator(name, newComparison(holds))
	}
	plugins.RegisterOperator("tooManyFields", func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return tooManyFields{}, nil })
	plugins.RegisterOperator("sortJSON", func(plugintypes.OperatorOptions) (plugintypes.Operator, error) { return sortJSON{}, nil })
	plugins.RegisterOperator("skipIdleRules", newSkipper)
	plugins.RegisterAction("setenv", func() plugintypes.Action { return &setEnv{} })
	plugins.RegisterBodyProcessor("urlencoded", func() plugintypes.BodyProcessor { return urlencoded{} })
	plugins.RegisterBodyProcessor("xml", func() plugintypes.BodyProcessor { return xmlBody{} })
	plugins.RegisterBodyProcessor("multipart", func() plugintypes.BodyProcessor { return form{} })
})

// compile turns a panic of coraza into an error. All nodes read the same rules, so the panic would end all of them.
func compile(text string) (w coraza.WAF, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the rule engine has failed (%v): check the spelling, or leave the directive out", cause)
		}
	}()
	extend()
	if text, err = folded(text); err != nil {
		return nil, err
	}
	return coraza.NewWAF(coraza.NewWAFConfig().WithRootFS(coreruleset.FS).WithDirectives(text))
}

// folded continues long lines with backslashes. At a line of 64 KiB, coraza v3.8.1 stops reading without
// an error, and so leaves out that rule and the whole core rule set.
func folded(text string) (string, error) {
	const half = bufio.MaxScanTokenSize/2 - 8
	var b strings.Builder
	for line := range strings.Lines(text) {
		for len(line) > 2*half {
			// Coraza drops blanks at the beginning of a line, and takes a line that begins with # for a comment.
			i := strings.IndexFunc(line[half:2*half], func(r rune) bool { return r > ' ' && r < utf8.RuneSelf && r != '#' })
			if i < 0 {
				return "", errors.New("the rule has more than 32 KiB without an ASCII letter, digit or sign: split it into several rules")
			}
			b.WriteString(line[:half+i] + "\\\n")
			line = line[half+i:]
		}
		b.WriteString(line)
	}
	return b.String(), nil
}

func newEngine(text string, alone *regexp.Regexp) (*engine, error) {
	w, err := compile(text)
	if err != nil {
		return nil, err
	}
	e := &engine{text: text, waf: w, alone: alone}
	runtime.AddCleanup(e, release, w)
	if alone != nil {
		e.spares.Store(new([]*spare))
		err = e.prepare()
	}
	return e, err
}

// prepare compiles another coraza.WAF for requests that must be alone, which takes some 100 ms.
func (e *engine) prepare() error {
	w, err := compile(e.text)
	if err != nil {
		return err
	}
	runtime.AddCleanup(e, release, w)
	e.spares.Store(new(append(slices.Clip(*e.spares.Load()), &spare{waf: w})))
	return nil
}

// prepareMore compiles another coraza.WAF in the background, unless there are enough or memory is short. A request has too little time to do this
// itself.
func (e *engine) prepareMore() {
	if len(*e.spares.Load()) == cores.Count() || budget.Memory.Level() > budget.Normal || !e.making.CompareAndSwap(false, true) {
		return
	}
	go func() {
		defer e.making.Store(false)
		if len(*e.spares.Load()) < cores.Count() {
			_ = e.prepare() // the same text was compiled before
		}
	}()
}

// release gives back the expressions that no other engine needs.
func release(w coraza.WAF) {
	if c, ok := w.(io.Closer); ok {
		_ = c.Close()
	}
}

// take returns a locked spare for a request that must be alone, and otherwise nil. It may wait for a request that runs
// on another CPU.
func (e *engine) take(path string) *spare {
	if e.alone == nil || !e.alone.MatchString(widen(path)) { // patterns name bytes
		return nil
	}
	all := *e.spares.Load()
	for _, s := range all {
		if s.TryLock() {
			return s
		}
	}
	e.prepareMore()
	all[0].Lock()
	return all[0]
}

// findings is the result of the rules for a request.
type findings struct {
	stop  *types.Interruption // nil: they let it pass
	rules []types.MatchedRule
	late  bool // the time was over before all rules had run
}

// inspect runs the rules on a request, or on its response if there is one.
func (e *engine) inspect(ctx context.Context, q *request, b inspectionLimits) (found findings, err error) {
	w, i := e.waf, &inspection{inspectionLimits: b, ctx: ctx, spare: e.take(q.decodedPath())}
	if i.spare != nil {
		w = i.spare.waf
		defer i.spare.Unlock()
	}
	tx := w.NewTransaction()
	i.over.Store(ctx.Err() != nil)
	stop := context.AfterFunc(ctx, func() { i.over.Store(true) })
	running.Store(tx, i)
	defer func() {
		stop()
		running.Delete(tx)
		_ = tx.Close() // Close fails only if it cannot remove temporary files, and there are none.
	}()
	if q.response == nil {
		found.stop, err = examine(tx, q)
	} else {
		found.stop, err = examineResponse(tx, q)
	}
	if i.skipped { // Anything that was found after a rule was skipped may be wrong.
		if found.stop == nil || i.sure == nil {
			return findings{late: true}, err
		}
		return findings{stop: &types.Interruption{Action: "deny"}, rules: i.sure, late: true}, err
	}
	found.rules = slices.Clone(tx.MatchedRules())
	return found, err
}

// introduce gives the rules the addresses, the request line and the host of a request.
func introduce(tx types.Transaction, q *request, target string) {
	tx.ProcessConnection(q.client, q.port, q.vip, q.vipPort)
	tx.ProcessURI(target, q.method, q.protocol)
	set(tx.(plugintypes.TransactionState).Variables().RequestURI(), decodedURI(target))
	tx.SetServerName(q.host)
}

// examine takes a request through the phases of the rules, until one of them refuses it.
func examine(tx types.Transaction, q *request) (*types.Interruption, error) {
	introduce(tx, q, q.target)
	if q.sent != "" {
		set(tx.(plugintypes.TransactionState).Variables().RequestURIRaw(), q.sent)
	}
	for _, f := range q.fields {
		tx.AddRequestHeader(f.name, f.value)
	}
	if stop := tx.ProcessRequestHeaders(); stop != nil {
		return stop, nil
	}
	if len(q.body) > 0 {
		if !q.whole {
			set(tx.(plugintypes.TransactionState).Variables().InboundDataError(), "1")
		}
		body := q.body
		if tx.(plugintypes.TransactionState).Variables().RequestBodyProcessor().Get() == "JSON" {
			body = bytes.TrimPrefix(body, []byte("\ufeff")) // Parsers may ignore a byte order mark (RFC 8259 section 8.1).
		}
		if stop, _, err := tx.WriteRequestBody(body); stop != nil || err != nil {
			return stop, err
		}
	}
	return tx.ProcessRequestBody()
}

// examineResponse is like examine, but for the response. The rules have already inspected the request.
func examineResponse(tx types.Transaction, q *request) (*types.Interruption, error) {
	introduce(tx, q, q.path())
	if stop := tx.ProcessRequestHeaders(); stop != nil {
		return nil, nil // one of the operator's rules has stopped the request, not the response
	}
	if stop, err := tx.ProcessRequestBody(); stop != nil || err != nil {
		return nil, err
	}
	for _, f := range q.response.fields {
		tx.AddResponseHeader(f.name, f.value)
	}
	if stop := tx.ProcessResponseHeaders(q.response.status, q.protocol); stop != nil {
		return stop, nil
	}
	if tx.IsResponseBodyProcessable() && len(q.response.body) > 0 {
		if stop, _, err := tx.WriteResponseBody(q.response.body); stop != nil || err != nil {
			return stop, err
		}
	}
	return tx.ProcessResponseBody()
}
