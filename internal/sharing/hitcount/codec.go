package hitcount

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// A frame has this form, with sizes in bytes. Fields without a size are varints.
//
//	version 1 | seed tag 4 | messages
//
//	Add, Sum, Copy:  kind 1 | key 16 | end of the window | total | hits | number
//	Fetch, Page:     kind 1 | from: window, index | next: window, index
const (
	// Version is the first byte of a frame. Nodes that do not know it drop the frame.
	Version = 132

	// maxTotal is above every limit, and above the end of every window. It has 5 bytes as a varint.
	maxTotal = 1<<35 - 1

	maxMessage = 1 + wire.KeySize + 3*5 + binary.MaxVarintLen64
	maxCopy    = 1 + wire.KeySize + 2*5 + 2
	pageSize   = (wire.MaxPayload - 5 - maxMessage) / maxCopy
)

type kind uint8

const (
	kindAdd kind = 1 + iota
	kindSum
	kindCopy
	kindFetch
	kindPage
)

// capsNext is the number of a Copy whose hit count is the Hit.Cap of the next message.
const capsNext = 1

// capOf returns the cap of an Add, or nil. Before has the earlier messages of its frame.
func capOf(before []message) *ID {
	if i := len(before) - 1; i >= 0 && before[i].kind == kindCopy && before[i].number == capsNext {
		return &before[i].id
	}
	return nil
}

// ErrMalformed means that a frame does not belong to this version of the protocol.
var ErrMalformed = errors.New("malformed frame about tallies")

// message is one message. The fields of other kinds are zero.
type message struct {
	kind        kind
	id          ID
	total, hits uint64
	number      uint64 // of an Add, where 0 asks for no Sum; for a Copy, see capsNext
	from, next  position
}

func appendHeader(b []byte, seedTag uint32) []byte {
	return binary.BigEndian.AppendUint32(append(b, Version), seedTag)
}

func (m *message) appendTo(b []byte) []byte {
	b = append(b, byte(m.kind))
	numbers := [...]uint64{m.from.ends, m.from.index, m.next.ends, m.next.index}
	if m.kind < kindFetch {
		b = wire.AppendKey(b, m.id.Key)
		numbers = [...]uint64{m.id.Ends, m.total, m.hits, m.number}
	}
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func decode(frame []byte) (seedTag uint32, all []message, err error) {
	r := wire.NewReader(frame)
	r.Require(r.Byte() == Version)
	seedTag = r.Uint32()
	number := func() uint64 { return r.Uvarint(maxTotal) }
	for r.Len() > 0 {
		m := message{kind: kind(r.Byte())}
		r.Require(m.kind >= kindAdd && m.kind <= kindPage)
		if m.kind < kindFetch {
			m.id = ID{r.Key(), number()}
			m.total = number()
			m.hits = number()
			m.number = r.Uvarint(math.MaxUint64)
		} else {
			m.from = position{number(), number()}
			m.next = position{number(), number()}
		}
		all = append(all, m)
	}
	if r.Failed() {
		return 0, nil, fmt.Errorf("%w: message %d", ErrMalformed, len(all))
	}
	return seedTag, all, nil
}
