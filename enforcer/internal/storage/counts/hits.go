package counts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

// A part of the hit counts is a part of the file.
var _ [partCount]struct{} = [hitcount.Parts]struct{}{}

// hitsAtOnce is how many stored hit counts the engine gets under one lock. Larger: calls wait longer while a file is read.
const hitsAtOnce = 1024

// openHits makes the Store use hitsFile. Its seed applies if the other files have none, as after damage.
func (s *Store) openHits() {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	s.hasHits = true
	s.hits.openAtStart()
	s.hits.openCopy()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seed = cmp.Or(s.seed, s.hits.seed)
	s.origin.writtenAt = max(s.origin.writtenAt, decodeOrigin(s.hits.origin).writtenAt)
}

// hitContent is the content of hitsFile. The engine has the only copy in memory.
type hitContent struct{ *Store }

// read also merges outdated entries of the log, which change nothing.
func (s hitContent) read(now limit.Instant, f file, _ *meta) (position, error) {
	return readLog(f, plainLog, func(value []byte, _ func(part int) bool) error {
		counts, err := hitcount.DecodeCounts(value)
		for some := range slices.Chunk(counts, hitsAtOnce) {
			if s.current() {
				s.engine.Tallies().WithNode(func(n *hitcount.Node) { n.Restore(now, some) })
			}
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil
	})
}

func (hitContent) hasUsage(now limit.Instant, f file) (found bool) {
	_, _ = readLog(f, plainLog, func(value []byte, _ func(int) bool) error { // the readable part decides
		counts, err := hitcount.DecodeCounts(value)
		found = found || slices.ContainsFunc(counts, func(c hitcount.Count) bool { return !c.HasEnded(now) })
		return err
	})
	return found
}

func (s hitContent) takeChanges(now limit.Instant, b *batch) (changed bool) {
	var counts []hitcount.Count
	var incomplete bool
	s.engine.Tallies().WithNode(func(n *hitcount.Node) { counts, incomplete = n.TakeChanges() })
	if incomplete {
		s.hits.missing = partCount
	}
	if len(counts) > 0 && b.number > 0 {
		b.log = seal(hitcount.AppendCounts(newValue(b.number), counts))
	}
	b.origin = (&origin{writtenAt: now}).encode()
	if s.Seed() != (gossip.Seed{}) || s.len() > 0 { // else the seed is only this node's proposal
		b.seed = s.engine.Seed()
	}
	return b.log != nil
}

func (hitContent) stored(*batch) {}

func (s hitContent) appendPart(_ limit.Instant, b []byte, part int) []byte {
	var counts []hitcount.Count
	s.engine.Tallies().WithNode(func(n *hitcount.Node) { counts = n.Part(part) })
	return hitcount.AppendCounts(b, counts)
}

// current is false from the moment when the engine clears its hit counts, see recordContent.current.
func (s hitContent) current() bool { return s.follows() }

func (hitContent) writable() bool { return true }

func (s hitContent) len() (count int) {
	s.engine.Tallies().WithNode(func(n *hitcount.Node) { count = n.Lasting() })
	return count
}
