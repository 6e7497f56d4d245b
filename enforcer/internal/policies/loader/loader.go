// Package loader puts policy documents in force. It keeps the last good document when a new one is
// invalid, and caches it for the next start.
package loader

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/process/follow"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/source"
)

// Source delivers documents. Run calls update for each one until ctx ends.
type Source interface {
	Run(ctx context.Context, update func(source.Update))
}

// Loader loads documents into an engine. Call FromFiles or FromSource before Run.
type Loader struct {
	Engine engine.Driver
	Now    func() limit.Instant
	Cache  *journal.Journal // nil: documents are not saved
	Log    *slog.Logger

	// Protection sets the default of refunds for policies in files. Other documents have it filled in.
	Protection v1alpha1.Protection

	// Database says whether the enforcer stores its counts in PostgreSQL. Otherwise Global limits and notifyAt in files get a warning.
	Database bool

	// LacksStorage means that the enforcer has neither a folder nor a database. Files with credits are then invalid.
	LacksStorage bool

	// Changed is called as soon as other policies are in force. It may be nil.
	Changed func()

	// Tables may be nil if no policy has a table.
	Tables TableSource

	source Source
	path   string // the files of standalone mode; "" otherwise

	applying     sync.Mutex // guards the next fields
	compiler     policy.Compiler
	newest       *policy.Document // that has compiled
	waiting      []heldBack
	beginsToWait chan struct{} // nil before Run
	applied      chan struct{} // the same; it wakes endOverrides

	mu         sync.Mutex
	rejected   string // why the newest document was rejected; "" if it is in force
	whyWaiting string // see describeWaits
}

// FromSource makes Run follow a source. Until the source delivers, the cached document is in force.
func (l *Loader) FromSource(s Source) {
	l.source = s
	l.loadCache()
}

// FromFiles loads the files of standalone mode, and makes Run follow them. An invalid file is an error,
// because there are no earlier policies to keep.
func (l *Loader) FromFiles(ctx context.Context, path, pool string) error {
	files, err := source.NewFiles(path, pool, l.Log)
	if err != nil {
		return err
	}
	files.Protection = l.Protection
	files.Standalone = true
	files.LacksStorage = l.LacksStorage
	document, err := files.Load(ctx)
	if err != nil {
		return fmt.Errorf("--policies %s:\n%w", path, err)
	}
	l.source = files
	l.path = path
	if err := l.apply(document); err != nil {
		return err
	}
	l.announce(document)
	l.noteOverBudget(files.OverBudget(), files.Warnings())
	return nil
}

// FileVersions describes the files of standalone mode.
func (l *Loader) FileVersions() follow.Versions {
	if files, ok := l.source.(*source.Files); ok {
		return files.Versions()
	}
	return follow.Versions{}
}

// maxWarnings is how many policies one warning names. A full namespace may have thousands.
const maxWarnings = 10

// noteOverBudget reports the policies above a budget. Err names those that the document in force lacks, and may be nil.
func (l *Loader) noteOverBudget(err error, warnings []string) {
	if len(warnings) > 0 {
		l.Log.Warn("some policies are above a budget; they are in force, but a cluster would reject them",
			"policies", len(warnings), "first", strings.Join(warnings[:min(len(warnings), maxWarnings)], "\n"))
	}
	if err == nil {
		l.setRejected("")
		return
	}
	l.setRejected(err.Error())
	l.Log.Error("some policies do not fit into the memory budget, and keep their last good version if they have one; the others are in force", "error", err)
}

// announce logs the number of policies in force. In standalone mode it warns if that is zero,
// because the enforcer then looks healthy and admits everything. In a cluster, a new pool may
// have no policies.
func (l *Loader) announce(d *policy.Document) {
	if len(d.Policies) == 0 && l.path != "" {
		l.Log.Warn("no policy is in force, so all requests are admitted: add a file with a RateLimitPolicy", "policies", l.path)
		return
	}
	l.Log.Info("policies are in force", "digest", d.Digest(), "policies", len(d.Policies))
	if d.Paused {
		l.Log.Warn("all limits are paused, so they deny and delay nothing")
	}
	if l.path != "" && !l.Database {
		l.warnOfNoDatabase(d)
	}
}

// warnOfNoDatabase logs the limits that need a database. In a cluster, the status of a policy says that.
func (l *Loader) warnOfNoDatabase(d *policy.Document) {
	for i := range d.Policies {
		p := &d.Policies[i]
		if global := p.GlobalLimits(); len(global) > 0 {
			l.Log.Warn("without a database, limits with scope Global count only the requests of this pool: set --postgres-url, or remove scope",
				"policy", p.String(), "limits", global)
		}
		if notifying := assemble.NotifyingLimits(p); len(notifying) > 0 {
			l.Log.Warn("without a database, notifyAt has no effect: set --postgres-url, or remove notifyAt", "policy", p.String(), "limits", notifying)
		}
	}
}

// loadCache loads the document of the last run, if there is one. If the cache is
// unreadable, the enforcer waits for the API server.
func (l *Loader) loadCache() {
	encoded, err := l.Cache.Load(journal.Document)
	if err == nil && encoded == nil {
		return
	}
	var document *policy.Document
	if err == nil {
		document, err = policy.Decode(encoded)
	}
	if err == nil {
		err = l.apply(document)
	}
	if err != nil {
		l.Log.Error("the document in the journal is unusable; waiting for the API server", "error", err)
		return
	}
	l.Log.Info("started with the document in the journal", "digest", document.Digest())
}

// Run follows the source until ctx ends.
func (l *Loader) Run(ctx context.Context) {
	l.beginsToWait = make(chan struct{}, 1)
	l.applied = make(chan struct{}, 1)
	var waiter sync.WaitGroup
	defer waiter.Wait()
	waiter.Go(panics.Func(func() { l.awaitTables(ctx) }))
	waiter.Go(panics.Func(func() { l.endOverrides(ctx) }))
	l.source.Run(ctx, l.update)
}

// update loads the source's new document.
func (l *Loader) update(u source.Update) {
	l.applying.Lock()
	defer l.applying.Unlock()
	err := u.Err
	if err == nil {
		err = l.applyLocked(u.Document)
	}
	if err != nil {
		l.setRejected(err.Error())
		l.Log.Error("the new policies were rejected; the last good ones stay in force", "error", err)
		return
	}
	l.noteOverBudget(u.OverBudget, u.Warnings)
	l.announceInForce()
	select {
	case l.beginsToWait <- struct{}{}:
	default:
	}
}

// announceInForce logs the document in force, and saves it.
func (l *Loader) announceInForce() {
	d := l.Engine.Snapshot().Document
	l.announce(d)
	l.save(d)
}

// apply is applyLocked before Run.
func (l *Loader) apply(d *policy.Document) error {
	l.applying.Lock()
	defer l.applying.Unlock()
	return l.applyLocked(d)
}

// applyLocked compiles a document and gives it to the engine, except for the policies that wait for their tables.
func (l *Loader) applyLocked(d *policy.Document) error {
	if l.Tables != nil {
		l.compiler.Tables = l.Tables.Rows()
	}
	l.compiler.Now = l.Now()
	snapshot, err := l.compiler.Compile(d)
	if err != nil {
		return err
	}
	wanted := snapshot.TableReads()
	waits := l.waits(d)
	if len(waits) > 0 {
		if snapshot, err = l.compiler.Compile(withLastVersions(d, waits)); err != nil {
			return err
		}
		for name, reads := range snapshot.TableReads() {
			wanted[name] = wanted[name].Union(reads)
		}
	}
	l.newest = d
	l.noteWaits(waits)
	if l.Tables != nil {
		l.Tables.Want(wanted)
	}
	l.Engine.SetPolicy(l.Now(), snapshot)
	if l.Changed != nil {
		l.Changed()
	}
	select {
	case l.applied <- struct{}{}:
	default:
	}
	if warnings := snapshot.Warnings(); len(warnings) > 0 && l.path != "" { // in a cluster, the status of a policy has them
		l.Log.Warn("some limits cannot do what they say", "warnings", len(warnings), "first", strings.Join(warnings[:min(len(warnings), maxWarnings)], "\n"))
	}
	return nil
}

// save writes the document to the cache.
func (l *Loader) save(d *policy.Document) {
	if l.Cache == nil {
		return
	}
	encoded, err := policy.Encode(d)
	if err != nil {
		l.Log.Error("the document could not be encoded for the journal", "error", err)
		return
	}
	l.Cache.Save(journal.Document, encoded)
}

func (l *Loader) setRejected(reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rejected = reason
}

// Rejected returns why the newest document or a part of it was rejected, or "" if it is in force.
func (l *Loader) Rejected() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.rejected, l.whyWaiting)
}
