package counts

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// Choice says which counts apply if an established pool finds those of an earlier pool. It is empty until the user has chosen.
type Choice string

// The choices.
const (
	KeepCurrent Choice = "Current"
	KeepEarlier Choice = "Earlier"
)

// ChoiceIsDue asks operators for a Choice.
const ChoiceIsDue = "the storage has counts of an earlier pool, with another hash seed: set spec.storage.keepCounts or --keep-counts to Current or Earlier"

// earlierCounts is what a Store knows about the files of an earlier pool on its volume.
type earlierCounts struct {
	choice       Choice
	broughtUsage bool // the files are still those of the start, and had usage then
	undecided    bool // they were set aside for a younger seed, without a choice
}

// Choose sets the Choice for a volume. Call it before Attach.
func (s *Store) Choose(c Choice) { s.earlier.choice = c }

// noteNewSeed asks for a choice if the pool leaves the usage on this volume behind.
func (s *Store) noteNewSeed(seed gossip.Seed) {
	e := &s.earlier
	e.undecided = e.broughtUsage && e.choice == "" && s.followed.Born < seed.Born
	e.broughtUsage = false
	if e.undecided {
		s.log.Warn(ChoiceIsDue)
	}
}

// meetLateFiles applies the rules of the start to a file with other keys that has become readable later, or has been replaced.
// The pool returns to those counts unless it protects its own. A file that takes the place of the pool's is not left over from
// an older pool, so only a pool of some age protects its counts from that. The caller holds diskMu.
func (s *Store) meetLateFiles(now limit.Instant) {
	i := slices.IndexFunc(s.counts.all, func(f *logFile) bool { return f.foreign != gossip.Seed{} })
	if i < 0 || !s.hasStarted.Load() { // before that, a running pool may still replace the engine's seed
		return
	}
	stored := s.counts.all[i].foreign
	isOlder := stored.Born < s.engine.Seed().Born
	replacesYoungPool := s.counts.all[i].replacement != nil && now.Sub(s.engine.Seed().Born) < engine.EstablishTime
	isProtected := s.engine.ProtectsSeed() && !replacesYoungPool || s.proposal != gossip.Seed{} // a database has the pool's counts
	if isOlder && s.earlier.choice == KeepEarlier || !isProtected && (isOlder || !s.hasUsage(now)) {
		s.log.Warn("the pool has run without its stored counts, and returns to them; the usage in between no longer counts")
		s.engine.AdoptSeed(now, stored.Value)
		s.follow(now)
		return
	}
	for _, f := range s.counts.all {
		f.judged = stored.Value
		f.foreign = gossip.Seed{}
	}
	s.earlier.undecided = isOlder && s.earlier.choice == ""
	if s.earlier.undecided {
		s.log.Warn(ChoiceIsDue)
	}
}

// returnIfChosen gives the pool the seed of the file that was set aside last, if that is older. Afterwards the last such file has a
// younger seed, so this happens only once.
func (s *Store) returnIfChosen(now limit.Instant) {
	if s.earlier.choice != KeepEarlier {
		return
	}
	last := s.lastSetAside()
	if last == (gossip.Seed{}) || last.Born >= s.engine.Seed().Born {
		return
	}
	s.engine.AdoptSeed(now, last.Value)
}

// lastSetAside returns the seed of the latest written file among those that are set aside for their seed, or the zero one.
func (s *Store) lastSetAside() (seed gossip.Seed) {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	d := s.counts.disk
	latest := limit.Instant(0)
	for _, place := range slices.Concat(d.placesWith(recordsFile+seedInfix), d.placesWith(countsFile+seedInfix), d.placesWith(hitsFile+seedInfix)) {
		f := logFile{disk: d, name: place}
		err := f.openOnce()
		_ = f.close() // it was only read
		if err != nil {
			s.log.Warn("cannot read a file with earlier counts", "file", place, "error", err)
		} else if at := max(f.seed.Born, decodeOrigin(f.origin).writtenAt); at > latest {
			latest = at
			seed = f.seed
		}
	}
	return seed
}
