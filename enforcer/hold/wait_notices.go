package hold

import "slices"

// A notice is a Cost or a Loss. It gets no answer, because it affects only the order of clients. But a lost Cost leaves a client
// charged with its estimate, which may be seconds of its share. So a notice is sent twice, and has a number to count only once.

// noticeWindow is how many notices of a node may overtake an earlier one before that is dropped.
const noticeWindow = 64

func (n *Node) nextNotice() uint64 {
	n.lastNotice++
	return n.lastNotice
}

// sendNotice sends a notice, and keeps it for the next Tick. The peer would drop a repeat from beyond its window.
func (n *Node) sendNotice(p *peer, message []byte) {
	n.send(p, message)
	if len(p.toRepeat) == noticeWindow {
		p.toRepeat = p.toRepeat[1:]
	}
	p.toRepeat = append(p.toRepeat, slices.Clone(message))
}

// repeatNotices sends the notices since the last Tick again, in another frame than the first time.
func (n *Node) repeatNotices(p *peer, out Outbox) {
	if len(p.toRepeat) == 0 {
		return
	}
	p.Flush(p.Address, out)
	for _, message := range p.toRepeat {
		n.send(p, message)
	}
	p.toRepeat = nil
}

// seenNotices has the highest numbers of the notices from one peer.
type seenNotices struct {
	incarnation uint64
	numbers     []uint64 // ascending
}

// add notes a number, and reports whether it is certainly new.
func (s *seenNotices) add(incarnation, number uint64) bool {
	if incarnation != s.incarnation {
		*s = seenNotices{incarnation: incarnation}
	}
	at, found := slices.BinarySearch(s.numbers, number)
	isFull := len(s.numbers) == noticeWindow
	mayBeForgotten := isFull && at == 0 // it is older than all numbers in the window
	if found || mayBeForgotten {
		return false
	}
	s.numbers = slices.Insert(s.numbers, at, number)
	if isFull {
		s.numbers = slices.Delete(s.numbers, 0, 1)
	}
	return true
}
