package counts

import (
	"cmp"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Store keeps the counts and the records of one enforcer. An enforcer also works without its disk, so errors
// are logged and reported, not returned. It is safe for concurrent use. Create one with Open, OpenDatabase or
// OpenMemory, and then call Configure and Attach.
type Store struct {
	log    *slog.Logger
	engine engine.Storage // zero before Attach

	// database is the disk, or nil for other disks. With it, records is never open.
	database *database

	// hasHits means that the engine has hit counts. Otherwise hits is never open.
	hasHits bool

	// overflowed means that the engine had no room for all of recordsFile, see rereadRecords.
	overflowed atomic.Bool

	hasStarted atomic.Bool // progress.started, for the writer

	stepMu   sync.Mutex // guards the next fields; taken before the other locks
	progress progress
	hasPeers bool

	diskMu                sync.Mutex // held while the disk is in use, and guards the next fields
	counts, records, hits logFile
	keys                  [16]byte    // value of the hash seed that all files are for
	followed              gossip.Seed // the engine's seed when keys was set
	running, closed       bool        // after Attach, and after Close
	earlier               earlierCounts

	mu            sync.Mutex
	table         *table
	holds         holds
	old           []oldCounts
	seed          gossip.Seed // of the pool that has the levels and holds; zero before the first time
	enforcers     int         // in that pool, see countEnforcers
	outlived      bool        // that pool goes on without this enforcer
	charged       gossip.Seed // of the last pool that had lost its counts, and got them from this Store
	loads, merged uint64      // files that were read, and those of them that the engine has
	proposal      gossip.Seed // see ProposeSeed
	clears        uint64      // of the engine's records, when the files last followed its seed
	origin        origin
	originChanged bool
	report        report.Storage // without Counters
}

// Open reads the counts in a folder. The Store keeps at most maxCounts, apart from the records.
func Open(dir string, maxCounts int, log *slog.Logger) *Store {
	for _, path := range folder(dir).otherVersions() {
		log.Warn("the folder has the counts of another release, which this one does not read", "file", path)
	}
	emptied := folder(dir).emptyFiles()
	s := newStore(folder(dir), maxCounts, log.With("storage", dir))
	for _, f := range s.counts.all {
		if slices.Contains(emptied, f.name) {
			f.noteEmptied()
		}
	}
	s.updateReport()
	return s
}

// OpenMemory is Open for a simulated volume.
func OpenMemory(d *MemoryDisk, maxCounts int, log *slog.Logger) *Store {
	return newStore(d, maxCounts, log)
}

func newStore(d disk, maxCounts int, log *slog.Logger) *Store {
	s := emptyStore(d, maxCounts, log)
	s.records.openAtStart()
	s.records.openCopy()
	s.load()
	return s
}

func emptyStore(d disk, maxCounts int, log *slog.Logger) *Store {
	s := &Store{log: log, table: newTable(maxCounts), holds: newHolds()}
	s.counts = logFile{disk: d, name: countsFile, in: levelLog, log: log, content: levelContent{s}, retryDelay: retryDelay}
	s.records = logFile{disk: d, name: recordsFile, in: plainLog, log: log, content: recordContent{s}, retryDelay: retryDelay}
	s.hits = logFile{disk: d, name: hitsFile, in: plainLog, log: log, content: hitContent{s}, retryDelay: retryDelay}
	_, isFolder := d.(folder)
	s.records.hasSubstitutes = isFolder
	s.hits.hasSubstitutes = isFolder
	all := []*logFile{&s.counts, &s.records, &s.hits}
	for _, f := range all {
		f.all = all
	}
	return s
}

// load reads countsFile.
func (s *Store) load() {
	s.counts.openAtStart()
	s.seed = cmp.Or(s.seed, s.counts.seed, s.records.seed) // an earlier release changes only countsFile
	s.keys = s.seed.Value
	s.origin = decodeOrigin(s.records.origin)
	s.enforcers = s.counts.enforcers
	s.outlived = s.counts.outlived
	if s.counts.problem != "" {
		_ = s.counts.close() // it is tried again
	}
	if s.counts.file != nil {
		s.counts.attach(0, s.keys)
	}
	s.updateReport()
}

// ProposeSeed sets the hash seed that Configure proposes if the Store has none. Call it first.
func (s *Store) ProposeSeed(seed gossip.Seed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.proposal = seed
}

// Configure makes an engine list its usage, and propose the stored hash seed, so that the stored counts
// keep their keys. Random must differ for each start.
func (s *Store) Configure(o *engine.Options, random uint64) {
	o.KeepOwn = true
	o.KeepLevels = true
	o.KeepRecords = true
	o.Incarnation = random
	o.NoRecordFile = s.database != nil
	if o.NoRecordFile {
		s.database.node = string(o.Node)
	} else if o.Tallies {
		s.openHits()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origin.id = cmp.Or(s.origin.id, ring.Hash(o.Node))
	if seed := cmp.Or(s.seed, s.proposal); seed != (gossip.Seed{}) {
		next := seed.AfterRestart(uint16(random >> 48))
		o.Seed = next.Value
		o.Born = next.Born
	}
}

// Attach loads the records and hit counts into an engine that has the options of Configure, and neither policies nor a view yet.
func (s *Store) Attach(now limit.Instant, e engine.Storage) {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	s.engine = e
	s.followed = e.Seed()
	s.keys = s.followed.Value
	s.mu.Lock()
	s.table.useRoom(e.Room().NewTieredTable())
	s.mu.Unlock()
	e.Records().NoteGap(decodeOrigin(s.records.origin).writtenAt, now)
	if s.records.file != nil {
		s.attachRecords(now)
		s.overflowed.Store(e.Records().Stats().Evicted > 0)
	}
	if s.hasHits {
		e.Tallies().WithNode((*hitcount.Node).KeepChanges)
	}
	if s.hits.file != nil {
		s.hits.attach(now, s.keys)
	}
	s.records.readCopy(now, s.keys)
	s.hits.readCopy(now, s.keys)
	s.records.readLeft(now, s.keys)
	if s.hasHits {
		s.hits.readLeft(now, s.keys)
	}
	s.running = true
	// A volume in a database may be left over from an older pool, and its counts are not worth a reset of this one.
	if s.database == nil && s.Seed() != (gossip.Seed{}) && s.hasUsage(now) {
		s.protectSeed(now)
	}
	s.updateReport()
}

// ExpectPeers says that the enforcer is not the whole pool. Call it after Attach, and before the engine has a view.
func (s *Store) ExpectPeers() {
	s.hasPeers = true
	s.engine.AwaitVolumes(s.enforcers, s.outlived)
}

// attachRecords loads the file of the records, and takes over which counts it has imported.
func (s *Store) attachRecords(now limit.Instant) {
	s.records.attach(now, s.keys)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origin.imported = decodeOrigin(s.records.origin).imported
}

// hasUsage reports whether any count, hit count or record has not ended.
func (s *Store) hasUsage(now limit.Instant) bool {
	for range s.engine.Records().All(now) {
		return true
	}
	if s.hits.content.len() > 0 {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.ends > now || slices.ContainsFunc(s.old, func(old oldCounts) bool { return old.hasUsage(now) })
}

// follows reports whether the files are those for the engine's keys. Otherwise the next Write changes them.
func (s *Store) follows() bool {
	_, clears := s.engine.Keys()
	s.mu.Lock()
	defer s.mu.Unlock()
	return clears == s.clears
}

// follow changes to the files for the engine's keys.
func (s *Store) follow(now limit.Instant) {
	for !s.follows() {
		seed, clears := s.engine.Keys()
		requested := seed.AdoptedAfter(s.followed)
		s.noteNewSeed(seed)
		s.counts.leave(now, s.keys, requested)
		s.records.leave(now, s.keys, requested)
		s.hits.leave(now, s.keys, requested)
		s.keys = seed.Value
		s.followed = seed
		s.counts.loaded = false
		s.records.loaded = false
		s.hits.loaded = false
		s.mu.Lock()
		parts := s.table.memory
		s.table = newTable(s.table.max)
		s.holds = newHolds()
		s.old = nil
		s.seed = gossip.Seed{}
		s.loads++
		s.table.useRoom(parts)
		s.mu.Unlock()
		s.counts.attach(now, s.keys)
		s.mu.Lock()
		s.clears = clears
		s.mu.Unlock()
		if s.database == nil {
			s.attachRecords(now)
		}
		if s.hasHits {
			s.hits.attach(now, s.keys)
		}
	}
}

// Seed returns the hash seed of the stored counts, or the zero one.
func (s *Store) Seed() gossip.Seed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seed
}

// setSeed notes that the pool has the counts under a seed. It returns false if the Store has read other files by now.
func (s *Store) setSeed(seed gossip.Seed, clears, loads uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	current := clears == s.clears && loads == s.loads
	if current {
		if seed != s.seed {
			s.charged = seed
		}
		s.seed = seed
		s.merged = loads
	}
	return current
}

// Latest returns the time of the last change.
func (s *Store) Latest() limit.Instant {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.table.latest, s.origin.writtenAt)
}

// All returns all levels in the order of their keys. It copies one part at a time, so the
// store stays usable however long the caller takes. Changes in the meantime may be missing.
func (s *Store) All() iter.Seq2[limit.Key, record.Level] {
	return func(yield func(limit.Key, record.Level) bool) {
		for part := range partCount {
			counts := s.copyPart(part)
			for _, k := range slices.SortedFunc(maps.Keys(counts), record.CompareKeys) {
				if !yield(k, counts[k]) {
					return
				}
			}
		}
	}
}

func (s *Store) copyPart(part int) map[limit.Key]record.Level {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.table.parts[part])
}

// Write writes all changes to the files. It waits for the disk, so the caller must not hold up decisions.
func (s *Store) Write(now limit.Instant) {
	s.write(now)
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	if d := s.database; d != nil && !s.closed && s.counts.file != nil && s.counts.problem == "" && s.counts.missing == 0 {
		if err := d.visit(now); err != nil {
			s.counts.failWrite(now, err)
		}
		s.updateReport()
	}
}

// write is Write without a visit. It returns the seed that countsFile has afterwards.
func (s *Store) write(now limit.Instant) (written gossip.Seed) {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	if s.closed {
		return s.counts.seed
	}
	if s.running {
		s.follow(now)
		if s.database == nil {
			s.records.write(now, s.keys)
		}
		if s.hasHits {
			s.hits.write(now, s.keys)
		}
	}
	s.counts.write(now, s.keys)
	s.meetLateFiles(now)
	s.updateReport()
	return s.counts.seed
}

func (s *Store) updateReport() {
	r := report.Storage{
		Bytes:   s.counts.size() + s.records.size() + s.hits.size(),
		Problem: cmp.Or(s.hits.problem, s.records.problem, s.counts.problem),
	}
	if losses := slices.Concat(s.hits.losses, s.records.losses, s.counts.losses); r.Problem == "" && len(losses) > 0 {
		r.Problem = losses[0].text
		r.Lost = true
	}
	if s.earlier.undecided {
		r.EarlierCounts = report.Undecided
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report = r
}

// Report describes the stored counts and records.
func (s *Store) Report() *report.Storage {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.report
	isAttached := s.engine != engine.Storage{}
	for id, counts := range s.table.perLimit {
		if !isAttached || s.engine.RecordRule(id, 0) == nil { // else the records have them
			r.Counters += counts
		}
	}
	if isAttached {
		r.Counters += s.engine.Records().Len() + s.hits.content.len()
	}
	return &r
}

// LongCounts returns the number of counts without records whose limits take more than a minute to refill.
func (s *Store) LongCounts() (n int) {
	meters := s.engine.Snapshot().Meters
	s.mu.Lock()
	defer s.mu.Unlock()
	counted := map[uint64]bool{} // a limit has a meter for each override
	for i := range meters {
		if m := &meters[i]; m.Params.Period() > limit.Minute && !counted[m.Limit] && s.engine.RecordRule(m.Limit, 0) == nil {
			counted[m.Limit] = true
			n += s.table.perLimit[m.Limit]
		}
	}
	return n
}

// Close closes the files. Write the last changes first.
func (s *Store) Close() error {
	s.diskMu.Lock()
	defer s.diskMu.Unlock()
	s.closed = true
	s.records.closeCopy()
	s.hits.closeCopy()
	s.records.closeSubstitute()
	s.hits.closeSubstitute()
	if s.database != nil {
		defer s.database.disconnect()
	}
	return errors.Join(s.counts.close(), s.records.close(), s.hits.close())
}
