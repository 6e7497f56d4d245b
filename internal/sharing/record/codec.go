package record

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/limit/timezone"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Frames, files, backups and tickets all consist of groups. A group has some entries of one record:
//
//	group       key (16 bytes), number of entries (1), entries
//	entry       kind, plus withRule and withHolds (1); a rule unless it is that of the entry before; since (8); at
//	checkpoint  time, three words of the state
//	cell        writer (8), end, version, charged, refunded; with holds their number (1) and the holds
//	hold        number × 2 + keeps, estimate, deadline
//	receipt     writer (8), end, version, charged, number, time
//	grant       writer (8), end, serial, tokens; only in frames
//	rule        length (1), limit (8), variant, flags (1), requests, per or calendar, burst;
//	            unless both have their default, the start day (1) and the name of the time zone
//
// Numbers without a size are varints, and times are relative to since. Fixed sizes are big-endian.
const (
	withRule, withHolds = 0x80, 0x40

	exactFlag, alwaysFlag = 0x80, 0x40 // beside the algorithm

	maxTokens, maxExtendedTokens = 1 << 53, 1 << 62 // see Rule.maxCount
	maxTime                      = 1 << 62

	// maxGroup is the size of the largest group. It leaves room for the header of a frame and a message.
	maxGroup = wire.MaxPayload - 100

	maxKnownRules = 4096
)

// ErrMalformed means that the bytes are not valid entries.
var ErrMalformed = errors.New("malformed usage record")

var errUnknownZone = errors.New("unknown time zone")

func appendRule(b []byte, r *Rule) []byte {
	p := &r.Params
	start := len(b)
	flags := byte(p.Algorithm())
	per := uint64(p.Per())
	if r.Exact {
		flags |= exactFlag
	}
	if p.ChargesAlways() {
		flags |= alwaysFlag
	}
	if p.Algorithm() == decide.CalendarFixed {
		per = uint64(p.Calendar())
	}
	b = binary.AppendUvarint(binary.BigEndian.AppendUint64(append(b, 0), r.Limit), uint64(r.Variant))
	b = appendUvarints(append(b, flags), uint64(p.Requests()), per, uint64(p.Burst()))
	if hasOwnStart(p) {
		b = append(append(b, byte(p.StartDay())), p.Zone().Name()...)
	}
	b[start] = byte(len(b) - start - 1)
	return b
}

func appendUvarints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// appendEntry encodes an entry. This is the only way for an entry to leave the process, so it also clears the flag
// entry.private.
func appendEntry(b []byte, r *entry, previous *Rule) []byte {
	if r.private { // other entries, such as that of a ticket, may be read without a lock
		r.private = false
	}
	at := len(b)
	b = append(b, byte(r.kind))
	if !r.rule.equal(previous) {
		b[at] |= withRule
		b = append(b, r.rule.code...)
	}
	since := min(r.since, maxTime)
	appendTime := func(t limit.Instant) { b = binary.AppendVarint(b, int64(min(max(0, t), maxTime)-since)) }
	b = binary.BigEndian.AppendUint64(b, uint64(since))
	appendTime(r.at)
	if r.kind >= cell {
		b = binary.BigEndian.AppendUint64(b, r.writer)
		appendTime(r.end)
		b = appendUvarints(b, uint64(r.version), uint64(r.charged))
	}
	switch r.kind {
	case checkpoint:
		appendTime(r.time)
		words := r.state.Words()
		if r.rule.unknown {
			words = r.state.TimedWords()
		}
		b = appendUvarints(b, words[:]...)
	case receipt:
		b = appendUvarints(b, uint64(r.number))
		appendTime(r.time)
	case cell:
		b = appendUvarints(b, uint64(r.refunded))
		if r.details != nil {
			b[at] |= withHolds
			b = append(b, byte(len(r.holds)))
		}
		for _, h := range r.openHolds() {
			number := uint64(h.number) << 1
			if h.keeps {
				number |= 1
			}
			b = appendUvarints(b, number, uint64(h.estimate))
			appendTime(h.deadline)
		}
	}
	return b
}

// asEntry returns the form in which a grant follows the entries of its record in a frame.
func (g *grant) asEntry(rule *Rule) entry {
	return entry{
		kind: sentGrant, rule: rule, since: g.until, at: g.until, end: g.until,
		writer: g.writer, version: g.serial, charged: g.tokens, stamp: g.stamp, from: g.from,
	}
}

// asGrant is the reverse of grant.asEntry.
func (r *entry) asGrant() grant {
	return grant{writer: r.writer, serial: r.version, tokens: r.charged, until: r.end, from: r.from}
}

// appendGroup encodes a key and as many of its entries as fit into one frame, and appends this group to b. It skips entries
// that wanted rejects; a nil wanted accepts all. The group may be empty. The result rest has the entries that are left for the
// next group.
func appendGroup(b []byte, key limit.Key, rs entries, wanted func(*entry) bool) (_ []byte, rest entries) {
	start := len(b)
	b = append(wire.AppendKey(b, key), 0)
	var previous *Rule
	for ; len(rs) > 0; rs = rs[1:] {
		if wanted != nil && !wanted(&rs[0]) {
			continue
		}
		longer := appendEntry(b, &rs[0], previous)
		if len(longer)-start > maxGroup {
			return longer[:len(b)], rs
		}
		b = longer
		previous = rs[0].rule
		b[start+wire.KeySize]++ // an entry has at least 10 bytes, so this cannot overflow
	}
	return b, nil
}

// appendGroups encodes the entries of a record, and appends them to b, split into groups that each fit into a frame. It skips
// entries that wanted rejects; a nil wanted accepts all.
func appendGroups(b []byte, key limit.Key, rs entries, wanted func(*entry) bool) []byte {
	for len(rs) > 0 {
		start := len(b)
		b, rs = appendGroup(b, key, rs, wanted)
		if b[start+wire.KeySize] == 0 {
			b = b[:start]
		}
	}
	return b
}

// decoder decodes groups: a key with some entries of its record. It caches the rules, so that equal ones share their memory.
// The zero value is ready to use.
type decoder struct {
	rules map[string]*Rule
	last  *Rule

	entries entries // memory for eachGroup
}

// group decodes the next key and its entries from r, and appends the entries to rs. Check r.Failed for malformed input.
func (d *decoder) group(r *wire.Reader, rs entries) (limit.Key, entries) {
	return d.groupUpTo(receipt, r, rs)
}

// groupUpTo is group for entries of all kinds up to the given one.
func (d *decoder) groupUpTo(last kind, r *wire.Reader, rs entries) (limit.Key, entries) {
	key := r.Key()
	var rule *Rule
	for count := r.Byte(); count > 0 && !r.Failed(); count-- {
		head := r.Byte()
		if head&withRule != 0 {
			rule = d.rule(r)
		}
		k := kind(head &^ (withRule | withHolds))
		r.Require(rule != nil && k <= last)
		if !r.Failed() {
			rs = append(rs, entry{kind: k, rule: rule})
			readEntry(r, &rs[len(rs)-1], head&withHolds != 0)
		}
	}
	return key, rs
}

func readEntry(r *wire.Reader, out *entry, hasHolds bool) {
	since := r.Uint64()
	r.Require(since > 0 && since <= maxTime)
	r.Require(!hasHolds || out.kind == cell)
	out.since = limit.Instant(since)
	readTime := func() limit.Instant {
		t := out.since.Add(limit.Span(r.Varint(maxTime)))
		r.Require(t >= 0 && t <= maxTime)
		return t
	}
	readTokens := func() limit.Amount { return limit.Amount(r.Uvarint(uint64(out.rule.maxCount()))) }
	out.at = readTime()
	if out.kind >= cell {
		out.writer = r.Uint64()
		out.end = readTime()
		out.version = uint32(r.Uvarint(math.MaxUint32))
		out.charged = readTokens()
		r.Require(out.end > 0)
	}
	switch out.kind {
	case checkpoint:
		out.time = readTime()
		state, valid := out.rule.Params.StateOf([3]uint64{r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint64)})
		out.details = &details{state: state}
		r.Require((valid || out.rule.unknown) && out.time <= out.since)
	case receipt:
		out.number = uint32(r.Uvarint(math.MaxUint32))
		out.time = readTime()
		isRenewal := out.version == renewed && out.charged == 0
		r.Require(out.number > 0)
		r.Require(out.version == settled || isRenewal)
	case cell:
		out.refunded = readTokens()
		if !hasHolds {
			return
		}
		count := r.Byte()
		previous := uint32(0)
		r.Require(count <= maxHolds)
		out.details = &details{holds: make([]hold, min(count, maxHolds))}
		for i := range out.holds {
			number := r.Uvarint(math.MaxUint32<<1 | 1)
			h := hold{uint32(number >> 1), number&1 != 0, limit.Amount(r.Uvarint(uint64(out.rule.maxEstimate()))), readTime()}
			r.Require(h.number > previous)
			previous = h.number
			out.holds[i] = h
		}
	}
}

// rule reads a rule. It returns nil for an invalid one.
func (d *decoder) rule(r *wire.Reader) *Rule {
	code := r.Bytes(int(r.Byte()))
	if d.last != nil && d.last.code[1:] == string(code) {
		return d.last
	}
	d.last = d.rules[string(code)]
	if d.last == nil {
		d.last = parseRule(code)
		if d.last == nil {
			return nil
		}
		if d.rules == nil || len(d.rules) >= maxKnownRules {
			d.rules = map[string]*Rule{}
		}
		d.rules[d.last.code[1:]] = d.last
	}
	return d.last
}

func parseRule(code []byte) *Rule {
	r := wire.NewReader(code)
	id := r.Uint64()
	variant := uint16(r.Uvarint(math.MaxUint16))
	flags := r.Byte()
	algorithm := decide.Algorithm(flags &^ (exactFlag | alwaysFlag))
	if algorithm > decide.Strict {
		return unknownRule(id, code)
	}
	requests := limit.Amount(r.Uvarint(maxTokens))
	per := limit.Span(r.Uvarint(maxTime))
	burst := limit.Amount(r.Uvarint(maxTokens))
	p := decide.Params{}
	err := ErrMalformed
	switch algorithm {
	case decide.Bucket:
		p, err = decide.TokenBucket(requests, per, burst)
	case decide.Sliding:
		p, err = decide.SlidingWindow(requests, per)
	case decide.Strict:
		p, err = decide.StrictWindow(requests, per)
	case decide.Fixed:
		p, err = decide.FixedWindow(requests, per)
	case decide.CalendarFixed:
		if per > limit.Span(decide.Never) {
			return unknownRule(id, code)
		}
		p, err = decide.CalendarWindow(requests, decide.Calendar(per))
	}
	if err == nil && r.Len() > 0 {
		p, err = readStart(&r, p)
	}
	if errors.Is(err, errUnknownZone) {
		return unknownRule(id, code)
	}
	if err != nil || r.Failed() {
		return nil
	}
	if flags&alwaysFlag != 0 {
		p = p.ChargeAlways()
	}
	return NewRule(id, variant, p, flags&exactFlag != 0)
}

// readStart decodes the optional end of a rule, the start day and time zone of a calendar window, and applies both to p.
func readStart(r *wire.Reader, p decide.Params) (decide.Params, error) {
	day := int(r.Byte())
	zone, err := timezone.Load(string(r.Bytes(r.Len())))
	if err != nil {
		return p, errUnknownZone
	}
	r.Require(day != 1 || zone != nil)
	return p.StartingOn(day, zone)
}
