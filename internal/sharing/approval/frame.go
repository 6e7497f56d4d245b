package approval

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Version is the first byte of a frame. Any number of messages follow it:
//
//	all                            kind (1 byte), number (8)
//	question, withdrawal, refund   key (16), rule (8), tokens (uvarint)
//	question                       then also Copy.Expected and Copy.NextAfter (uvarints)
//	answer                         verdict (1), remaining, reset and retry in nanoseconds (uvarints)
const Version = 134

// IsFrame reports whether a frame belongs to this protocol. A Flush then does all the work that it causes, without a Tick.
func IsFrame(frame []byte) bool { return len(frame) > 0 && frame[0] == Version }

var errMalformed = errors.New("malformed frame about approvals")

type kind uint8

// The kinds of message, see the package comment.
const (
	questionKind kind = iota + 1
	withdrawalKind
	refundKind
	answerKind
	receiptKind
)

// message is one entry of a frame.
type message struct {
	kind   kind
	number uint64 // of the question or the refund; it rises at each node

	key    limit.Key
	rule   uint64
	tokens limit.Amount
	known  Copy

	verdict Verdict
	reading decide.Reading
}

// maxMessage is above the size of any message, in bytes.
const maxMessage = 64

func (m *message) append(b []byte) []byte {
	b = append(b, byte(m.kind))
	b = binary.BigEndian.AppendUint64(b, m.number)
	switch m.kind {
	case questionKind, withdrawalKind, refundKind:
		b = wire.AppendKey(b, m.key)
		b = binary.BigEndian.AppendUint64(b, m.rule)
		b = binary.AppendUvarint(b, uint64(m.tokens))
		if m.kind == questionKind {
			b = binary.AppendUvarint(b, uint64(m.known.Expected))
			b = binary.AppendUvarint(b, uint64(m.known.NextAfter))
		}
	case answerKind:
		b = append(b, byte(m.verdict))
		b = binary.AppendUvarint(b, uint64(m.reading.Remaining))
		b = binary.AppendUvarint(b, uint64(m.reading.ResetAfter))
		b = binary.AppendUvarint(b, uint64(m.reading.RetryAfter))
	}
	return b
}

// decode appends the messages of a frame to all.
func decode(all []message, frame []byte) ([]message, error) {
	r := wire.NewReader(frame)
	r.Require(r.Byte() == Version)
	for r.Len() > 0 && !r.Failed() {
		m := message{kind: kind(r.Byte()), number: r.Uint64()}
		switch m.kind {
		case questionKind, withdrawalKind, refundKind:
			m.key = r.Key()
			m.rule = r.Uint64()
			m.tokens = limit.Amount(r.Uvarint(math.MaxInt64))
			if m.kind == questionKind {
				m.known.Expected = limit.Amount(r.Uvarint(math.MaxInt64))
				m.known.NextAfter = limit.Span(r.Uvarint(math.MaxInt64))
			}
		case answerKind:
			m.verdict = Verdict(r.Byte())
			r.Require(m.verdict == Approved || m.verdict == Rejected || m.verdict == NoOwner)
			m.reading.Remaining = limit.Amount(r.Uvarint(math.MaxInt64))
			m.reading.ResetAfter = limit.Span(r.Uvarint(math.MaxInt64))
			m.reading.RetryAfter = limit.Span(r.Uvarint(math.MaxInt64))
		default:
			r.Require(m.kind == receiptKind)
		}
		all = append(all, m)
	}
	if r.Failed() {
		return nil, errMalformed
	}
	return all, nil
}
