package pool

// Working returns how many servers get new requests because they are usable. Backups count only while they have the
// work. With balance.ActivePassive, the primary servers that could take over count too.
func (p *Pool) Working() int { return p.view.Load().working }
