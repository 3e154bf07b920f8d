package store

import "testing"

// A doubt may come up while the owner ends the last one. The members must be asked again before this node votes.
func TestANewDoubtOutlivesTheEndOfTheLast(t *testing.T) {
	d := newDoubt(true)
	d.heard(7, 7+leap)
	d.end()
	if !d.any() {
		t.Error("a doubt has ended of which the owner has not heard")
	}
	<-d.raise
	d.end()
	if d.any() {
		t.Error("the doubt does not end")
	}
}
