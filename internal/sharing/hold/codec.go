package hold

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// A frame has this form. Numbers are big-endian, with their sizes in bytes:
//
//	version 1 | incarnation 8 | seed tag 4 | entries
//
// Entries follow until the end of the frame:
//
//	Put:     kind 1 | hold 16 | revision | ended by 8 | slot 1 | time left | parts
//	Ack:     kind 1 | hold 16 | revision
//	Ask:     kind 1 | hold 16 | number 8 | operation 1 | cost | timeout | most | parts
//	Answer:  kind 1 | number 8 | result 1 | slots in use
//	Claim:   kind 1 | epoch 4 | digest of the owners 8
//	Confirm: kind 1 | epoch 4
//	Wait:    as Ask | round | age | unless it is a Take: how long it may wait
//	Queued:  kind 1 | number 8 | round | epoch 4
//	Turn:    kind 1 | number 8 | round
//	Poll:    kind 1
//	Load:    kind 1 | limit 8 | load
//	Cost:    kind 1 | number | one part, with the estimate as its tokens | cost | that is an estimate too 1
//	Loss:    kind 1 | number | one part | age
//
// Parts are a count of 1 byte, and for each: key 16, limit 8, variant, tokens. The last ones may encode Terms.
//
// Some options travel in fields that their operation does not use. In a Settle, a
// timeout above 0 means KeepEstimate. In a Settle or Renew, "most" above 0 means WithoutMemory. In a Take, the cost is the
// time of CouldWait. A Keep travels as a Wait with the operation Count.
//
// Fields without a size are varints, and times are in milliseconds. A node rejects the whole frame
// if any part of it does not have this form.
const (
	// Version is the first byte of a frame. Nodes that do not know it drop the frame.
	Version = 130

	opBits     = 4 // the higher bits of the operation are the Remark
	headerSize = 1 + 8 + 4
	maxMillis  = uint64(maxTimeout / limit.Millisecond)
)

// kind is the type of an entry.
type kind uint8

const (
	kindPut kind = 1 + iota
	kindAck
	kindAsk
	kindAnswer
	kindClaim
	kindConfirm
	kindWait
	kindQueued
	kindTurn
	kindPoll
	kindLoad
	kindCost
	kindLoss
)

// ErrMalformed means that a frame does not belong to this version of the protocol.
var ErrMalformed = errors.New("malformed hold frame")

// frame is a decoded frame.
type frame struct {
	incarnation uint64
	seedTag     uint32
	entries     []entry
}

// entry is one message. The fields of other kinds are zero.
type entry struct {
	kind       kind
	id         ID
	revision   uint32
	endedBy    uint64
	slot       bool
	left       limit.Span
	parts      []Part
	terms      Terms
	ask        Ask // Answer and Cost have only the Number, Queued and Turn also the round, and Loss also the age
	result     Result
	inUse      uint64
	epoch      uint32
	digest     uint64
	limit      uint64
	load       queueing.Load
	cost       limit.Amount
	isEstimate bool
}

func decode(b []byte) (*frame, error) {
	if len(b) < headerSize || b[0] != Version {
		return nil, fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	}
	f := &frame{incarnation: binary.BigEndian.Uint64(b[1:]), seedTag: binary.BigEndian.Uint32(b[9:])}
	r := reader{wire.NewReader(b[headerSize:])}
	for r.Len() > 0 {
		f.entries = append(f.entries, r.entry())
	}
	if r.Failed() {
		return nil, fmt.Errorf("%w: entry %d", ErrMalformed, len(f.entries))
	}
	return f, nil
}

type reader struct{ wire.Reader }

func (r *reader) revision() uint32 { return uint32(r.Uvarint(math.MaxUint32)) }
func (r *reader) span() limit.Span { return limit.Span(r.Uvarint(maxMillis)) * limit.Millisecond }

func (r *reader) cost() limit.Amount { return limit.Amount(r.Uvarint(uint64(decide.MaxFixedRequests))) }

func (r *reader) part() Part {
	id := estimate.ID{Key: r.Key(), Limit: r.Uint64(), Variant: uint16(r.Uvarint(math.MaxUint16))}
	return Part{id, r.cost()}
}

func (r *reader) parts() ([]Part, Terms) {
	var all []Part
	count := r.Byte()
	r.Require(count <= MaxParts)
	for range min(count, MaxParts) {
		all = append(all, r.part())
	}
	var terms Terms
	charges := terms.cutMarks(all)
	return charges, terms
}

func (r *reader) ask(waits bool) Ask {
	a := Ask{Hold: ID(r.Key()), Number: r.Uint64(), Op: Op(r.Byte()), Cost: r.cost(), Timeout: r.span(), Most: r.cost()}
	a.Parts, a.Terms = r.parts()
	a.Remark = Remark(a.Op >> opBits)
	a.Op &= 1<<opBits - 1
	r.Require(a.Number > expired && a.Op >= Reserve && a.Op <= Count && a.Remark <= lastRemark)
	if a.Op == Settle {
		a.keepsEstimate = a.Timeout > 0
		a.Timeout = 0
	}
	if a.Op == Settle || a.Op == Renew {
		a.leavesNoTrace = a.Most > 0
		a.Most = 0
	}
	if a.Op == Take {
		a.couldWait = limit.Span(min(uint64(a.Cost), maxMillis)) * limit.Millisecond
		a.Cost = 0
	}
	if !waits {
		return a
	}
	if a.Op == Count {
		a.Op = Keep
	}
	a.round = r.revision()
	a.age = r.span()
	a.Wait = limit.Forever // the asker ends the wait of a Take, so the owner only needs to know that there is one
	if a.Op != Take {
		a.Wait = r.span()
	}
	r.Require(a.Op != Settle && a.Op != Renew && a.Wait > 0)
	return a
}

func (r *reader) entry() (e entry) {
	e.kind = kind(r.Byte())
	switch e.kind {
	case kindPut:
		e.id = ID(r.Key())
		e.revision = r.revision()
		e.endedBy = r.Uint64()
		e.slot = r.Byte() == 1
		e.left = r.span()
		e.parts, e.terms = r.parts()
		r.Require(e.revision > 0)
	case kindAck:
		e.id = ID(r.Key())
		e.revision = r.revision()
	case kindAsk, kindWait:
		e.ask = r.ask(e.kind == kindWait)
	case kindQueued:
		e.ask.Number = r.Uint64()
		e.ask.round = r.revision()
		e.epoch = r.Uint32()
	case kindTurn:
		e.ask.Number = r.Uint64()
		e.ask.round = r.revision()
	case kindPoll:
	case kindCost:
		e.ask.Number = r.Uvarint(math.MaxUint64)
		e.parts = []Part{r.part()}
		e.cost = r.cost()
		e.isEstimate = r.Byte() == 1
	case kindLoss:
		e.ask.Number = r.Uvarint(math.MaxUint64)
		e.parts = []Part{r.part()}
		e.ask.age = r.span()
	case kindLoad:
		e.limit = r.Uint64()
		e.load = queueing.Load(r.Uvarint(uint64(queueing.StaysFirst)))
	case kindAnswer:
		e.ask.Number = r.Uint64()
		e.result = Result(r.Byte())
		e.inUse = r.Uvarint(math.MaxUint32)
		r.Require(e.result.isAnswer())
	case kindClaim:
		e.epoch = r.Uint32()
		e.digest = r.Uint64()
	case kindConfirm:
		e.epoch = r.Uint32()
	default:
		r.Require(false)
	}
	return e
}

// newHeader returns the bytes with which each of this node's frames begins. incarnation identifies this start of the node, and
// seedTag its hash seed, so that peers can reject frames of another start or seed.
func newHeader(incarnation uint64, seedTag uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{Version}, incarnation), seedTag)
}

func appendPut(b []byte, now limit.Instant, r *hold) []byte {
	b = wire.AppendKey(append(b, byte(kindPut)), limit.Key(r.id))
	b = binary.AppendUvarint(b, uint64(r.revision))
	b = binary.BigEndian.AppendUint64(b, r.endedBy)
	b = append(b, byte(bit(r.slot)))
	b = binary.AppendUvarint(b, millis(r.endsAt.Sub(now)))
	return appendParts(b, r.parts, r.terms)
}

func appendParts(b []byte, parts []Part, terms Terms) []byte {
	b = append(b, byte(len(parts)+terms.marks()))
	for _, p := range parts {
		b = appendPart(b, p)
	}
	return terms.appendMarks(b)
}

func appendPart(b []byte, p Part) []byte {
	b = wire.AppendKey(b, p.Counter.Key)
	b = binary.BigEndian.AppendUint64(b, p.Counter.Limit)
	b = binary.AppendUvarint(b, uint64(p.Counter.Variant))
	return binary.AppendUvarint(b, uint64(p.Tokens))
}

func appendAck(b []byte, id ID, revision uint32) []byte {
	return binary.AppendUvarint(wire.AppendKey(append(b, byte(kindAck)), limit.Key(id)), uint64(revision))
}

func appendAsk(b []byte, a *Ask) []byte {
	waits := a.Wait > 0
	k := kindAsk
	op := a.Op
	cost := uint64(a.Cost)
	timeout := millis(a.Timeout)
	most := uint64(a.Most)
	if a.Op == Settle {
		timeout = bit(a.keepsEstimate)
	}
	if a.Op == Settle || a.Op == Renew {
		most = bit(a.leavesNoTrace)
	}
	if a.couldWait > 0 {
		cost = millis(a.couldWait)
	}
	if op == Keep {
		op = Count
	}
	if waits {
		k = kindWait
	}
	b = wire.AppendKey(append(b, byte(k)), limit.Key(a.Hold))
	b = binary.BigEndian.AppendUint64(b, a.Number)
	b = binary.AppendUvarint(append(b, byte(op)|byte(a.Remark)<<opBits), cost)
	b = binary.AppendUvarint(b, timeout)
	b = appendParts(binary.AppendUvarint(b, most), a.Parts, a.Terms)
	if waits {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(a.round)), millis(a.age))
	}
	if waits && a.Op != Take {
		b = binary.AppendUvarint(b, millis(a.Wait))
	}
	return b
}

func appendQueued(b []byte, number uint64, round, epoch uint32) []byte {
	b = binary.BigEndian.AppendUint64(append(b, byte(kindQueued)), number)
	return binary.BigEndian.AppendUint32(binary.AppendUvarint(b, uint64(round)), epoch)
}

func appendTurn(b []byte, number uint64, round uint32) []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint64(append(b, byte(kindTurn)), number), uint64(round))
}

func appendLoad(b []byte, limitID uint64, load queueing.Load) []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint64(append(b, byte(kindLoad)), limitID), uint64(load))
}

func appendCost(b []byte, number uint64, reserved Part, cost limit.Amount, isEstimate bool) []byte {
	b = binary.AppendUvarint(append(b, byte(kindCost)), number)
	b = binary.AppendUvarint(appendPart(b, reserved), uint64(min(cost, decide.MaxFixedRequests)))
	return append(b, byte(bit(isEstimate)))
}

func appendLoss(b []byte, number uint64, client Part, age limit.Span) []byte {
	b = binary.AppendUvarint(append(b, byte(kindLoss)), number)
	return binary.AppendUvarint(appendPart(b, client), millis(age))
}

func appendAnswer(b []byte, number uint64, r Result, inUse int) []byte {
	b = binary.BigEndian.AppendUint64(append(b, byte(kindAnswer)), number)
	return binary.AppendUvarint(append(b, byte(r)), uint64(inUse))
}

func appendClaim(b []byte, epoch uint32, digest uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(append(b, byte(kindClaim)), epoch), digest)
}

func appendConfirm(b []byte, epoch uint32) []byte {
	return binary.BigEndian.AppendUint32(append(b, byte(kindConfirm)), epoch)
}

func bit(set bool) uint64 {
	if set {
		return 1
	}
	return 0
}

// millis returns a span in milliseconds, rounded up.
func millis(d limit.Span) uint64 {
	return min(uint64(max(0, d+limit.Millisecond-1)/limit.Millisecond), maxMillis)
}
