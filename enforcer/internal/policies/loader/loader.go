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
	"github.com/sluice-dev/sluice/enforcer/assemble"
	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/journal"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/source"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/internal/table"
)

// Source delivers documents. Run calls update for each one until ctx ends.
type Source interface {
	Run(ctx context.Context, update func(source.Update))
}

// Loader loads documents into an engine. Call FromFiles or FromSource before Run.
type Loader struct {
	Engine *engine.Engine
	Now    func() limit.Instant
	Cache  *journal.Journal // nil: documents are not saved
	Log    *slog.Logger

	// Protection sets the default of refunds for policies in files. Other documents have it filled in.
	Protection v1alpha1.Protection

	// Database says whether the enforcer stores its counts in PostgreSQL. Otherwise Global limits and notifyAt in files get a warning.
	Database bool

	// Tables has the rows that policies read. WantTables learns the tables of each document before it is in force. Both may be nil.
	Tables     *table.Set
	WantTables func([]table.Name)

	source   Source
	compiler policy.Compiler
	path     string // the files of standalone mode; "" otherwise

	mu       sync.Mutex
	rejected string // why the newest document was rejected; "" if it is in force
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
	files.Protection, files.Standalone = l.Protection, true
	document, err := files.Load(ctx)
	if err != nil {
		return fmt.Errorf("--policies %s:\n%w", path, err)
	}
	l.source, l.path = files, path
	if err := l.apply(document); err != nil {
		return err
	}
	l.announce(document)
	l.noteOverBudget(files.OverBudget(), files.Warnings())
	return nil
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
	l.source.Run(ctx, l.update)
}

// update loads the source's new document.
func (l *Loader) update(u source.Update) {
	err := u.Err
	if err == nil {
		err = l.apply(u.Document)
	}
	if err != nil {
		l.setRejected(err.Error())
		l.Log.Error("the new policies were rejected; the last good ones stay in force", "error", err)
		return
	}
	l.announce(u.Document)
	l.noteOverBudget(u.OverBudget, u.Warnings)
	l.save(u.Document)
}

// apply compiles a document and gives it to the engine.
func (l *Loader) apply(d *policy.Document) error {
	l.compiler.Tables = cmp.Or(l.Tables, l.compiler.Tables)
	snapshot, err := l.compiler.Compile(d)
	if err != nil {
		return err
	}
	if l.WantTables != nil {
		l.WantTables(d.TableNames())
	}
	l.Engine.SetPolicy(l.Now(), snapshot)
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
	return l.rejected
}
