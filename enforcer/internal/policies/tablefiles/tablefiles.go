// Package tablefiles keeps the tables of a standalone enforcer in step with their files.
package tablefiles

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/process/follow"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// lookInterval is the time between two looks at a file, and how long it must stay the same: an export may pause.
const lookInterval = 2 * time.Second

// Options configure Files. The functions must be safe for concurrent use.
type Options struct {
	Tables *table.Set // gets the rows

	// MaxBytes returns the memory for the tables of a namespace.
	MaxBytes func(namespace string) int64

	// Changing is called just before new rows replace old ones.
	Changing func(name table.Name, old, next *table.Table)

	Log *slog.Logger
}

// Files puts the rows of files in force. It is safe for concurrent use.
type Files struct {
	Options
	flags    []tablefile.File
	watchers []*follow.Watcher // by the index in flags

	mu       sync.Mutex
	versions []version                  // by the index in flags
	wanted   map[table.Name]table.Reads // by policies, also from other sources
}

// version is the last good content of a file.
type version struct {
	rows    *table.Table
	summary tablefile.Summary
	written time.Time
	sum     []byte // SHA-256
	warned  string // the warnings that were logged last

	problem string    // why a later version is not in force, or ""
	since   time.Time // of the first problem

	suspect []byte // the sum of that version, if it is valid
}

// Open reads the files. An invalid one is an error, because there are no earlier rows to keep.
func Open(ctx context.Context, flags []tablefile.File, o Options) (*Files, error) {
	f := &Files{Options: o, flags: flags, versions: make([]version, len(flags))}
	for i, file := range flags {
		look := func() string { return follow.Describe(file.Path) + follow.Describe(file.Path+forceSuffix) }
		f.watchers = append(f.watchers, follow.Watch(follow.Options{Look: look, Every: lookInterval, Settle: lookInterval}))
		if err := f.load(ctx, i); err != nil {
			return nil, fmt.Errorf("%s: %w", file.Flag(), err)
		}
	}
	return f, nil
}

// Want puts the rows of the tables that policies read in force.
func (f *Files) Want(wanted map[table.Name]table.Reads) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wanted = wanted
	for i, file := range f.flags {
		if len(f.servedLocked(i)) == 0 {
			f.Log.Warn("no policy reads this table: correct its name, or remove the flag", "flag", file.Flag())
		}
		f.serveLocked(i)
		if f.versions[i].problem != "" { // the policies may no longer read the column that it lacks
			f.watchers[i].Again()
		}
	}
}

// servedLocked returns the wanted tables that have the file with an index.
func (f *Files) servedLocked(i int) (names []table.Name) {
	for name := range f.wanted {
		if tablefile.Find(f.flags, name) == i {
			names = append(names, name)
		}
	}
	return names
}

func (f *Files) readsLocked(i int) (reads table.Reads) {
	for _, name := range f.servedLocked(i) {
		reads = reads.Union(f.wanted[name])
	}
	return reads
}

// serveLocked puts the last good version of a file in force, and logs its warnings if they are new.
func (f *Files) serveLocked(i int) {
	v := &f.versions[i]
	reads := f.readsLocked(i)
	for _, name := range f.servedLocked(i) {
		f.Tables.Of(name).Store(v.rows)
	}
	warnings := v.summary.Warnings(reads)
	if lacking := v.summary.Lacks(reads.Columns); len(lacking) > 0 {
		warnings = append(warnings, fmt.Sprintf("limits read the columns %q, which are always empty because %s has only %.40q", lacking, f.flags[i].Path, v.summary.Columns()))
	}
	text := strings.Join(warnings, "\n")
	if text != "" && text != v.warned {
		f.Log.Warn("a table may not be as intended", "flag", f.flags[i].Flag(), "warnings", text)
	}
	v.warned = text
}

// roomLocked returns the bytes that the other files leave for the next version of a file. The first version has no
// bound, because there is nothing else to use. Nor have those after one that was already too large.
func (f *Files) roomLocked(i int) int64 {
	room := int64(math.MaxInt64)
	for _, name := range f.servedLocked(i) {
		left := f.MaxBytes(name.Namespace)
		for other := range f.wanted {
			if at := tablefile.Find(f.flags, other); at >= 0 && at != i && other.Namespace == name.Namespace {
				left -= f.versions[at].rows.Bytes()
			}
		}
		room = min(room, left)
	}
	if rows := f.versions[i].rows; rows == nil || rows.Bytes() > room {
		return math.MaxInt64
	}
	return room
}

// Has reports whether a table has a file.
func (f *Files) Has(name table.Name) bool { return tablefile.Find(f.flags, name) >= 0 }

// Run reloads each file that changes, until ctx ends.
func (f *Files) Run(ctx context.Context) {
	var all sync.WaitGroup
	for i, watcher := range f.watchers {
		all.Go(panics.Func(func() {
			watcher.Run(ctx, func() {
				if err := f.load(ctx, i); err != nil && ctx.Err() == nil {
					f.reject(i, err)
				}
			})
		}))
	}
	all.Wait()
}

func (f *Files) load(ctx context.Context, i int) error {
	file := f.flags[i]
	f.mu.Lock()
	old := f.versions[i]
	served := f.servedLocked(i)
	reads := f.readsLocked(i)
	room := f.roomLocked(i)
	f.mu.Unlock()

	next, err := read(ctx, file, room)
	if errors.Is(err, tablefile.ErrTooLarge) {
		return fmt.Errorf("%w, which leaves %d bytes: export fewer columns, or raise --table-budget", err, room)
	}
	if err != nil {
		return err
	}
	if old.rows != nil {
		if err := checkReplacement(file.Path, &old, &next, reads); err != nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.versions[i].suspect = next.sum
			return err
		}
		for _, name := range served {
			f.Changing(name, old.rows, next.rows)
		}
	}
	f.Log.Info("loaded a table", "flag", file.Flag(), "rows", next.summary.Rows, "keyColumn", next.summary.Key)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.versions[i] = next
	if f.wanted != nil { // otherwise Want follows, and knows more about the columns
		f.serveLocked(i)
	}
	return nil
}

func read(ctx context.Context, file tablefile.File, maxBytes int64) (v version, err error) {
	content, err := os.Open(file.Path)
	if err != nil {
		return v, err
	}
	defer func() { _ = content.Close() }() // it was only read
	info, err := content.Stat()
	if err != nil {
		return v, err
	}
	hash := sha256.New()
	v.written = info.ModTime()
	v.rows, v.summary, err = file.Parse(ctx, io.TeeReader(content, hash), maxBytes)
	v.sum = hash.Sum(nil)
	return v, err
}

func (f *Files) reject(i int, err error) {
	f.Log.Error("the new version of a table was rejected; the last good rows stay in force", "flag", f.flags[i].Flag(), "error", err)
	f.mu.Lock()
	defer f.mu.Unlock()
	v := &f.versions[i]
	if v.problem == "" {
		v.since = time.Now()
	}
	lines := strings.SplitN(err.Error(), "\n", 3) // the log has all bad rows
	v.problem = strings.Join(lines[:min(len(lines), 2)], " ")
}

// Describe describes a table that has a file.
func (f *Files) Describe(name table.Name, now time.Time) report.Table {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := &f.versions[tablefile.Find(f.flags, name)]
	t := report.Table{Namespace: name.Namespace, Name: name.Name, Rows: v.rows.Len(), Bytes: v.rows.Bytes(), LastWrite: v.written, LastPoll: now}
	if v.problem != "" {
		t.Problem = v.problem
		t.LastPoll = v.since
	}
	return t
}

// Versions describes the files for other enforcers.
func (f *Files) Versions() (all follow.Versions) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, file := range f.flags {
		name := func(sum []byte) string { return fmt.Sprintf("the file of %s with the checksum %.8x", file.Flag(), sum) }
		v := &f.versions[i]
		all.InForce = append(all.InForce, name(v.sum))
		if v.suspect != nil {
			all.Rejected = append(all.Rejected, name(v.suspect))
		}
	}
	return all
}
