package engine

import (
	"encoding/binary"

	"github.com/dchest/siphash"
)

// Tag returns a keyed hash of some bytes. All enforcers of a pool compute the same one, and callers cannot.
// It is cheaper than Sign, whose format earlier releases depend on.
func (e *Engine) Tag(b []byte) (tag [16]byte) {
	// Tags have their own key. The text of a counter's key is longer than this label, so none reveals it.
	seed := e.meters.Rules().Seed
	k0, k1 := siphash.Hash128(binary.LittleEndian.Uint64(seed[:8]), binary.LittleEndian.Uint64(seed[8:]), []byte("tag"))
	hi, lo := siphash.Hash128(k0, k1, b)
	binary.BigEndian.PutUint64(tag[:8], hi)
	binary.BigEndian.PutUint64(tag[8:], lo)
	return tag
}
