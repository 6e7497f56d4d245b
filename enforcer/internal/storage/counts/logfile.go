package counts

import (
	"errors"
	"log/slog"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

const (
	// partCount is the number of parts of a file. Larger: small tables are written in more pieces. Smaller:
	// a write takes longer.
	partCount = 256

	// partsPerLog is how many bytes of parts a write contains for each byte of the log. Larger: more
	// is written. Smaller: the log becomes longer than the parts.
	partsPerLog = 1

	// partCost is the cost of a part beside its counts, in bytes. Larger: small tables keep a longer
	// log. Smaller: their parts are written more often.
	partCost = 64

	// maxBatch is the size in bytes above which a write gets no further part. Larger: writing all parts needs
	// more memory, and more free space on the disk.
	maxBatch = 4 << 20

	// tidyInterval is the time between two parts that are written only to remove deleted counts. All parts
	// then take about 9 minutes.
	tidyInterval = 2 * limit.Second

	// retryDelay is how long after an error a file is tried again.
	retryDelay = 5 * limit.Second
)

// content is the data of a logFile in memory: the levels, the records, or the hit counts.
type content interface {
	// read merges a file. After errDamaged, it has all that was readable.
	read(now limit.Instant, f file, m *meta) (position, error)

	// hasUsage reports whether a file has counts that have not ended. It does not merge them.
	hasUsage(now limit.Instant, f file) bool

	// takeChanges fills in a batch, apart from the parts. It reports whether anything has changed.
	// A batch with the number 0 is not written.
	takeChanges(now limit.Instant, b *batch) (changed bool)

	// stored is called when the file has a batch.
	stored(*batch)

	appendPart(now limit.Instant, b []byte, part int) []byte

	// current reports whether all that it has returned belongs to the file's hash seed.
	current() bool

	// writable reports whether the file may be written.
	writable() bool

	len() int
}

// logFile keeps some content in a file, as a log of changes and as parts. An enforcer also works without its
// disk, so errors end up in problem. It is not safe for concurrent use.
type logFile struct {
	disk    disk
	name    string
	in      logBuckets
	log     *slog.Logger
	content content
	all     []*logFile // of its Store

	retryDelay limit.Span

	file     file  // nil: not open
	readOnly error // why the open file cannot be written
	loaded   bool  // content has what the file had

	judged  [16]byte    // the hash seed for which the file may be set aside without another decision
	foreign gossip.Seed // of a file that waits for Store.meetLateFiles; otherwise zero
	copied  *logFile    // see openCopy; nil after the start

	replacement *replacement // nil unless someone has replaced the file since the start

	hasSubstitutes bool     // see left.go
	substitute     *logFile // nil unless another process has the file

	// The state of the file.
	meta
	position
	counters int // as of the last write

	next    int // part to write next
	debt    int // bytes of parts that are due
	missing int // parts to write at once, because the file may lack changes
	untidy  int // parts to write at leisure, because the file may have deleted counts
	tidyAt  limit.Instant

	problem string        // why the newest changes are not stored
	retryAt limit.Instant // 0: not scheduled yet
	losses  []loss
}

// write stores the changes of the content. Keys is the value of their hash seed.
func (f *logFile) write(now limit.Instant, keys [16]byte) {
	f.expireLosses(now)
	f.closeIfChanged(now)
	if f.problem != "" && f.retryAt == 0 {
		f.retryAt = now.Add(f.retryDelay)
	}
	if now >= f.retryAt && f.file == nil {
		f.attach(now, keys)
	}
	if now < f.retryAt || f.file == nil {
		f.writeSubstitute(now, keys)
		f.missing = partCount
		return
	}
	if !f.content.writable() {
		return
	}
	f.closeSubstitute()
	left := f.readLeft(now, keys)
	if len(left) > 0 {
		f.missing = partCount
	}
	err := f.writeBatch(now)
	for err == nil && f.missing > 0 && f.content.current() {
		err = f.writeBatch(now)
	}
	if err != nil {
		f.failWrite(now, err)
		return
	}
	if f.missing == 0 {
		f.deleteLeft(left)
	}
	if f.problem != "" {
		f.log.Info("the counts are stored again", "file", f.name)
	}
	f.problem = ""
	f.retryAt = 0
}

func (f *logFile) failWrite(now limit.Instant, err error) {
	f.missing = partCount
	f.fail(err)
	if errors.Is(err, errDamaged) { // nothing is lost, because the content is in memory
		if name, ok := f.setAside(damagedSuffix); ok {
			f.log.Warn("a file with counts is damaged; the enforcer writes a new one", "file", f.name, "moved_to", name)
			f.retryAt = now
		}
	}
}

// CannotStore is the warning of an enforcer whose counts are only in memory, although they should be stored.
const CannotStore = "cannot store the counts; if all enforcers stop, clients start with full quotas"

// fail records why the file cannot be used, and logs each new reason once. The files of a folder usually fail together, so
// only the first one warns.
func (f *logFile) fail(err error) {
	warned := f.problem == "" && slices.ContainsFunc(f.all, func(other *logFile) bool { return other.problem != "" })
	if err.Error() != f.problem && !warned {
		f.log.Warn(CannotStore, "file", f.name, "error", err)
	}
	f.problem = err.Error()
	f.retryAt = 0
}

// writeBatch writes the changes, and the parts that are due. It writes nothing if there are neither.
func (f *logFile) writeBatch(now limit.Instant) error {
	b := &batch{meta: meta{seed: f.seed}, in: f.in, number: f.last + 1, all: f.missing == partCount, parts: map[int][]byte{}}
	changed := f.content.takeChanges(now, b)
	counters := f.content.len()
	if b.log != nil || counters != f.counters {
		f.untidy = partCount
	}
	tidies := f.untidy > 0 && now >= f.tidyAt
	if !changed && !tidies && f.missing == 0 && b.seed == f.seed && b.enforcers == f.enforcers && b.outlived == f.outlived {
		return nil
	}
	writes := f.addParts(now, b, tidies)
	b.deleteLog = slices.Min(writes[:]) + 1
	if !f.content.current() {
		return nil
	}
	if err := f.file.write(b); err != nil {
		return err
	}
	f.content.stored(b)
	f.seed = b.seed
	f.enforcers = b.enforcers
	f.outlived = b.outlived
	f.counters = counters
	f.last = b.number
	f.parts = writes
	f.used = f.used || counters > 0 || b.log != nil
	return nil
}

// addParts adds the parts that are due to a batch. It returns position.parts as of that batch.
func (f *logFile) addParts(now limit.Instant, b *batch, atLeastOne bool) (writes [partCount]uint64) {
	writes = f.parts
	f.debt += partsPerLog * len(b.log)
	for size := 0; (f.debt > 0 || f.missing > 0 || atLeastOne) && len(b.parts) < partCount && size < maxBatch; atLeastOne = false {
		value := seal(f.content.appendPart(now, newValue(b.number), f.next))
		b.parts[f.next] = value
		writes[f.next] = b.number
		size += len(value)
		f.debt = max(f.debt-len(value)-partCost, -len(value)-partCost)
		f.next = (f.next + 1) % partCount
		f.missing = max(0, f.missing-1)
		f.untidy = max(0, f.untidy-1)
		f.tidyAt = now.Add(tidyInterval)
	}
	if len(b.parts) == partCount {
		f.debt = min(f.debt, 0)
	}
	return writes
}

func (f *logFile) size() int64 {
	if f.file == nil {
		return 0
	}
	return f.file.size()
}

func (f *logFile) close() error {
	open := f.file
	f.file = nil
	if open == nil {
		return nil
	}
	return open.close()
}
