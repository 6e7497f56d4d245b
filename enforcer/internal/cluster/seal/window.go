package seal

const (
	// windowWords is the size of a window in 64-bit words. A sender counts its datagrams to all
	// receivers together. In a pool of a thousand enforcers, the counts that one receiver gets
	// in four ticks span about 4000.
	windowWords = 64

	// windowSize is how far a count may be behind the newest one.
	windowSize = (windowWords - 1) * 64
)

// window remembers which counts were received, like RFC 6479. It is a ring of words with one
// bit for each count. The zero value has received nothing.
type window struct {
	newest uint64 // the largest count received
	words  [windowWords]uint64
}

// isNew reports whether n was not received yet. It returns false if n is too old to know.
func (w *window) isNew(n uint64) bool {
	if n > w.newest {
		return true
	}
	return w.newest-n < windowSize && w.words[n/64%windowWords]&(1<<(n%64)) == 0
}

// mark records that n was received. IsNew must be true for n.
func (w *window) mark(n uint64) {
	if n > w.newest {
		skipped := min(n/64-w.newest/64, windowWords)
		for i := range skipped {
			w.words[(n/64-i)%windowWords] = 0
		}
		w.newest = n
	}
	w.words[n/64%windowWords] |= 1 << (n % 64)
}
