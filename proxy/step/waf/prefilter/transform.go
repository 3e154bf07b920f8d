package prefilter

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/corazawaf/coraza/v3"
	"github.com/corazawaf/coraza/v3/experimental/plugins"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
)

const (
	capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	blanks   = " \t\n\v\f\r"
	high     = "\x80" // any byte outside ASCII
)

// triggers has, for a transformation, the bytes without which it leaves a value as it is. One that is not listed may
// change any value. A test compares the table with coraza.
var triggers = map[string]string{
	"cmdline":            capitals + blanks + `"'\^,;`,
	"compresswhitespace": blanks + high,
	"cssdecode":          `\`,
	"escapeseqdecode":    `\`,
	"htmlentitydecode":   "&",
	"jsdecode":           `\`,
	"lowercase":          capitals,
	"normalizepath":      "/.",
	"normalizepathwin":   `/.\: `,
	"removecommentschar": "*-#",
	"removenulls":        "\x00",
	"removewhitespace":   blanks + high,
	"replacecomments":    "*",
	"urldecodeuni":       "%+",
	"utf8tounicode":      high,
}

// byteSet has a bit for each ASCII byte. The last word has one for all other bytes, and one that each value sets.
type byteSet [3]uint64

const anyValue = 2

func bytesOf(text string) (s byteSet) {
	for i := range len(text) {
		c := min(text[i], 0x80)
		s[c/64] |= 1 << (c % 64)
	}
	return s
}

func (s *byteSet) meets(o *byteSet) bool { return s[0]&o[0]|s[1]&o[1]|s[2]&o[2] != 0 }

// pipeline is a sequence of transformations that some rules have in common.
type pipeline struct {
	key        string // the variable in TX that holds its input
	actions    string
	multiMatch bool // The rules see the value after each transformation.
	triggers   byteSet
	rules      set
}

func newPipeline(transformations []string, multiMatch bool) pipeline {
	p := pipeline{actions: "t:none", multiMatch: multiMatch}
	all, always := "", false
	for _, name := range transformations {
		p.actions += ",t:" + name
		bytes, known := triggers[strings.ToLower(name)]
		all, always = all+bytes, always || !known
	}
	if p.triggers = bytesOf(all); always {
		p.triggers[2] |= anyValue
	}
	if multiMatch {
		p.actions += ",multiMatch"
	}
	return p
}

// transformer runs coraza's transformations, which only rules can call. It has a rule for each pipeline, whose
// operator passes the results on.
type transformer struct {
	waf       coraza.WAF
	pipelines []pipeline
}

// receiver gets the results of a transformer, in the order of the input. It returns false to get no more.
type receiver func(pipeline int, value string) bool

// receivers has the receiver for each transaction of a transformer, since an operator gets only the transaction.
var receivers sync.Map

// output is the operator of a transformer's rule. Its value is the number of the pipeline.
type output int

// Evaluate implements [plugintypes.Operator].
func (o output) Evaluate(tx plugintypes.TransactionState, value string) bool {
	if r, is := receivers.Load(tx); is && !r.(receiver)(int(o), value) {
		tx.Interrupt(&types.Interruption{})
	}
	return false
}

var register = sync.OnceFunc(func() {
	plugins.RegisterOperator("prefilterOutput", func(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
		n, err := strconv.Atoi(o.Arguments)
		return output(n), err
	})
})

func newTransformer(pipelines []pipeline) (*transformer, error) {
	register()
	var text strings.Builder
	text.WriteString("SecRuleEngine On\n")
	for i := range pipelines {
		p := &pipelines[i]
		p.key = "p" + strconv.Itoa(i)
		fmt.Fprintf(&text, "SecRule TX:%s \"@prefilterOutput %d\" \"id:%d,phase:1,pass,nolog,%s\"\n", p.key, i, i+1, p.actions)
	}
	w, err := coraza.NewWAF(coraza.NewWAFConfig().WithDirectives(text.String()))
	return &transformer{w, pipelines}, err
}

// run transforms the values of each pipeline.
func (t *transformer) run(values [][]string, r receiver) {
	tx := t.waf.NewTransaction()
	receivers.Store(tx, r)
	defer func() {
		receivers.Delete(tx)
		_ = tx.Close() // It has no temporary files to remove.
	}()
	for i, input := range values {
		if len(input) > 0 {
			tx.(plugintypes.TransactionState).Variables().TX().Set(t.pipelines[i].key, input)
		}
	}
	tx.ProcessRequestHeaders()
}
