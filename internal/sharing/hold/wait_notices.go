package hold

import "slices"

// A notice is a Cost or a Loss message. It gets no answer, because it affects only the order in which a queue serves its
// clients. But if a Cost is lost, the queue goes on counting the estimate against the client, and that may be worth several
// seconds of the client's share of the rate. So each notice is sent twice, and has a number so that the receiver counts it only
// once.

// noticeWindow is how many notices of a node may overtake an earlier one before that is dropped.
const noticeWindow = 64

func (n *Node) nextNotice() uint64 {
	n.lastNotice++
	return n.lastNotice
}

// sendNotice sends a notice, and keeps it so that the next Tick can repeat it. It keeps only the last noticeWindow notices,
// because the peer would drop the repeat of an older one.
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
