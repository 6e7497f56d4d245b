package membership

import (
	"fmt"

	"github.com/hashicorp/memberlist"
)

// Send sends a message to another enforcer that is alive. Its Options.Message receives it.
// Enforcers of releases without that option ignore messages.
func (m *Membership) Send(name string, message []byte) error {
	list := m.sender.Load()
	if list == nil {
		return errStopped
	}
	// The nodes in list.Members() change while they are used. So this takes the address from the roster.
	m.mu.Lock()
	n, known := m.roster.nodes[name]
	if !known || !n.alive {
		m.mu.Unlock()
		return fmt.Errorf("enforcer %s does not answer", name)
	}
	to := memberlist.Node{Name: name, Addr: n.address.Addr().AsSlice(), Port: n.address.Port()}
	m.mu.Unlock()
	return list.SendReliable(&to, message)
}
