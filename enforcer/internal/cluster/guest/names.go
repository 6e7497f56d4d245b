package guest

import (
	"sync"

	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/limit"
)

// batchBytes bounds the names in one question, as in names.Table.Take. That is about 1,700 short names, or 200 kB of
// JSON. Larger: a host needs longer to answer. Smaller: more questions after a change of host.
const batchBytes = 128 << 10

// fullBatch is the least number of names that fill a batch. After so many, more may be waiting.
const fullBatch = batchBytes / names.MaxSize

// nameBatch has names of clients for the host. It is safe to repeat.
type nameBatch struct {
	Number uint64       `json:"number"` // from 1; the answer repeats it
	Names  []clientName `json:"names"`
}

// clientName is a names.Name. Its parts are bytes, because a JSON string must be valid UTF-8.
type clientName struct {
	Key   [2]uint64 `json:"key"`
	Limit uint64    `json:"limit"`
	Parts [][]byte  `json:"parts"`
}

func clientNameOf(n names.Name) clientName {
	c := clientName{Key: [2]uint64{n.Key.Hi, n.Key.Lo}, Limit: n.Limit}
	for _, p := range n.Parts {
		c.Parts = append(c.Parts, []byte(p))
	}
	return c
}

// noteIn adds the names to a table, which ignores those of limits without keyVisibility: Plain.
func (b *nameBatch) noteIn(table *names.Table) {
	var parts []string
	for _, n := range b.Names {
		parts = parts[:0]
		for _, p := range n.Parts {
			parts = append(parts, string(p))
		}
		table.Note(n.Limit, limit.Key{Hi: n.Key[0], Lo: n.Key[1]}, parts)
	}
}

// nameSender passes the names of a guest's clients to its host. It is safe for concurrent use.
type nameSender struct {
	table *names.Table // nil: the guest keeps no names

	mu        sync.Mutex
	hostTable string    // answer.NameTable of the last answer
	batch     nameBatch // has names until a host has confirmed them
}

// next returns the batch for a question, or nil. It is the previous one until a host has confirmed that. With last, it
// has new names in any case.
func (s *nameSender) next(last bool) *nameBatch {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table == nil || s.hostTable == "" {
		return nil
	}
	if len(s.batch.Names) == 0 || last {
		s.fill()
	}
	if batch := s.batch; len(batch.Names) > 0 {
		return &batch
	}
	return nil
}

// fill adds new names to the batch.
func (s *nameSender) fill() {
	s.batch.Number++
	for _, n := range s.table.Take(nil, batchBytes) {
		s.batch.Names = append(s.batch.Names, clientNameOf(n))
	}
}

// confirm handles the answer of the guest's host. It reports whether names wait that should follow at once.
func (s *nameSender) confirm(a *answer) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table == nil {
		return false
	}
	if a.NameTable != s.hostTable {
		s.hostTable = a.NameTable
		if a.NameTable != "" {
			s.table.Repeat()
		}
		return a.NameTable != ""
	}
	if a.NameBatch == 0 || a.NameBatch != s.batch.Number {
		return false
	}
	more = len(s.batch.Names) >= fullBatch
	s.batch.Names = nil
	return more
}
