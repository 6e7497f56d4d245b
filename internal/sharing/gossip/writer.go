package gossip

import (
	"encoding/binary"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// writer builds one frame at a time, and reuses its buffer.
type writer struct {
	buf     []byte
	entries int
	last    estimate.ID // of the last entry
	ages    []age

	omitsWindows bool // of the next entries
}

// age is the place of an age in the frame, and the time that it counts from.
type age struct {
	place int
	since limit.Instant
}

// begin writes the header. The caller appends what comes before the entries.
func (w *writer) begin(k kind, joined bool, incarnation uint64, tag uint32) {
	w.entries = 0
	w.omitsWindows = false
	w.last = estimate.ID{}
	w.ages = w.ages[:0]
	w.buf = append(w.buf[:0], version, byte(k), flagIf(joined, flagJoined))
	w.buf = binary.BigEndian.AppendUint64(w.buf, incarnation)
	w.buf = append(w.buf, 0, 0, 0, 0) // method number writes it
	w.buf = binary.BigEndian.AppendUint32(w.buf, tag)
}

// acknowledge adds the frames that arrived from the receiver. It must follow begin directly.
func (w *writer) acknowledge(r receivedFrames) {
	w.buf[2] |= flagAck
	w.buf = binary.BigEndian.AppendUint32(w.buf, r.last)
	w.buf = binary.BigEndian.AppendUint32(w.buf, r.mask)
}

// updateAcknowledged replaces the frames that acknowledge added.
func (w *writer) updateAcknowledged(r receivedFrames) {
	binary.BigEndian.PutUint32(w.buf[headerSize:], r.last)
	binary.BigEndian.PutUint32(w.buf[headerSize+4:], r.mask)
}

// full reports whether the largest possible entry no longer fits.
func (w *writer) full() bool { return len(w.buf)+maxEntrySize+routeSize > MaxFrame }

// number writes the frame's number, and returns the frame.
func (w *writer) number(seq uint32) []byte {
	binary.BigEndian.PutUint32(w.buf[11:], seq)
	return w.buf
}

// reportSilentLink tells the receiver that its direct frames do not arrive.
func (w *writer) reportSilentLink() { w.buf[2] |= flagSilentLink }

// routed adds the route for a relay, and returns the frame.
func (w *writer) routed(r route) []byte {
	w.buf[2] |= flagRouted
	w.buf = binary.BigEndian.AppendUint64(w.buf, r.from)
	w.buf = binary.BigEndian.AppendUint64(w.buf, r.to)
	return w.buf
}

// window writes the window of the next entry, if it has one.
func (w *writer) window(window *estimate.Window) {
	if window.At <= 0 || w.omitsWindows {
		return
	}
	w.buf = binary.BigEndian.AppendUint64(append(w.buf, windowMark), uint64(window.At))
	for _, word := range window.State {
		w.buf = binary.AppendUvarint(w.buf, word)
	}
}

// beginEntry writes the fields that reports and updates begin with.
func (w *writer) beginEntry(id *estimate.ID, flags byte, rate, demand float64) {
	if w.entries == 0 || id.Limit != w.last.Limit || id.Variant != w.last.Variant {
		flags |= entryLimit
	}
	flags |= flagIf(rate > 0, entryRate) | flagIf(demand > 0, entryDemand)
	w.buf = append(w.buf, flags)
	if flags&entryLimit != 0 {
		w.buf = binary.BigEndian.AppendUint64(w.buf, id.Limit)
		w.buf = binary.AppendUvarint(w.buf, uint64(id.Variant))
	}
	w.buf = wire.AppendKey(w.buf, id.Key)
	w.last = *id
	w.entries++
}

func (w *writer) report(id *estimate.ID, rep *estimate.Report, now limit.Instant) {
	flags := flagIf(rep.Fresh, entryFresh) | flagIf(rep.Register, entryRegister) | flagIf(rep.HandOver, entryHandOver) | flagIf(rep.Age > 0, entryAge)
	w.window(&rep.Window)
	w.beginEntry(id, flags|flagIf(rep.Raise, entryRaise), rep.Rate, rep.Demand)
	w.buf = binary.AppendVarint(w.buf, min(max(rep.Used, -maxUsed), maxUsed))
	w.level(rep.Level)
	w.buf = binary.AppendUvarint(w.buf, uint64(rep.Generation))
	w.rates(rep.Rate, rep.Demand)
	if rep.Age > 0 {
		w.ages = append(w.ages, age{place: len(w.buf), since: now.Add(-rep.Age)})
		w.buf = append(w.buf, 0x80, 0, 0) // writeAges replaces it
	}
	if rep.Register {
		w.rate(rep.OthersRate)
		w.rate(rep.OthersDemand)
		w.buf = binary.AppendUvarint(w.buf, uint64(min(max(0, rep.Unreported), maxUsed)))
	}
}

func (w *writer) update(id *estimate.ID, u *estimate.Update) {
	flags := entryUpdate | flagIf(u.Precise, entryPrecise) | flagIf(u.KnowsNode, entryKnowsNode) | flagIf(u.Backup, entryBackup)
	w.window(&u.Window)
	w.beginEntry(id, flags, u.Rate, u.Demand)
	w.level(u.Level)
	w.buf = binary.AppendUvarint(w.buf, uint64(max(0, u.Others)))
	w.rates(u.Rate, u.Demand)
	if u.KnowsNode {
		w.buf = binary.AppendUvarint(w.buf, uint64(u.Generation))
		w.buf = binary.AppendVarint(w.buf, min(max(u.Seen, -maxUsed), maxUsed))
	}
}

// writeAges writes the ages of all entries as of now. Each is a varint of three bytes.
func (w *writer) writeAges(now limit.Instant) {
	for _, a := range w.ages {
		ms := min(max(0, now.Sub(a.since)+limit.Millisecond/2)/limit.Millisecond, 1<<21-1)
		w.buf[a.place] = byte(ms) | 0x80
		w.buf[a.place+1] = byte(ms>>7) | 0x80
		w.buf[a.place+2] = byte(ms >> 14)
	}
	w.ages = w.ages[:0]
}

func (w *writer) level(tokens float64) {
	w.buf = binary.AppendVarint(w.buf, int64(min(max(math.Round(tokens*levelUnit), -maxLevel), maxLevel)))
}

func (w *writer) rates(rate, demand float64) {
	if rate > 0 {
		w.rate(rate)
	}
	if demand > 0 {
		w.rate(demand)
	}
}

func (w *writer) rate(v float64) {
	bits := math.Float32bits(float32(min(v, maxRate)))
	w.buf = append(w.buf, byte(bits>>24), byte(bits>>16), byte(bits>>8))
}

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}
