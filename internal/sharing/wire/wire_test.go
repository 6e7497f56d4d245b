package wire_test

import (
	"encoding/binary"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

func TestReaderReturnsWhatWasWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := limit.Key{Hi: rapid.Uint64Min(1).Draw(t, "hi"), Lo: rapid.Uint64().Draw(t, "lo")}
		signed, unsigned := rapid.Int64().Draw(t, "signed"), rapid.Uint64().Draw(t, "unsigned")
		b := wire.AppendKey([]byte{7}, key)
		b = binary.AppendVarint(b, signed)
		b = binary.AppendUvarint(b, unsigned)

		r := wire.NewReader(b)
		if got := r.Byte(); got != 7 {
			t.Errorf("byte %d, want 7", got)
		}
		if got := r.Key(); got != key {
			t.Errorf("key %v, want %v", got, key)
		}
		if got := r.Varint(math.MaxInt64); got != signed && signed != math.MinInt64 {
			t.Errorf("varint %d, want %d", got, signed)
		}
		if signed != math.MinInt64 && (r.Uvarint(math.MaxUint64) != unsigned || r.Failed() || r.Len() != 0) {
			t.Errorf("uvarint is not %d, or %d bytes are left, or the reader failed: %v", unsigned, r.Len(), r.Failed())
		}
	})
}

func TestReaderFails(t *testing.T) {
	for _, c := range []struct {
		name string
		b    []byte
		read func(*wire.Reader)
	}{
		{"no byte", nil, func(r *wire.Reader) { r.Byte() }},
		{"three bytes of four", []byte{1, 2, 3}, func(r *wire.Reader) { r.Uint32() }},
		{"a varint without end", []byte{0x80, 0x80}, func(r *wire.Reader) { r.Uvarint(math.MaxUint64) }},
		{"a number above the maximum", []byte{11, 1}, func(r *wire.Reader) { r.Uvarint(10) }},
		{"a number below the minimum", []byte{21, 1}, func(r *wire.Reader) { r.Varint(10) }}, // -11 in zigzag
		{"a zero key", make([]byte, 20), func(r *wire.Reader) { r.Key() }},
		{"a broken rule", []byte{1}, func(r *wire.Reader) { r.Require(false) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := wire.NewReader(c.b)
			c.read(&r)
			if !r.Failed() || r.Len() != 0 {
				t.Errorf("failed is %v with %d bytes left, want true and 0", r.Failed(), r.Len())
			}
			if got := r.Uint64(); got != 0 || !r.Failed() {
				t.Errorf("a failed reader returned %d", got)
			}
		})
	}
}
