package pool

import "github.com/sluice-dev/sluice/internal/sharing/ring"

// Partitions is a set of partitions of the keys. The zero value is empty.
type Partitions [ring.Partitions / 64]uint64

// Has reports whether the set contains a partition.
func (s *Partitions) Has(p uint16) bool { return s[p/64]>>(p%64)&1 != 0 }

// Add adds a partition.
func (s *Partitions) Add(p uint16) { s[p/64] |= 1 << (p % 64) }

// Remove removes a partition.
func (s *Partitions) Remove(p uint16) { s[p/64] &^= 1 << (p % 64) }
