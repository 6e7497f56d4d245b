package sim

import (
	"encoding/binary"
	"math/bits"
)

// Trace returns a hash of the run so far. It covers the times of all calls, the values passed to
// Note, and the time, sender, receiver and content of each frame that arrived. So two runs with
// equal traces were equal.
func (w *World) Trace() uint64 { return w.trace }

// Note adds a value to the trace, such as a decision, a level or a count.
func (w *World) Note(v uint64) { w.trace = mix(w.trace, v) }

func (w *World) noteBytes(b []byte) {
	h := mix(w.trace, uint64(len(b)))
	for ; len(b) >= 8; b = b[8:] {
		h = mix(h, binary.LittleEndian.Uint64(b))
	}
	for _, c := range b {
		h = mix(h, uint64(c))
	}
	w.trace = h
}

// mix returns a hash of both arguments. Every bit of both affects it.
func mix(h, v uint64) uint64 {
	hi, lo := bits.Mul64(h^0x9e3779b97f4a7c15, v^0xe7037ed1a0b428db)
	return hi ^ lo
}
