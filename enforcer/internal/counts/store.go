package counts

import (
	"cmp"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/report"
)

const (
	// partsPerLog is how many bytes of parts a write contains for each byte of the log. Larger: more
	// is written. Smaller: the log becomes longer than the parts.
	partsPerLog = 1

	// partCost is the cost of a part beside its counts, in bytes. Larger: small tables keep a longer
	// log. Smaller: their parts are written more often.
	partCost = 64

	// allParts is a debt for which a write contains all parts.
	allParts = 1 << 40

	// retryDelay is how long a store waits after an error before it opens the disk again.
	retryDelay = 5 * limit.Second
)

// Store keeps the counts of one enforcer. An enforcer also works without its disk, so errors are logged
// and reported, not returned. It is safe for concurrent use. Create one with Open or OpenMemory.
type Store struct {
	disk disk
	log  *slog.Logger

	diskMu sync.Mutex // held while the disk is in use

	mu       sync.Mutex
	writable bool          // the disk is open
	retryAt  limit.Instant // when to open it again; 0: not scheduled yet
	table    *table
	holds    holds
	seed     gossip.Seed
	write    uint64 // number of the last write
	debt     int    // bytes of parts that are due
	next     int    // part to write next
	from     uint64 // number of the write with part 0; 0: the parts are not complete
	written  gossip.Seed
	problem  string
	fileSize int64
}

// Open reads the counts in a folder. The Store keeps at most maxCounts.
func Open(dir string, maxCounts int, log *slog.Logger) *Store {
	f := &file{dir: dir, log: log}
	f.warnOfOtherVersions()
	return newStore(f, maxCounts, log.With("storage", dir))
}

// OpenMemory is Open for a simulated volume.
func OpenMemory(d *MemoryDisk, maxCounts int, log *slog.Logger) *Store {
	return newStore(d, maxCounts, log)
}

func newStore(d disk, maxCounts int, log *slog.Logger) *Store {
	s := &Store{disk: d, log: log, table: newTable(maxCounts), holds: newHolds()}
	s.open()
	return s
}

// open opens the disk and reads it.
func (s *Store) open() {
	c, err := s.disk.open(s.table.max)
	if err != nil {
		if c != nil && s.table.len == 0 { // a read-only disk
			s.table, s.holds, s.seed = c.table, c.holds, c.seed
		}
		s.fail(err)
		return
	}
	s.merge(c)
	if c.rescued {
		s.debt = allParts
		s.holds.change(s.holds.values)
	}
}

// merge adds the content of a disk that has just been opened. Counts in memory are newer, and win.
func (s *Store) merge(c *content) {
	s.debt, s.next, s.from = 0, 0, 0
	for _, part := range s.table.parts {
		for k, count := range part {
			count.changed = false // the next write contains all parts
			c.table.set(k, count)
			s.debt = allParts
		}
	}
	if len(s.holds.values)+len(s.holds.changed) == 0 {
		s.holds = c.holds
	} else {
		s.holds.change(s.holds.values)
		s.holds.change(c.holds.values)
	}
	s.writable, s.table, s.write, s.written = true, c.table, c.write, c.seed
	if s.seed == (gossip.Seed{}) {
		s.seed = c.seed
	}
}

// reopen tries to open a disk that has failed, once every retryDelay.
func (s *Store) reopen(now limit.Instant) {
	if s.retryAt != 0 && now >= s.retryAt {
		s.open()
	}
	if s.retryAt == 0 {
		s.retryAt = now.Add(retryDelay)
	}
}

// fail records why the disk cannot be used, and logs each new reason once.
func (s *Store) fail(err error) {
	if err.Error() != s.problem {
		s.log.Warn("cannot store the counts; if all enforcers stop, clients start with full quotas", "error", err)
	}
	s.problem, s.retryAt = err.Error(), 0
}

// Seed returns the hash seed of the stored counts, or the zero one.
func (s *Store) Seed() gossip.Seed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seed
}

// SetSeed sets the hash seed. If it has other keys, the counts are no longer valid, and SetSeed removes
// them. It returns their number.
func (s *Store) SetSeed(seed gossip.Seed) (removed int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seed.Value != s.seed.Value && s.table.len > 0 {
		removed = s.table.len
		s.table = newTable(s.table.max)
		s.debt = allParts
		s.holds.change(s.holds.values)
		clear(s.holds.values)
	}
	s.seed = seed
	return removed
}

// Latest returns the time of the last change.
func (s *Store) Latest() limit.Instant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.latest
}

// keyedCount is a count and the key of its counter.
type keyedCount struct {
	key limit.Key
	Count
}

// All returns all counts in the order of their keys. It copies one part at a time, so the store stays usable
// however long the caller takes. Changes in the meantime may be missing.
func (s *Store) All() iter.Seq2[limit.Key, Count] {
	return func(yield func(limit.Key, Count) bool) {
		for part := range partCount {
			counts := s.copyPart(part)
			for _, k := range slices.SortedFunc(maps.Keys(counts), compareKeys) {
				if !yield(k, counts[k]) {
					return
				}
			}
		}
	}
}

func compareKeys(a, b limit.Key) int { return cmp.Or(cmp.Compare(a.Hi, b.Hi), cmp.Compare(a.Lo, b.Lo)) }

func (s *Store) copyPart(part int) map[limit.Key]Count {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.table.parts[part])
}

// Consume implements usage.Consumer.
func (s *Store) Consume(now limit.Instant, changes []usage.Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range changes {
		s.table.add(now, &changes[i])
	}
}

// Write writes all changes to the file. It waits for the disk, so the caller must not hold up decisions.
func (s *Store) Write(now limit.Instant) {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	s.mu.Lock()
	if !s.writable {
		s.reopen(now)
	}
	if !s.writable || len(s.table.changed)+len(s.holds.changed) == 0 && s.debt <= 0 && s.seed == s.written && s.problem == "" {
		s.mu.Unlock()
		return
	}
	b, changed := s.newBatch(now)
	s.mu.Unlock()

	err := s.disk.write(b)
	size := s.disk.size()

	s.mu.Lock()
	defer s.mu.Unlock()
	s.fileSize = size
	if err != nil {
		for _, k := range changed {
			if c, ok := s.table.parts[partOf(k)][k]; ok {
				s.table.setChanged(k, c)
			}
		}
		s.debt = allParts // the file lacks the parts of this batch too
		s.holds.change(b.holds)
		if isDamage(err) {
			s.writable = false // open begins a new file
		}
		s.fail(err)
		return
	}
	if s.problem != "" {
		s.log.Info("the counts are stored again")
	}
	s.problem, s.written = "", b.seed
}

// newBatch returns what to write, and which counts have changed.
func (s *Store) newBatch(now limit.Instant) (b *batch, changed []limit.Key) {
	s.write++
	b = &batch{number: s.write, seed: s.seed, parts: map[int][]byte{}, holds: s.holds.takeChanged()}
	changed, b.log = s.table.takeChanged(s.write)
	s.debt += partsPerLog * len(b.log)
	for written := 0; s.debt > 0 && written < partCount; written++ {
		if s.next == 0 {
			b.deleteLog, s.from = s.from, s.write
		}
		value := s.part(s.next, now)
		b.parts[s.next] = value
		s.debt -= len(value) + partCost
		s.next = (s.next + 1) % partCount
	}
	s.debt = min(s.debt, 0)
	return b, changed
}

// part returns the value of a part.
func (s *Store) part(part int, now limit.Instant) []byte {
	s.table.removeEnded(part, now)
	value := newValue(s.write, len(s.table.parts[part]))
	for k, c := range s.table.parts[part] {
		value = appendCount(value, k, &c)
	}
	return seal(value)
}

// Report describes the stored counts.
func (s *Store) Report() *report.Storage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &report.Storage{Counters: s.table.len, Bytes: s.fileSize, Problem: s.problem}
}

// Close closes the file. Write the last changes first.
func (s *Store) Close() error {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.writable {
		return nil
	}
	s.writable = false
	return s.disk.close()
}
