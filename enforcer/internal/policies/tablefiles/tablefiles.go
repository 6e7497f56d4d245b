// Package tablefiles keeps the tables of a standalone enforcer in step with their files.
package tablefiles

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/process/follow"
	"github.com/sluice-dev/sluice/enforcer/internal/process/guard"
	"github.com/sluice-dev/sluice/enforcer/report"
	"github.com/sluice-dev/sluice/internal/table"
	"github.com/sluice-dev/sluice/internal/table/tablefile"
)

// Files puts the rows of files in force. It is safe for concurrent use.
type Files struct {
	files    []tablefile.File
	followed []*follow.Files // by the index in files
	set      *table.Set
	log      *slog.Logger

	mu       sync.Mutex
	versions []version          // by the index in files
	served   map[table.Name]int // the index of the file of each table that policies read
}

// version is the last good content of a file.
type version struct {
	rows    *table.Table
	written time.Time

	problem string    // why a later version is not in force, or ""
	since   time.Time // of the first problem
}

// Open reads the files. An invalid one is an error, because there are no earlier rows to keep.
func Open(ctx context.Context, files []tablefile.File, set *table.Set, log *slog.Logger) (*Files, error) {
	f := &Files{files: files, set: set, log: log, versions: make([]version, len(files))}
	for i, file := range files {
		followed, err := follow.OpenLarge(file.Path)
		if err == nil {
			err = f.load(ctx, i)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file.Flag(), err)
		}
		f.followed = append(f.followed, followed)
	}
	return f, nil
}

// Want puts the rows of the tables that policies read in force.
func (f *Files) Want(names []table.Name) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.served = map[table.Name]int{}
	for _, name := range names {
		if i := tablefile.Find(f.files, name); i >= 0 {
			f.served[name] = i
			f.set.Of(name).Store(f.versions[i].rows)
		}
	}
	for i, file := range f.files {
		if !slices.ContainsFunc(names, func(name table.Name) bool { return tablefile.Find(f.files, name) == i }) {
			f.log.Warn("no policy reads this table: correct its name, or remove the flag", "flag", file.Flag())
		}
	}
}

// Has reports whether a table has a file.
func (f *Files) Has(name table.Name) bool { return tablefile.Find(f.files, name) >= 0 }

// Run reloads each file that changes, until ctx ends.
func (f *Files) Run(ctx context.Context) {
	var all sync.WaitGroup
	for i, followed := range f.followed {
		all.Go(guard.Func(func() {
			followed.Run(ctx, func([][]byte, error) { // load finds any error again
				if err := f.load(ctx, i); err != nil && ctx.Err() == nil {
					f.reject(i, err)
				}
			})
		}))
	}
	all.Wait()
}

func (f *Files) load(ctx context.Context, i int) error {
	file := f.files[i]
	info, err := os.Stat(file.Path)
	if err != nil {
		return err
	}
	rows, summary, err := file.Load(ctx)
	if err != nil {
		return err
	}
	f.log.Info("loaded a table", "flag", file.Flag(), "rows", summary.Rows, "keyColumn", summary.Key)
	if len(summary.Warnings) > 0 {
		f.log.Warn("a table has formatted numbers", "flag", file.Flag(), "warnings", strings.Join(summary.Warnings, "\n"))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.versions[i] = version{rows: rows, written: info.ModTime()}
	for name, index := range f.served {
		if index == i {
			f.set.Of(name).Store(rows)
		}
	}
	return nil
}

func (f *Files) reject(i int, err error) {
	f.log.Error("the new version of a table was rejected; the last good rows stay in force", "flag", f.files[i].Flag(), "error", err)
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
	v := &f.versions[tablefile.Find(f.files, name)]
	t := report.Table{Namespace: name.Namespace, Name: name.Name, Rows: v.rows.Len(), Bytes: v.rows.Bytes(), LastWrite: v.written, LastPoll: now}
	if v.problem != "" {
		t.Problem, t.LastPoll = v.problem, v.since
	}
	return t
}
