package pool

import "github.com/pharos-lb/pharos/proxy/policy/balance"

// Working returns how many servers get new requests because they are usable. Backups count only while they have the
// work.
func (p *Pool) Working() int {
	choice := &p.view.Load().choice
	if choice.Tier == balance.FailOpen {
		return 0
	}
	return len(choice.Active)
}
