package counts

import (
	"reflect"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// FuzzDecodeCounts checks that no count of an earlier release leads to a panic.
func FuzzDecodeCounts(f *testing.F) {
	f.Add(make([]byte, countSize))
	f.Fuzz(func(t *testing.T, value []byte) {
		n := 0
		err := decodeCounts(value, func(_ limit.Key, c count) {
			n++
			c.left(must(decide.SlidingWindow(10, limit.Minute)), start)
			c.left(must(decide.TokenBucket(10, limit.Minute, 10)), start)
		})
		if (err == nil) != (n*countSize == len(value)) {
			t.Errorf("%d counts in %d bytes: %v", n, len(value), err)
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
