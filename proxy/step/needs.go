package step

// Needs is a step that refuses requests while a pool has too few servers that work.
type Needs struct {
	Pool  interface{ Working() int }
	Least int
}

var tooFew = Refusal{Status: 503, Reason: &Reason{Word: "too-few-servers", Kind: "destination_unavailable"}}

// Request implements [Step].
func (n *Needs) Request(Request) Result {
	if n.Pool.Working() < n.Least {
		return Result{Refusal: tooFew}
	}
	return Result{}
}
