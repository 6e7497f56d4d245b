package table

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// Name identifies a table. A policy reads only the tables of its own namespace.
type Name struct{ Namespace, Name string }

// String returns namespace/name.
func (n Name) String() string { return n.Namespace + "/" + n.Name }

// Compare orders names by namespace and name.
func (n Name) Compare(o Name) int {
	return cmp.Or(cmp.Compare(n.Namespace, o.Namespace), cmp.Compare(n.Name, o.Name))
}

// Current has the version of a table that requests read. It holds nil while the table is missing, which is not the same as
// a table without rows.
type Current = atomic.Pointer[Table]

// Set connects the policies that read tables with the code that loads them. The zero value is ready. It is safe for concurrent use.
type Set struct {
	mu  sync.Mutex
	all map[Name]*Current
}

// Of returns the same Current for each call with a name.
func (s *Set) Of(name Name) *Current {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil {
		s.all = map[Name]*Current{}
	}
	if s.all[name] == nil {
		s.all[name] = new(Current)
	}
	return s.all[name]
}
