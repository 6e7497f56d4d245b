package hold

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Terms are the options of a hold. Each option that is set is encoded as an extra Part, called a mark, and so
// counts toward MaxParts.
type Terms struct {
	// Limit is the ID of the limit whose memory a hold without Parts uses, or 0.
	Limit uint64

	// StaysCharged means that the tokens do not return if the hold expires.
	StaysCharged bool

	// fromQueue means that the owner charges the tokens, when their request has its turn. Nobody settles such a hold
	// unless the request is denied after all.
	fromQueue bool

	// abandoned means that a slot is settled, and stays taken until it expires.
	abandoned bool
}

// Frames and files have no field for Terms. So each term travels as a mark after the last Part: a Part that names no limit.
// Only this file knows the marks. These are the low halves of their keys.
const (
	staysChargedMark = 1 + iota // a frame with a zero key is malformed
	limitMark
	fromQueueMark
	abandonedMark
)

func mark(kind, value uint64) Part {
	return Part{Counter: estimate.ID{Key: limit.Key{Hi: value, Lo: kind}}}
}

// marks returns how many placeholder Parts it takes to encode t in a frame or file: one for each field that is set.
func (t Terms) marks() int {
	return int(bit(t.Limit != 0) + bit(t.StaysCharged) + bit(t.fromQueue) + bit(t.abandoned))
}

// appendMarks appends a placeholder Part to b for each term that is set, because frames and files have no field for Terms.
func (t Terms) appendMarks(b []byte) []byte {
	if t.Limit != 0 {
		b = appendPart(b, mark(limitMark, t.Limit))
	}
	if t.StaysCharged {
		b = appendPart(b, mark(staysChargedMark, 0))
	}
	if t.fromQueue {
		b = appendPart(b, mark(fromQueueMark, 0))
	}
	if t.abandoned {
		b = appendPart(b, mark(abandonedMark, 0))
	}
	return b
}

// cutMarks decodes the placeholder Parts at the end of parts into t, and returns the remaining parts: the real charges.
func (t *Terms) cutMarks(parts []Part) []Part {
	for len(parts) > 0 {
		last := parts[len(parts)-1]
		switch last {
		case mark(staysChargedMark, 0):
			t.StaysCharged = true
		case mark(limitMark, last.Counter.Key.Hi):
			t.Limit = last.Counter.Key.Hi
		case mark(fromQueueMark, 0):
			t.fromQueue = true
		case mark(abandonedMark, 0):
			t.abandoned = true
		default:
			return parts
		}
		parts = parts[:len(parts)-1]
	}
	return nil
}
