package fair

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// A frame is the version, followed by messages. Numbers are big-endian, with their sizes in bytes:
//
//	Usage:   kind 1 | limit 8 | calls 4 | tokens 4 | free 4 | held 4
//	Sample:  kind 1 | limit 8 | variant 2 | count 1 | hashes of 4
//	Level:   kind 1 | limit 8 | water level 4
//
// Usage and Level have floating-point numbers (IEEE 754).
const (
	// Version is the first byte of a frame. Nodes that do not know it drop the frame.
	Version = 131
)

type kind uint8

const (
	kindUsage  kind = 1 + iota
	kindActive      // a Sample of all clients
	kindDenied      // a Sample of the clients with a denied request
	kindLevel
)

// ErrMalformed means that a frame does not belong to this version of the protocol.
var ErrMalformed = errors.New("malformed frame about shares")

// message is one message. The fields of other kinds are zero.
type message struct {
	kind    kind
	limit   uint64
	usage   usage
	variant uint16
	sample  sample
	level   float64
}

func (m *message) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, byte(m.kind)), m.limit)
	switch m.kind {
	case kindUsage:
		return appendFloats(b, m.usage.calls, m.usage.tokens, m.usage.free, m.usage.held)
	case kindLevel:
		return appendFloats(b, m.level)
	}
	b = append(binary.BigEndian.AppendUint16(b, m.variant), byte(len(m.sample)))
	for _, hash := range m.sample {
		b = binary.BigEndian.AppendUint32(b, hash)
	}
	return b
}

func appendFloats(b []byte, values ...float64) []byte {
	for _, v := range values {
		b = binary.BigEndian.AppendUint32(b, math.Float32bits(float32(v)))
	}
	return b
}

func decode(frame []byte) (all []message, err error) {
	r := wire.NewReader(frame)
	r.Require(r.Byte() == Version)
	for r.Len() > 0 {
		all = append(all, readMessage(&r))
	}
	if r.Failed() {
		return nil, fmt.Errorf("%w: message %d", ErrMalformed, len(all))
	}
	return all, nil
}

func readMessage(r *wire.Reader) message {
	m := message{kind: kind(r.Byte()), limit: r.Uint64()}
	switch m.kind {
	case kindUsage:
		m.usage = usage{readFloat(r), readFloat(r), readFloat(r), readFloat(r)}
	case kindLevel:
		m.level = readFloat(r)
		r.Require(m.level > 0)
	case kindActive, kindDenied:
		m.variant = r.Uint16()
		for range r.Byte() {
			m.sample = append(m.sample, r.Uint32())
		}
	default:
		r.Require(false)
	}
	return m
}

func readFloat(r *wire.Reader) float64 {
	v := float64(math.Float32frombits(r.Uint32()))
	r.Require(!math.IsNaN(v) && !math.IsInf(v, 0))
	return v
}
