package record

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// A frame is Version, the sender's incarnation (8 bytes), the seed tag (4), the number of the frame (4), and
// messages. Only frames with Entries have a number above 0. A message begins with its kind:
//
//	Entries stamp after which the entries are complete, stamp of the last one, group
//	Ask     the stamp up to which the sender has the receiver's entries, group; like Entries, but wants the others
//	Ack     number of a frame (4)
//	Query   number, 1 for the whole record or 0, group
//	Recall  as a Query
//	Answer  number of the Query, position, 1 for the last position or 0, group
//	Sync    epoch (4), digest of the view (8); the same for Synced
const (
	// Version is the first byte of each frame.
	Version = 133

	numberOffset = 1 + 8 + 4
)

type messageKind uint8

const (
	kindEntries messageKind = 1 + iota
	kindAsk
	kindAck
	kindQuery
	kindAnswer
	kindSync
	kindSynced
	kindRecall
)

type message struct {
	kind messageKind

	key      limit.Key
	from, to int // of frame.entries

	after, stamp uint64 // of Entries and Ask
	number       uint64 // of an Ack, Query or Answer
	position     uint64 // of an Answer
	flag         bool   // of a Query or Answer
	epoch        uint32
	digest       uint64
}

type frame struct {
	incarnation     uint64
	seedTag, number uint32
	messages        []message
	entries         entries
}

func newHeader(incarnation uint64, seedTag uint32) []byte {
	b := binary.BigEndian.AppendUint64([]byte{Version}, incarnation)
	return append(binary.BigEndian.AppendUint32(b, seedTag), 0, 0, 0, 0)
}

func appendSync(b []byte, k messageKind, epoch uint32, digest uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(append(b, byte(k)), epoch), digest)
}

func (f *frame) decode(d *decoder, b []byte) error {
	r := wire.NewReader(b)
	r.Require(r.Byte() == Version)
	f.incarnation = r.Uint64()
	f.seedTag = r.Uint32()
	f.number = r.Uint32()
	f.messages = f.messages[:0]
	f.entries = f.entries[:0]
	for r.Len() > 0 {
		e := message{kind: messageKind(r.Byte())}
		hasGroup := true
		switch e.kind {
		case kindEntries:
			e.after, e.stamp = r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint64)
		case kindAsk:
			e.stamp = r.Uvarint(math.MaxUint64)
		case kindQuery, kindRecall:
			e.number = r.Uvarint(math.MaxUint64)
			e.flag = r.Uvarint(1) == 1
		case kindAnswer:
			e.number = r.Uvarint(math.MaxUint64)
			e.position = r.Uvarint(math.MaxUint16)
			e.flag = r.Uvarint(1) == 1
		case kindAck:
			e.number = uint64(r.Uint32())
			hasGroup = false
		case kindSync, kindSynced:
			e.epoch = r.Uint32()
			e.digest = r.Uint64()
			hasGroup = false
		default:
			r.Require(false)
		}
		e.from = len(f.entries)
		if hasGroup {
			e.key, f.entries = d.groupUpTo(sentGrant, &r, f.entries)
		}
		e.to = len(f.entries)
		f.messages = append(f.messages, e)
	}
	if r.Failed() {
		return fmt.Errorf("%w: message %d of a frame", ErrMalformed, len(f.messages))
	}
	return nil
}

// Receive handles a frame from the peer at the address from: it merges the entries, answers queries, and notes
// acknowledgements. It returns an error, and ignores the frame, if that is malformed or does not come from a current peer.
func (n *Node) Receive(now limit.Instant, from string, data []byte, out pool.Outbox) error {
	f := &n.received
	p := n.byAddr[from]
	if err := f.decode(&n.decoder, data); err != nil {
		return err
	}
	if p == nil || f.incarnation != p.Incarnation || f.seedTag != n.pool.SeedTag {
		return pool.ErrStranger
	}
	n.watchFreezes(now)
	for i := range f.messages {
		switch e := &f.messages[i]; e.kind {
		case kindEntries, kindAsk:
			n.receiveEntries(now, p, e, f.entries[e.from:e.to])
			n.noteArrival(now, p, e)
		case kindAck:
			n.receiveAck(now, p, uint32(e.number))
		case kindQuery, kindRecall:
			n.receiveEntries(now, p, e, f.entries[e.from:e.to])
			n.answer(now, p, e, out)
		case kindAnswer:
			n.receiveEntries(now, p, e, f.entries[e.from:e.to])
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

// receiveEntries merges the entries of a message from a peer. If the message asks for this node's entries in return, it
// queues those that the peer lacks.
func (n *Node) receiveEntries(now limit.Instant, p *peer, e *message, in entries) {
	sh := n.shardOf(e.key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	before := sh.stamp
	var r *record
	in = sh.keepUnknown(e.key, in)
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
	case e.kind == kindEntries && r.activity != nil:
		if r.haveFrom != p.Number {
			r.have = 0
			r.haveFrom = p.Number
		}
		if e.after <= r.have {
			r.have = max(r.have, e.stamp)
		}
	case e.kind == kindAsk:
		for i := range r.entries {
			if entry := &r.entries[i]; entry.isNews(p, e.stamp) && (entry.from != p.Number || entry.stamp <= before) {
				p.enqueue(sh, r, e.stamp, false)
				break
			}
		}
	}
	n.putAwayEarly(now, sh, r)
}

// isNews reports whether to send r to a peer that has all entries up to the given stamp, because the peer may lack r.
// The stamp 0 means that the peer has no entries.
func (r *entry) isNews(p *peer, after uint64) bool {
	changedElsewhere := r.stamp > after && r.from != p.Number
	return after == 0 || changedElsewhere
}
