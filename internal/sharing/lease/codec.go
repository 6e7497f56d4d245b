package lease

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// A frame has this form. Numbers are big-endian, with their sizes in bytes:
//
//	version 1 | incarnation 8 | seed tag 4 | number 4 | count of acknowledgements 1, each 4 | entries
//
// Entries follow until the end of the frame:
//
//	Ask:      kind 1 | key 16 | limit 8 | variant | generation, carried, granted, settled, returned,
//	          refunded, owed, want, least | demand 4 | stamp 4
//	          with a record: size of the cells, cells; for an allowance also: serial 4 | hash of the rule 4
//	Terms:    kind 1 | number | start day 1; an Ask follows
//	Grant:    kind 1 | key 16 | generation, granted, gone | stamp 4 | term, deny, retry | left | reset
//	          with an allowance: serial 4 | tokens, used | end in seconds since 1970, 4
//	Copy:     kind 1 | key 16 | limit 8 | variant | used, leased | time left in the sub-window;
//	          unless that is 0, the tokens that expire in it and in the next two
//	Handover: as Copy
//	Recall:   kind 1 | key 16 | limit 8 | variant
//	Claim:    kind 1 | epoch 4 | chunk 2 | count 1, partitions 2 each
//	Confirm:  kind 1 | epoch 4 | chunk 2
//
// Fields without a size are varints. Times are in microseconds, and the demand is a float32. A
// node rejects the whole frame if any part of it does not have this form.
const (
	// Version is the first byte of a frame. Frames of package gossip begin with a byte below
	// 128.
	Version = 129

	seqOffset               = 1 + 8 + 4 // of the number of the frame
	headerSize              = seqOffset + 4 + 1
	maxEntrySize            = 1 + wire.KeySize + 8 + 3 + 9*binary.MaxVarintLen64 + 8
	maxTermsSize            = 1 + binary.MaxVarintLen64 + 1
	maxAllowanceRequestSize = 4 + 4
	maxAcks                 = 32
	maxClaimed              = 48      // partitions of a Claim, which is then no larger than maxEntrySize
	maxCount                = 1 << 53 // tokens; larger numbers are not exact in a float64
	maxDemand               = 1e15    // tokens per second
	maxMicros               = uint64(decide.MaxFill / microsecond)
)

// kind is the type of an entry.
type kind uint8

const (
	kindAsk              kind = 1 + iota // see Ask
	kindGrant                            // see Grant
	kindCopy                             // a ledger for its backup
	kindHandover                         // a ledger for its new owner
	kindConfirm                          // the sender does not decide on the partitions of a Claim
	kindClaim                            // the sender takes partitions over
	kindRecordedAsk                      // an Ask, the size of some cells, and the cells
	_                                    // not in use
	kindRecall                           // the owner wants a lease back, see recall.go
	kindTerms                            // a client's own rate and start day, for the Ask that follows
	kindAllowanceRequest                 // kindRecordedAsk, and an AllowanceRequest
	kindAllowanceGrant                   // a Grant, and an AllowanceGrant
)

// ErrMalformed means that a frame does not belong to this version of the protocol.
var ErrMalformed = errors.New("malformed lease frame")

// frame is a decoded frame. It is valid until the next call of decode.
type frame struct {
	incarnation uint64
	seedTag     uint32
	seq         uint32
	acks        []uint32
	entries     []entry
}

// entry is one message. The fields of other kinds are zero.
type entry struct {
	kind    kind
	id      estimate.ID // a Grant has only the key
	ask     Ask
	cells   []byte // with an Ask; valid as long as the frame
	grant   Grant
	summary summary // of a Copy or Handover

	// Of a Claim or Confirm.
	epoch      uint32
	chunk      uint16
	partitions []uint16 // not in a Confirm
}

// decode reads a frame. After an error the content of f is undefined.
func (f *frame) decode(b []byte) error {
	if len(b) < headerSize {
		return fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	}
	if b[0] != Version {
		return fmt.Errorf("%w: version %d, this is version %d", ErrMalformed, b[0], Version)
	}
	f.incarnation = binary.BigEndian.Uint64(b[1:])
	f.seedTag = binary.BigEndian.Uint32(b[9:])
	f.seq = binary.BigEndian.Uint32(b[seqOffset:])
	f.acks = f.acks[:0]
	f.entries = f.entries[:0]
	r := reader{wire.NewReader(b[headerSize:])}
	if b[17] > maxAcks {
		return fmt.Errorf("%w: %d acknowledgements", ErrMalformed, b[17])
	}
	for range b[17] {
		f.acks = append(f.acks, r.Uint32())
	}
	for r.Len() > 0 {
		f.entries = append(f.entries, r.entry())
	}
	if r.Failed() {
		return fmt.Errorf("%w: entry %d", ErrMalformed, len(f.entries))
	}
	return nil
}

// reader reads entries.
type reader struct{ wire.Reader }

func (r *reader) count() uint64        { return r.Uvarint(maxCount) }
func (r *reader) amount() limit.Amount { return limit.Amount(r.Uvarint(maxCount)) }
func (r *reader) span() limit.Span     { return limit.Span(r.Uvarint(maxMicros)) * microsecond }

func (r *reader) id() estimate.ID {
	return estimate.ID{Key: r.Key(), Limit: r.Uint64(), Variant: uint16(r.Uvarint(math.MaxUint16))}
}

func (r *reader) entry() (e entry) {
	var requests limit.Amount
	var startDay uint8
	e.kind = kind(r.Byte())
	if e.kind == kindTerms {
		requests = r.amount()
		startDay = r.Byte()
		e.kind = kind(r.Byte())
		hasRecord := e.kind == kindRecordedAsk || e.kind == kindAllowanceRequest
		r.Require(requests > 0 && hasRecord)
	}
	switch e.kind {
	case kindAsk:
		e.id = r.id()
		e.ask = r.ask()
	case kindRecordedAsk, kindAllowanceRequest:
		e.id = r.id()
		e.ask = r.ask()
		e.ask.Recorded = true
		e.cells = r.Bytes(int(r.Uvarint(maxAskCells)))
		if e.kind == kindAllowanceRequest {
			e.ask.allowance = record.AllowanceRequest{Serial: r.Uint32(), RuleHash: r.Uint32()}
			r.Require(e.ask.allowance.Serial != 0)
		}
		e.kind = kindRecordedAsk
		e.ask.requests = requests
		e.ask.startDay = startDay
	case kindRecall:
		e.id = r.id()
	case kindGrant, kindAllowanceGrant:
		e.id.Key = r.Key()
		e.grant = r.grant()
		if e.kind == kindAllowanceGrant {
			e.grant.allowance = r.allowance()
		}
		e.kind = kindGrant
	case kindCopy, kindHandover:
		e.id = r.id()
		e.summary = r.summary()
	case kindClaim:
		e.epoch = r.Uint32()
		e.chunk = r.Uint16()
		count := r.Byte()
		r.Require(count > 0 && count <= maxClaimed)
		for range min(count, maxClaimed) {
			e.partitions = append(e.partitions, r.Uint16())
		}
	case kindConfirm:
		e.epoch = r.Uint32()
		e.chunk = r.Uint16()
	default:
		r.Require(false)
	}
	return e
}

// summary decodes the counts of a ledger in a Copy or Handover. It marks the frame as malformed if more tokens expire than are
// used.
func (r *reader) summary() summary {
	s := summary{used: r.amount(), leased: r.amount()}
	s.past.subWindowLeft = r.span()
	if s.past.subWindowLeft > 0 {
		left := s.used
		for i := range s.past.expiring {
			s.past.expiring[i] = r.amount()
			left -= s.past.expiring[i]
		}
		r.Require(left >= 0)
	}
	return s
}

// ask decodes an Ask. It marks the frame as malformed if the counts are impossible, such as more tokens used than granted.
func (r *reader) ask() Ask {
	a := Ask{
		Life: uint32(r.Uvarint(math.MaxUint32)), Carried: r.Uvarint(uint64(decide.MaxFixedRequests)), Granted: r.count(),
		Settled: r.count(), Returned: r.count(), Refunded: r.count(), Owed: r.count(), Want: r.amount(), Least: r.amount(),
		Demand: float64(math.Float32frombits(r.Uint32())), Stamp: r.Uint32(),
	}
	r.Require(a.Demand >= 0 && a.Demand <= maxDemand) // false for NaN
	r.Require(a.Carried <= a.Granted && a.Settled+a.Returned <= a.Granted)
	return a
}

func (r *reader) grant() Grant {
	g := Grant{
		Life: uint32(r.Uvarint(math.MaxUint32)), Granted: r.count(), Gone: r.count(), Stamp: r.Uint32(),
		Term: r.span(), Deny: r.span(), Retry: r.span(), Left: r.amount(), Reset: r.span(),
	}
	r.Require(g.Gone <= g.Granted)
	return g
}

func (r *reader) allowance() record.AllowanceGrant {
	o := record.AllowanceGrant{Serial: r.Uint32(), Tokens: r.amount(), Used: r.amount(), Until: limit.Instant(limit.Span(r.Uint32()) * limit.Second)}
	r.Require(o.Tokens > 0 && o.Until > 0)
	return o
}

// writer builds one frame at a time and reuses its buffer.
type writer struct {
	buf     []byte
	entries int
}

func (w *writer) begin(incarnation uint64, seedTag uint32, acks []uint32) {
	w.entries = 0
	w.buf = binary.BigEndian.AppendUint64(append(w.buf[:0], Version), incarnation)
	w.buf = binary.BigEndian.AppendUint32(w.buf, seedTag)
	w.buf = append(w.buf, 0, 0, 0, 0, byte(len(acks))) // finish writes the number
	for _, a := range acks {
		w.buf = binary.BigEndian.AppendUint32(w.buf, a)
	}
}

// finish writes the sequence number seq into the frame's header, and returns the bytes to send.
func (w *writer) finish(seq uint32) []byte {
	binary.BigEndian.PutUint32(w.buf[seqOffset:], seq)
	return w.buf
}

// full reports whether the frame has too little room left for the largest possible message.
func (w *writer) full() bool { return len(w.buf)+maxEntrySize > wire.MaxPayload }

// beginEntry starts a message about one counter in the frame, by writing the message's kind and the counter's key.
func (w *writer) beginEntry(k kind, key limit.Key) {
	w.entries++
	w.buf = wire.AppendKey(append(w.buf, byte(k)), key)
}

// beginNamed starts a message with its kind and the counter's key, limit and variant. The peer may not know the counter yet,
// and needs the limit and variant to look up its rate.
func (w *writer) beginNamed(k kind, id estimate.ID) {
	w.beginEntry(k, id.Key)
	w.buf = binary.BigEndian.AppendUint64(w.buf, id.Limit)
	w.uvarints(uint64(id.Variant))
}

func (w *writer) uvarints(vs ...uint64) {
	for _, v := range vs {
		w.buf = binary.AppendUvarint(w.buf, v)
	}
}

func (w *writer) ask(id estimate.ID, a *Ask) {
	w.beginNamed(kindAsk, id)
	w.uvarints(uint64(a.Life), a.Carried, a.Granted, a.Settled, a.Returned, min(a.Refunded, maxCount), min(a.Owed, maxCount), amount(a.Want), amount(a.Least))
	w.buf = binary.BigEndian.AppendUint32(w.buf, math.Float32bits(float32(min(a.Demand, maxDemand))))
	w.buf = binary.BigEndian.AppendUint32(w.buf, a.Stamp)
}

func (w *writer) recordedAsk(id estimate.ID, a *Ask, cells []byte) {
	if a.requests > 0 {
		w.buf = append(binary.AppendUvarint(append(w.buf, byte(kindTerms)), amount(a.requests)), a.startDay)
	}
	start := len(w.buf)
	w.ask(id, a)
	w.buf[start] = byte(kindRecordedAsk)
	w.uvarints(uint64(len(cells)))
	w.buf = append(w.buf, cells...)
	if a.allowance.Serial != 0 {
		w.buf[start] = byte(kindAllowanceRequest)
		w.buf = binary.BigEndian.AppendUint32(w.buf, a.allowance.Serial)
		w.buf = binary.BigEndian.AppendUint32(w.buf, a.allowance.RuleHash)
	}
}

func (w *writer) grant(key limit.Key, g *Grant) {
	start := len(w.buf)
	w.beginEntry(kindGrant, key)
	w.uvarints(uint64(g.Life), g.Granted, g.Gone)
	w.buf = binary.BigEndian.AppendUint32(w.buf, g.Stamp)
	w.uvarints(micros(g.Term), micros(g.Deny), micros(g.Retry), amount(g.Left), micros(g.Reset))
	if o := &g.allowance; o.Tokens > 0 {
		w.buf[start] = byte(kindAllowanceGrant)
		w.buf = binary.BigEndian.AppendUint32(w.buf, o.Serial)
		w.uvarints(amount(o.Tokens), amount(o.Used))
		w.buf = binary.BigEndian.AppendUint32(w.buf, uint32(limit.Span(o.Until)/limit.Second))
	}
}

func (w *writer) ledger(k kind, id estimate.ID, s summary) {
	w.beginNamed(k, id)
	w.uvarints(amount(s.used), amount(s.leased), micros(s.past.subWindowLeft))
	if micros(s.past.subWindowLeft) > 0 {
		for _, out := range s.past.expiring {
			w.uvarints(amount(out))
		}
	}
}

// claim adds a Claim to the frame, by which this node announces that it now owns the given partitions. epoch identifies the
// takeover. A takeover may need several Claims; chunk is this one's index.
func (w *writer) claim(epoch uint32, chunk uint16, partitions []uint16) {
	w.chunk(kindClaim, epoch, chunk)
	w.buf = append(w.buf, byte(len(partitions)))
	for _, p := range partitions {
		w.buf = binary.BigEndian.AppendUint16(w.buf, p)
	}
}

func (w *writer) confirm(epoch uint32, chunk uint16) { w.chunk(kindConfirm, epoch, chunk) }

func (w *writer) chunk(k kind, epoch uint32, chunk uint16) {
	w.entries++
	w.buf = binary.BigEndian.AppendUint32(append(w.buf, byte(k)), epoch)
	w.buf = binary.BigEndian.AppendUint16(w.buf, chunk)
}

func amount(a limit.Amount) uint64 { return min(uint64(max(0, a)), maxCount) }

func micros(d limit.Span) uint64 { return min(uint64(max(0, d))/uint64(microsecond), maxMicros) }

var _ = [1]struct{}{}[ring.Partitions-1<<16] // a partition fits into two bytes
