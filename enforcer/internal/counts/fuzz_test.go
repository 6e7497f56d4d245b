package counts

import (
	"reflect"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// FuzzDecode checks that a value with a right checksum never leads to a panic, and that what it contains is
// written again as it was.
func FuzzDecode(f *testing.F) {
	f.Add([]byte{})
	f.Add(newValue(1, 0))
	f.Add(appendCount(newValue(2, 1), limit.Key{Hi: 1, Lo: 2}, &Count{Limit: 3, Variant: 4, Algorithm: 1, Tokens: 5, At: start, Ends: start, Other: 6}))
	f.Fuzz(func(t *testing.T, value []byte) {
		if len(value) < headerSize {
			return
		}
		seal(value)
		write, counts, _ := unseal(value)
		again := newValue(write, 0)
		if decode(counts, func(k limit.Key, c Count) { again = appendCount(again, k, &c) }) != nil {
			return
		}
		if string(seal(again)) != string(value) {
			t.Errorf("%x is written as %x", value, again)
		}
	})
}

// FuzzDecodeOrigin checks that an origin is written again as it was read.
func FuzzDecodeOrigin(f *testing.F) {
	f.Add((&origin{writtenAt: start, id: 1, imported: map[uint64]limit.Instant{2: start}}).encode())
	f.Fuzz(func(t *testing.T, value []byte) {
		if len(value) < headerSize {
			return
		}
		o := decodeOrigin(seal(value))
		if again := decodeOrigin(o.encode()); !reflect.DeepEqual(again, o) {
			t.Errorf("%+v is read as %+v", o, again)
		}
	})
}
