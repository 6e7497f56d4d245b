package hold

import "slices"

// A notice is a Cost or a Loss. It gets no answer, so it needs a number of its own to count only once.

// noticeWindow is how many notices of a node may overtake an earlier one before that is dropped.
const noticeWindow = 64

func (n *Node) nextNotice() uint64 {
	n.lastNotice++
	return n.lastNotice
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
