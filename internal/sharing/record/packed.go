package record

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// packedRecords has the bytes of a store's packed records. Unlike a group (see codec.go), they have every field of an entry, and
// never leave the process. A record is
//
//	size of the rest, number of entries, the numbers of each entry's rule and writer, the fields of the record,
//	the fields of each entry, the allowance, the grants
type packedRecords struct {
	bytes  []byte
	unused int // bytes of records that have been unpacked
	buffer []byte

	moves uint32 // counts the replacements of bytes

	rules   numbering[ruleKey, *Rule]
	writers numbering[uint64, struct{}]
}

// gap is the room that a record has left behind when it was unpacked. Most changes keep the size of a record, so it can return
// there. That saves copying all records of the shard again and again.
type gap struct {
	place, size uint32 // the size includes the length prefix; 0: there is no gap
	moves       uint32 // the gap exists while this equals packedRecords.moves
}

// ruleKey identifies a rule together with the memory quota that its records count against.
type ruleKey struct {
	code   string
	memory *memquota.Limit
}

// The flags of a packed entry, beside its kind. Most entries are cells without details, whose slices end at a whole second.
const (
	ownEntry     = 1 << (2 + iota)
	endInSeconds // relative to the entry before
	withNumberAndTime
	withDetails

	kindBits = ownEntry - 1
)

// add packs a record. It returns its offset in p.bytes, and the number of one of its rules, which leads to its memory quota.
// To make room it may move other packed records, and then updates their offsets in slots.
func (p *packedRecords) add(r *record, slots []slot) (place, rule uint32) {
	b := binary.AppendUvarint(p.buffer[:0], uint64(len(r.entries)))
	for i := range r.entries {
		entry := &r.entries[i]
		rule = p.rules.use(ruleKey{entry.rule.code, r.memory}, entry.rule)
		writer := p.writers.use(entry.writer, struct{}{})
		b = appendUvarints(b, uint64(rule), uint64(writer))
	}
	b = appendUvarints(b, uint64(r.untold), r.told)
	previousEnd := limit.Instant(0)
	for i := range r.entries {
		b = packEntry(b, &r.entries[i], previousEnd)
		previousEnd = r.entries[i].end
	}
	b = packGrants(packAllowance(b, r), r)
	if len(r.entries) <= crowdedStoredEntries {
		p.buffer = b
	}
	if p.refill(r.gap, b) {
		return r.gap.place, rule
	}
	if needed := binary.MaxVarintLen32 + len(b); needed > cap(p.bytes)-len(p.bytes) {
		p.compact(slots, needed)
	}
	place = uint32(len(p.bytes))
	p.bytes = append(binary.AppendUvarint(p.bytes, uint64(len(b))), b...)
	return place, rule
}

// refill writes the bytes of a record into a gap, and reports whether they fit.
func (p *packedRecords) refill(g gap, b []byte) bool {
	var room [binary.MaxVarintLen64]byte
	prefix := binary.AppendUvarint(room[:0], uint64(len(b)))
	size := len(prefix) + len(b)
	if g.moves != p.moves || size > int(g.size) {
		return false
	}
	to := p.bytes[g.place:]
	copy(to, prefix)
	copy(to[len(prefix):], b)
	p.unused -= size
	return true
}

// compact reclaims the space of freed records: it copies the remaining ones to a new buffer, and updates their offsets in the
// given slice. The last argument is the number of extra bytes to leave room for.
func (p *packedRecords) compact(slots []slot, more int) {
	size := len(p.bytes) - p.unused + more
	bytes := make([]byte, 0, size+size/sparePart)
	for i := range slots {
		if s := &slots[i]; s.place&isUnpacked == 0 {
			whole, _ := p.at(s.place)
			s.place = uint32(len(bytes))
			bytes = append(bytes, whole...)
		}
	}
	p.bytes = bytes
	p.moves++
	p.unused = 0
}

// at locates the packed record at the given offset. It returns the record's bytes including their length prefix, and an
// unpacker that starts after the prefix.
func (p *packedRecords) at(place uint32) (whole []byte, rest unpacker) {
	size, length := binary.Uvarint(p.bytes[place:])
	whole = p.bytes[place:][:length+int(size)]
	return whole, unpacker{bytes: whole[length:]}
}

// free releases the packed record at the byte offset place, and its references to rules and writers. The space is reclaimed
// later.
func (p *packedRecords) free(place uint32) gap {
	whole, u := p.at(place)
	for range u.uvarint() {
		p.rules.release(uint32(u.uvarint()))
		p.writers.release(uint32(u.uvarint()))
	}
	left := gap{place: place, size: uint32(len(whole)), moves: p.moves}
	p.unused += len(whole)
	if p.unused == len(p.bytes) {
		p.bytes = nil
		p.moves++
		p.unused = 0
	}
	return left
}

// read decodes a packed record into r, reusing the memory of r's entries. The argument place is the record's offset in p.bytes.
func (p *packedRecords) read(place uint32, r *record) {
	_, u := p.at(place)
	count := int(u.uvarint())
	r.entries = r.entries[:0]
	if cap(r.entries) < count {
		r.entries = make(entries, 0, count+1) // the next change often adds a cell
	}
	for range count {
		rule := p.rules.items[u.uvarint()].value
		writer := p.writers.items[u.uvarint()].key
		r.entries = append(r.entries, entry{rule: rule, writer: writer})
	}
	r.untold = limit.Amount(u.uvarint())
	r.told = u.uvarint()
	previousEnd := limit.Instant(0)
	for i := range r.entries {
		u.entry(&r.entries[i], previousEnd)
		previousEnd = r.entries[i].end
	}
	r.allowance = u.allowance(r.entries)
	r.grants = u.grants(r.grants[:0], r.entries)
}

// packEntry appends the compact in-memory form of an entry to b, without its rule and writer. To save bytes, it encodes times
// as differences, starting from the end of the previous entry's slice. The differences may safely overflow.
func packEntry(b []byte, r *entry, previousEnd limit.Instant) []byte {
	flags := byte(r.kind) | flagIf(r.own, ownEntry) | flagIf(r.number != 0 || r.time != 0, withNumberAndTime) | flagIf(r.details != nil, withDetails)
	end := limit.Span(r.end - previousEnd)
	if end%limit.Second == 0 {
		flags |= endInSeconds
		end /= limit.Second
	}
	b = append(b, flags)
	b = binary.AppendVarint(b, int64(end))
	b = binary.AppendVarint(b, int64(r.since-r.end))
	b = binary.AppendVarint(b, int64(r.at-r.since))
	b = binary.AppendVarint(b, int64(r.from))
	b = appendUvarints(b, uint64(r.version), uint64(r.charged), uint64(r.refunded), r.stamp)
	if flags&withNumberAndTime != 0 {
		b = appendUvarints(b, uint64(r.number), uint64(r.time))
	}
	if r.details == nil {
		return b
	}
	words := r.state.TimedWords()
	b = appendUvarints(b, words[0], words[1], words[2], uint64(len(r.holds)))
	for _, h := range r.holds {
		b = appendUvarints(b, uint64(h.number), uint64(flagIf(h.keeps, 1)), uint64(h.estimate), uint64(h.deadline))
	}
	return b
}

// unpacker reads what this file has written, so it expects no errors.
type unpacker struct {
	bytes []byte
	read  int
}

func (u *unpacker) uvarint() (value uint64) {
	for shift := 0; ; shift += 7 {
		b := u.bytes[u.read]
		u.read++
		value |= uint64(b&0x7f) << shift
		if b < 0x80 {
			return value
		}
	}
}

func (u *unpacker) varint() int64 {
	zigzag := u.uvarint()
	return int64(zigzag>>1) ^ -int64(zigzag&1)
}

// entry decodes the next packed entry into r, whose rule and writer must already be set. The end of its slice is stored
// relative to previousEnd, that of the entry before.
func (u *unpacker) entry(r *entry, previousEnd limit.Instant) {
	flags := u.uvarint()
	r.kind = kind(flags & kindBits)
	r.own = flags&ownEntry != 0
	r.private = false // a copy from store.peek may have been sent
	end := limit.Span(u.varint())
	if flags&endInSeconds != 0 {
		end *= limit.Second
	}
	r.end = previousEnd + limit.Instant(end)
	r.since = r.end + limit.Instant(u.varint())
	r.at = r.since + limit.Instant(u.varint())
	r.from = int32(u.varint())
	r.version = uint32(u.uvarint())
	r.charged = limit.Amount(u.uvarint())
	r.refunded = limit.Amount(u.uvarint())
	r.stamp = u.uvarint()
	if flags&withNumberAndTime != 0 {
		r.number = uint32(u.uvarint())
		r.time = limit.Instant(u.uvarint())
	}
	if flags&withDetails == 0 {
		return
	}
	r.details = &details{}
	r.state, _ = r.rule.Params.StateOf([3]uint64{u.uvarint(), u.uvarint(), u.uvarint()}) // no need to check it
	for range u.uvarint() {
		r.holds = append(r.holds, hold{uint32(u.uvarint()), u.uvarint() == 1, limit.Amount(u.uvarint()), limit.Instant(u.uvarint())})
	}
}
