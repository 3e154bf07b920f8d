package member

import "github.com/hashicorp/memberlist"

// Broadcast sends a message to each other living member, to be passed to its Config.Heard. It is sent
// once, by an encrypted datagram, and may get lost. Members of the release before ignore it. A message
// should have at most 1,200 bytes. Nothing is sent before Run and after it.
func (m *Membership) Broadcast(message []byte) {
	list := m.list.Load()
	if list == nil {
		return
	}
	members, _ := m.roster.list()
	for _, to := range members {
		if to.Alive && !to.Self {
			// An error means that the message is lost.
			_ = list.SendToAddress(memberlist.Address{Addr: to.Gossip, Name: to.Name}, message)
		}
	}
}

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(message []byte) {
	if heard := d.m.cfg.Heard; heard != nil {
		heard(message)
	}
}
