package gossip

import "math/bits"

// numbers is a set of peers, by number. In a pool of a thousand nodes, only few peers need work
// at a time. The zero value is empty.
type numbers []uint64

// add adds a number, at least 1.
func (s *numbers) add(number int32) {
	word := int(number) / 64
	for len(*s) <= word {
		*s = append(*s, 0)
	}
	(*s)[word] |= 1 << (number % 64)
}

// each calls f for every number in ascending order, and removes those for which f returns false. F
// may add numbers that it has already received.
func (s numbers) each(f func(number int32) (stays bool)) {
	for i := range s {
		for rest := s[i]; rest != 0; rest &= rest - 1 {
			bit := bits.TrailingZeros64(rest)
			if !f(int32(64*i + bit)) {
				s[i] &^= 1 << bit
			}
		}
	}
}
