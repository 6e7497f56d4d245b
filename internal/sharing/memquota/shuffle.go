package memquota

import (
	"iter"
	"math/bits"

	"github.com/sluice-dev/sluice/internal/limit"
)

// shuffled returns each slot below n once, in a random order that a key selects. Neighbouring slots often hold clients that
// arrived together, so a scan, or any fixed stride, would make a poor sample.
//
// It permutes the numbers up to the next power of two, and skips those that are too large. So it needs no memory.
func shuffled(n int, key limit.Key) iter.Seq[int] {
	return func(yield func(int) bool) {
		const odd = 0x9e3779b97f4a7c15 // a product with an odd number loses no bits
		width := bits.Len(uint(max(n-1, 0)))
		mask := uint64(1)<<width - 1
		var rounds [3]uint64
		random := key.Hi ^ key.Lo
		for i := range rounds {
			random = random*6364136223846793005 + 1442695040888963407 // Knuth's generator
			rounds[i] = random >> 32
		}
		for slot := range mask + 1 {
			for _, offset := range rounds {
				slot = (slot + offset) * odd & mask
				slot ^= slot >> ((width + 1) / 2)
			}
			if slot < uint64(n) && !yield(int(slot)) {
				return
			}
		}
	}
}
