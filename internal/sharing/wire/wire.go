// Package wire has what the frames of all protocols have in common: their size, and how to read
// numbers and keys from untrusted bytes.
package wire

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
)

// MaxFrame is the size of the largest frame in bytes. With the headers of the transport and of
// every common tunnel, it fits into one Ethernet packet.
const MaxFrame = 1200

// MaxPayload is the size of the largest frame of the protocols beside gossip, which adds 35 bytes to
// relay one.
const MaxPayload = MaxFrame - 35

// KeySize is the size of a key in a frame.
const KeySize = 16

// Reader reads values from the start of a frame. After a missing or invalid value it has failed:
// all further values are zero. So a decoder can read a whole entry and check once.
type Reader struct {
	rest   []byte
	failed bool
}

// NewReader returns a Reader of b. It does not change b.
func NewReader(b []byte) Reader { return Reader{rest: b} }

// Len returns the number of unread bytes. It is 0 after a failure.
func (r *Reader) Len() int { return len(r.rest) }

// Failed reports whether a value was missing or invalid.
func (r *Reader) Failed() bool { return r.failed }

// Require fails the Reader unless valid is true. Decoders use it for rules between values.
func (r *Reader) Require(valid bool) {
	if !valid {
		r.rest = nil
		r.failed = true
	}
}

// Bytes returns the next n bytes. They are valid as long as the frame.
func (r *Reader) Bytes(n int) []byte {
	if len(r.rest) < n {
		r.Require(false)
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// Byte returns the next byte.
func (r *Reader) Byte() byte { return r.Bytes(1)[0] }

// Uint16 returns a big-endian number of two bytes.
func (r *Reader) Uint16() uint16 { return binary.BigEndian.Uint16(r.Bytes(2)) }

// Uint32 returns a big-endian number of four bytes.
func (r *Reader) Uint32() uint32 { return binary.BigEndian.Uint32(r.Bytes(4)) }

// Uint64 returns a big-endian number of eight bytes.
func (r *Reader) Uint64() uint64 { return binary.BigEndian.Uint64(r.Bytes(8)) }

// Uvarint returns a varint from 0 to most.
func (r *Reader) Uvarint(most uint64) uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > most {
		r.Require(false)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Varint returns a signed varint from -most to most.
func (r *Reader) Varint(most int64) int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 || v > most || v < -most {
		r.Require(false)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// Key returns a client's key. The zero key is invalid.
func (r *Reader) Key() limit.Key {
	k := limit.Key{Hi: r.Uint64(), Lo: r.Uint64()}
	r.Require(!k.IsZero())
	return k
}

// AppendKey appends a key to a frame.
func AppendKey(b []byte, k limit.Key) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, k.Hi), k.Lo)
}
