package gossip

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// A frame is one datagram, big-endian:
//
//	version 1 | kind 1 | flags 1 | incarnation 8 | seq 4 | seed tag 4 | ack 4, mask 4 |
//	  hello:  seed 16 | born 8 | name
//	  counts: entries
//	  page:   number 4 | index 4 | pages 4 | entries
//	  fetch:  number 4 | index 4
//	  tunnel: a frame of another protocol
//	  probe, probe acknowledgement, leave: nothing
//	| from 8, to 8
//
// The rest of a counts or page frame are entries:
//
//	0x81, time 8, three words of a state, if the entry has a window |
//	flags 1 | limit 8, variant if they differ from the last entry's | key 16 |
//	  report: used, level (zigzag), generation | rate 3 | demand 3 | age |
//	          others' rate 3, demand 3, unreported
//	  update: level (zigzag), others | rate 3 | demand 3 | generation, seen (zigzag)
//
// Numbers are varints, and levels have units of 1/64 token. Rates are the upper 24 bits of a
// float32. Ages are milliseconds and always take three bytes, because they grow while the entry
// waits. Flags mark the optional fields. From and to are in relayed frames: the hashes of both
// names (ring.Hash). A decoder rejects a frame that deviates from this form.
const (
	// MaxFrame is the size of the largest frame in bytes.
	MaxFrame = wire.MaxFrame

	version = 2

	flagJoined     = 1 << 0 // the sender has joined
	flagAck        = 1 << 1 // the frame has ack and mask
	flagRouted     = 1 << 2 // the frame has from and to
	flagSilentLink = 1 << 3 // the receiver's direct frames do not reach the sender
	flagAwaits     = 1 << 4 // in a hello: the sender waits for volumes, see volumes.go

	headerSize    = 3 + 8 + 4 + 4
	ackSize       = 8
	routeSize     = 16
	pageSize      = 12
	helloSize     = 24 // without the name
	maxWindowSize = 1 + 8 + 3*binary.MaxVarintLen64
	maxEntrySize  = maxWindowSize + 1 + 8 + 3 + wire.KeySize + 4*binary.MaxVarintLen64 + 3 + 4*3 + 5
	maxUpdateSize = 1 + 8 + 3 + wire.KeySize + 2*binary.MaxVarintLen32 + 2*3 + 3 // in a page, which has no generation
	levelUnit     = 64
	maxLevel      = 1 << 52 // in levelUnit
	maxUsed       = 1 << 53 // tokens; a float64 holds these numbers exactly
	maxRate       = 1e15
)

// The flags of an entry. Reports and updates use the last three for different fields.
const (
	entryUpdate = 1 << iota
	entryLimit
	entryRate
	entryDemand
	entryFresh
	entryRegister
	entryHandOver
	entryAge

	entryPrecise   = entryFresh
	entryKnowsNode = entryRegister
	entryBackup    = entryHandOver

	entryRaise = entryRegister | entryHandOver | entryFresh // no hand-over is fresh
	windowMark = entryUpdate | entryAge                     // no entry has these flags
)

type kind uint8

const (
	kindHello kind = 1 + iota
	kindCounts
	_ // not in use
	kindPage
	kindFetch
	kindTunnel
	kindProbe
	kindProbeAck
	kindLeave
)

// frame is a decoded frame. Its name and entries are valid until the next decode.
type frame struct {
	kind        kind
	joined      bool
	awaits      bool
	incarnation uint64
	seq         uint32
	tag         uint32 // of the seed
	acks        bool
	ack         receivedFrames
	silentLink  bool
	routed      bool
	route       route

	name []byte // hello
	seed Seed

	number, index, pages uint32 // fetch, page

	payload []byte // tunnel; a part of the argument of decode

	entries []entry // counts, page
}

// entry is a report to an owner, or an update from one.
type entry struct {
	estimate.ID
	isUpdate bool
	report   estimate.Report
	update   estimate.Update
}

// decode fills f from b. After an error, f is not valid.
func (f *frame) decode(b []byte) error {
	if len(b) < headerSize {
		return fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	}
	if b[0] != version {
		return fmt.Errorf("%w: version %d, this is version %d", ErrMalformed, b[0], version)
	}
	flags := b[2]
	f.kind = kind(b[1])
	f.joined = flags&flagJoined != 0
	f.silentLink = flags&flagSilentLink != 0
	f.incarnation = binary.BigEndian.Uint64(b[3:])
	f.seq = binary.BigEndian.Uint32(b[11:])
	f.tag = binary.BigEndian.Uint32(b[15:])
	f.entries = f.entries[:0]
	f.awaits = flags&flagAwaits != 0
	body, ok := f.decodeOptions(flags, b[headerSize:])
	if !ok {
		return fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	}
	unknown := flags &^ (flagJoined | flagAck | flagRouted | flagSilentLink | flagIf(f.kind == kindHello, flagAwaits))
	misplacedAck := f.acks && f.kind != kindCounts
	if unknown != 0 || f.incarnation == 0 || misplacedAck {
		return fmt.Errorf("%w: kind %d with flags %#x", ErrMalformed, f.kind, flags)
	}
	return f.decodeBody(body)
}

// decodeOptions reads the fields that flags announce at both ends of b. It returns what is left.
func (f *frame) decodeOptions(flags byte, b []byte) (body []byte, ok bool) {
	f.routed = flags&flagRouted != 0
	f.acks = flags&flagAck != 0
	if f.routed {
		end := len(b) - routeSize
		if end < 0 {
			return nil, false
		}
		f.route = route{from: binary.BigEndian.Uint64(b[end:]), to: binary.BigEndian.Uint64(b[end+8:])}
		b = b[:end]
	}
	if f.acks {
		if len(b) < ackSize {
			return nil, false
		}
		f.ack = receivedFrames{last: binary.BigEndian.Uint32(b), mask: binary.BigEndian.Uint32(b[4:])}
		b = b[ackSize:]
	}
	return b, true
}

func (f *frame) decodeBody(b []byte) error {
	switch {
	case f.kind == kindHello && len(b) > helloSize && len(b) <= helloSize+maxNodeName:
		f.seed = Seed{Value: [16]byte(b), Born: limit.Instant(binary.BigEndian.Uint64(b[16:]))}
		f.name = append(f.name[:0], b[helloSize:]...)
		return nil
	case f.kind == kindCounts:
		return f.decodeEntries(b)
	case f.kind == kindFetch && len(b) == 8:
		f.number, f.index = binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:])
		if f.index < maxPages {
			return nil
		}
	case f.kind == kindTunnel && len(b) > 0:
		f.payload = b
		return nil
	case f.kind >= kindProbe && f.kind <= kindLeave && len(b) == 0:
		return nil
	case f.kind == kindPage && len(b) >= pageSize:
		f.number = binary.BigEndian.Uint32(b)
		f.index = binary.BigEndian.Uint32(b[4:])
		f.pages = binary.BigEndian.Uint32(b[8:])
		if f.index < f.pages && f.pages <= maxPages {
			return f.decodeEntries(b[pageSize:])
		}
	}
	return fmt.Errorf("%w: kind %d with a body of %d bytes", ErrMalformed, f.kind, len(b))
}

func (f *frame) decodeEntries(b []byte) error {
	r := reader{wire.NewReader(b)}
	var last estimate.ID
	for r.Len() > 0 {
		e := r.entry(&last)
		if r.Failed() {
			return fmt.Errorf("%w: entry %d", ErrMalformed, len(f.entries))
		}
		f.entries = append(f.entries, e)
	}
	return nil
}

// reader reads entries.
type reader struct{ wire.Reader }

// entry reads one entry. It may leave out the limit if that is the last entry's.
func (r *reader) entry(last *estimate.ID) (e entry) {
	flags := r.Byte()
	var window estimate.Window
	if flags == windowMark {
		window = r.window()
		flags = r.Byte()
	}
	if flags&entryLimit != 0 {
		last.Limit = r.Uint64()
		last.Variant = uint16(r.Uvarint(math.MaxUint16))
	} else {
		r.Require(!last.Key.IsZero()) // there is a last entry
	}
	last.Key = r.Key()
	e.ID = *last
	e.isUpdate = flags&entryUpdate != 0
	if e.isUpdate {
		e.update.Window = window
		r.update(&e.update, flags)
	} else {
		e.report.Window = window
		r.report(&e.report, flags)
	}
	return e
}

func (r *reader) window() (w estimate.Window) {
	w.At = limit.Instant(r.Uint64())
	r.Require(w.At > 0)
	for i := range w.State {
		w.State[i] = r.Uvarint(math.MaxUint64)
	}
	return w
}

func (r *reader) report(rep *estimate.Report, flags byte) {
	rep.Fresh = flags&entryFresh != 0
	rep.Register = flags&entryRegister != 0
	rep.HandOver = flags&entryHandOver != 0
	rep.Raise = flags&entryRaise == entryRaise
	if rep.Raise {
		rep.Fresh = false
		rep.HandOver = false
	}
	rep.Used = r.Varint(maxUsed)
	rep.Level = r.level()
	rep.Generation = uint16(r.Uvarint(math.MaxUint16))
	rep.Rate, rep.Demand = r.rate(flags&entryRate != 0), r.rate(flags&entryDemand != 0)
	if flags&entryAge != 0 {
		rep.Age = limit.Span(r.Uvarint(uint64(limit.Day/limit.Millisecond))) * limit.Millisecond
	}
	if rep.Register {
		rep.OthersRate, rep.OthersDemand = r.rate(true), r.rate(true)
		rep.Unreported = int64(r.Uvarint(maxUsed))
	}
}

func (r *reader) update(u *estimate.Update, flags byte) {
	r.Require(flags&entryAge == 0)
	u.Precise = flags&entryPrecise != 0
	u.KnowsNode = flags&entryKnowsNode != 0
	u.Backup = flags&entryBackup != 0
	u.Level = r.level()
	u.Others = int32(r.Uvarint(math.MaxInt32))
	u.Rate, u.Demand = r.rate(flags&entryRate != 0), r.rate(flags&entryDemand != 0)
	if u.KnowsNode {
		u.Generation = uint16(r.Uvarint(math.MaxUint16))
		u.Seen = r.Varint(maxUsed)
	}
}

func (r *reader) level() float64 { return float64(r.Varint(maxLevel)) / levelUnit }

// rate reads a rate, from 0 to maxRate. It returns 0 for one that is not present.
func (r *reader) rate(present bool) float64 {
	if !present {
		return 0
	}
	b := r.Bytes(3)
	v := math.Float32frombits(uint32(b[0])<<24 | uint32(b[1])<<16 | uint32(b[2])<<8)
	r.Require(v >= 0 && v <= maxRate) // false for NaN
	return float64(v)
}
