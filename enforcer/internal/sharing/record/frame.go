package record

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/enforcer/internal/sharing/pool"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// A frame is Version, the sender's incarnation (8 bytes), the seed tag (4), the number of the frame (4), and
// entries. Only frames with Rows have a number above 0. An entry begins with its kind:
//
//	Rows    stamp after which the rows are complete, stamp of the last one, group
//	Ask     the stamp up to which the sender has the receiver's rows, group; like Rows, but wants the others
//	Ack     number of a frame (4)
//	Query   number, 1 for the whole record or 0, group
//	Answer  number of the Query, position, 1 for the last position or 0, group
//	Sync    epoch (4), digest of the view (8); the same for Synced
const (
	// Version is the first byte of each frame.
	Version = 133

	numberOffset = 1 + 8 + 4
)

type entryKind uint8

const (
	kindRows entryKind = 1 + iota
	kindAsk
	kindAck
	kindQuery
	kindAnswer
	kindSync
	kindSynced
)

type entry struct {
	kind entryKind

	key      limit.Key
	from, to int // of frame.rows

	after, stamp uint64 // of Rows and Ask
	number       uint64 // of an Ack, Query or Answer
	position     uint64 // of an Answer
	flag         bool   // of a Query or Answer
	epoch        uint32
	digest       uint64
}

type frame struct {
	incarnation     uint64
	seedTag, number uint32
	entries         []entry
	rows            rows
}

func newHeader(incarnation uint64, seedTag uint32) []byte {
	b := binary.BigEndian.AppendUint64([]byte{Version}, incarnation)
	return append(binary.BigEndian.AppendUint32(b, seedTag), 0, 0, 0, 0)
}

func appendSync(b []byte, k entryKind, epoch uint32, digest uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(append(b, byte(k)), epoch), digest)
}

func (f *frame) decode(d *decoder, b []byte) error {
	r := wire.NewReader(b)
	r.Require(r.Byte() == Version)
	f.incarnation, f.seedTag, f.number, f.entries, f.rows = r.Uint64(), r.Uint32(), r.Uint32(), f.entries[:0], f.rows[:0]
	for r.Len() > 0 {
		e, hasGroup := entry{kind: entryKind(r.Byte())}, true
		switch e.kind {
		case kindRows:
			e.after, e.stamp = r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint64)
		case kindAsk:
			e.stamp = r.Uvarint(math.MaxUint64)
		case kindQuery:
			e.number, e.flag = r.Uvarint(math.MaxUint64), r.Uvarint(1) == 1
		case kindAnswer:
			e.number, e.position, e.flag = r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint16), r.Uvarint(1) == 1
		case kindAck:
			e.number, hasGroup = uint64(r.Uint32()), false
		case kindSync, kindSynced:
			e.epoch, e.digest, hasGroup = r.Uint32(), r.Uint64(), false
		default:
			r.Require(false)
		}
		if e.from = len(f.rows); hasGroup {
			e.key, f.rows = d.group(&r, f.rows)
		}
		e.to = len(f.rows)
		f.entries = append(f.entries, e)
	}
	if r.Failed() {
		return fmt.Errorf("%w: entry %d of a frame", ErrMalformed, len(f.entries))
	}
	return nil
}

// Receive implements pool.Protocol.
func (n *Node) Receive(now limit.Instant, from string, data []byte, out pool.Outbox) error {
	f, p := &n.received, n.byAddr[from]
	if err := f.decode(&n.decoder, data); err != nil {
		return err
	}
	if p == nil || f.incarnation != p.Incarnation || f.seedTag != n.pool.SeedTag {
		return pool.ErrStranger
	}
	n.watchPauses(now)
	for i := range f.entries {
		switch e := &f.entries[i]; e.kind {
		case kindRows, kindAsk:
			n.receiveRows(now, p, e, f.rows[e.from:e.to])
		case kindAck:
			n.receiveAck(now, p, uint32(e.number))
		case kindQuery:
			n.receiveRows(now, p, e, f.rows[e.from:e.to])
			n.answer(now, p, e, out)
		case kindAnswer:
			n.receiveRows(now, p, e, f.rows[e.from:e.to])
			n.receiveAnswer(now, p, e)
		default:
			n.receiveSync(now, p, e)
		}
	}
	if f.number != 0 && len(p.acks) < 4*window {
		p.acks = append(p.acks, f.number)
	}
	return nil
}

// receiveRows merges the rows of an entry. For an Ask, it queues the rows that the peer lacks.
func (n *Node) receiveRows(now limit.Instant, p *peer, e *entry, in rows) {
	sh := n.shardOf(e.key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	before := sh.stamp
	var r *record
	if len(in) > 0 {
		r = n.open(now, sh, e.key, in[0].rule)
		n.merge(now, sh, r, in, p.Number)
	} else if e.kind == kindAsk {
		r = sh.find(e.key)
	}
	if r == nil {
		return
	}
	switch {
	case e.kind == kindAnswer: // otherwise the sweep might remove this copy before the caller of Fetch has read it
		sh.activate(r)
		r.usedAt = now
	case e.kind == kindRows && r.activity != nil:
		if r.haveFrom != p.Number {
			r.have, r.haveFrom = 0, p.Number
		}
		if e.after <= r.have {
			r.have = max(r.have, e.stamp)
		}
	case e.kind == kindAsk:
		for i := range r.rows {
			if row := &r.rows[i]; row.isNews(p, e.stamp) && (row.from != p.Number || row.stamp <= before) {
				p.enqueue(sh, r, e.stamp, false)
				break
			}
		}
	}
	n.putAwayEarly(now, sh, r)
}

// isNews reports whether a peer that has all rows up to a stamp may lack r. The stamp 0 means that it has none.
func (r *row) isNews(p *peer, after uint64) bool {
	return (after == 0 || r.stamp > after && r.from != p.Number) && r.rule.readableBy(p)
}
