package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/config/crd"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/process/follow"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/internal/source/schema"
)

const (
	// settleTime is how long the files must stay unchanged before they are read.
	settleTime = 50 * time.Millisecond

	// pollInterval is how often the files are checked without a notification.
	pollInterval = 5 * time.Second

	// pauseFile is the name of the file beside the policies that pauses all limits, like spec.limitsPaused of a pool.
	pauseFile = "PAUSED"
)

// errClusterBudgets follows the policies above a budget in the error for files that are only inspected.
var errClusterBudgets = fmt.Errorf("a cluster rejects a policy above a budget; an enforcer with --policies only warns, if all policies together need at most %d MiB", policy.MaxPoolMemory>>20)

// Files reads policies from a file, or from all .yaml, .yml and .json files of a folder,
// without subfolders. It watches them for changes, and logs which files and objects it skips.
// Make one with NewFiles.
//
// All policies belong to one pool, and spec.poolRef is ignored. If any policy is invalid,
// nothing changes. A policy above a budget is left out, or keeps its last version: see OverBudget.
type Files struct {
	// Protection sets the default of refunds, as in a pool. Set it before the first Load.
	Protection v1alpha1.Protection

	// Standalone is for files that this process enforces, see assemble.Input. Otherwise the budgets are those of a cluster.
	// Set it before the first Load.
	Standalone bool

	// LacksStorage is that of assemble.Input. Set it before the first Load.
	LacksStorage bool

	path   string
	pool   string
	parser parser
	log    *slog.Logger
	poll   time.Duration

	compiled *assemble.Cache // nil unless Standalone

	watcher *follow.Watcher // nil before the first Load

	// The state at the last Load: the digest of its document, and the text of its error or of OverBudget.
	lastDigest, lastError string

	leftOut []leftOut                       // by the last Load
	blank   atomic.Pointer[follow.Versions] // the files that were blank then

	// Of the last Load without an error.
	document   *policy.Document
	inUse      map[string]bool // the paths of the files with policies
	overBudget error
	warnings   []string
}

// policySchema compiles the schema of RateLimitPolicy once, because that takes longer than reading most files.
var policySchema = sync.OnceValues(func() (*schema.Schema, error) { return schema.New(crd.RateLimitPolicies) })

// NewFiles returns a source of the policies at path.
func NewFiles(path, pool string, log *slog.Logger) (*Files, error) {
	s, err := policySchema()
	if err != nil {
		return nil, err
	}
	return &Files{path: filepath.Clean(path), pool: pool, parser: parser{schema: s, cache: &cache{}}, log: log, poll: pollInterval}, nil
}

// Load reads the files. Its error names every file, document and field that is invalid.
func (f *Files) Load(ctx context.Context) (*policy.Document, error) {
	if f.watcher == nil {
		f.watcher = follow.Watch(follow.Options{Look: f.look, Every: f.poll, Settle: settleTime, Folder: f.folder(), Log: f.log})
	}
	before := f.leftOut
	document, err := f.load(ctx)
	f.parser.cache.endLoad(err == nil)
	if !slices.Equal(f.leftOut, before) {
		for _, l := range f.leftOut {
			f.log.Info("skipped: not a policy", "at", l.at, "reason", l.reason)
		}
	}
	if err != nil {
		f.lastDigest = ""
		f.lastError = err.Error()
		return nil, err
	}
	f.lastDigest = document.Digest()
	f.lastError = ""
	if f.overBudget != nil {
		f.lastError = f.overBudget.Error()
	}
	return document, nil
}

func (f *Files) load(ctx context.Context) (*policy.Document, error) {
	files, others, err := list(f.path)
	f.leftOut = others
	if err != nil {
		return nil, err
	}
	f.parser = parser{schema: f.parser.schema, cache: f.parser.cache}
	defer func() { f.leftOut = append(f.leftOut, f.parser.leftOut...) }()
	var policies []located
	var errs []error
	inUse := map[string]bool{}
	var blank follow.Versions
	defer f.blank.Store(&blank)
	for _, file := range files {
		content, err := textfile.ReadFile(file.path)
		if err == nil && textfile.IsBlank(content) {
			err = f.checkBlank(file.path, &blank)
		}
		if err == nil {
			var found []located
			found, err = f.parser.parse(ctx, file.path, content)
			policies = append(policies, found...)
			inUse[file.path] = len(found) > 0
		}
		errs = append(errs, err)
	}
	if err := errors.Join(append(errs, duplicates(policies)...)...); err != nil {
		return nil, err
	}
	document, err := f.assemble(policies)
	if err == nil {
		f.inUse = inUse
	}
	return document, err
}

// checkBlank adds a blank file to some versions, and returns an error if it had policies.
func (f *Files) checkBlank(path string, versions *follow.Versions) error {
	version := "the empty file " + filepath.Base(path)
	if f.inUse[path] {
		versions.Rejected = append(versions.Rejected, version)
		return fmt.Errorf("%s: %w", path, textfile.ErrEmptied)
	}
	versions.InForce = append(versions.InForce, version)
	return nil
}

// Versions describes the blank files. It may be called from any goroutine after the first Load.
func (f *Files) Versions() follow.Versions { return *f.blank.Load() }

// assemble returns one document with all policies, or an error for each invalid one.
func (f *Files) assemble(policies []located) (*policy.Document, error) {
	if f.Standalone && f.compiled == nil { // otherwise a Cache trusts the generation, which an edit of a file does not change
		f.compiled = assemble.NewCache()
	}
	in := assemble.Input{Pool: f.pool, Protection: f.Protection, Standalone: f.Standalone, Previous: f.document, Paused: f.paused(), Cache: f.compiled}
	in.LacksStorage = f.LacksStorage
	a := assembleLocated(in, policies)
	if a.invalid != nil {
		return nil, errors.Join(a.invalid, a.overBudget)
	}
	f.document = a.document
	f.overBudget = a.overBudget
	f.warnings = a.warnings
	return a.document, nil
}

// assembly is a document with the accepted policies, and the errors of the others.
type assembly struct {
	document            *policy.Document
	invalid, overBudget error
	warnings            []string
}

// assembleLocated adds policies to an input, and builds its document. Each error and warning names its file.
func assembleLocated(in assemble.Input, policies []located) assembly {
	in.Policies = slices.Grow(in.Policies, len(policies))
	for i := range policies {
		in.Policies = append(in.Policies, *policies[i].DeepCopy()) // the document may share memory with its input
	}
	result := assemble.Document(in)
	var errs, overBudget []error
	var warnings []string
	for i := range policies {
		outcome := result.Outcomes[nameOf(&policies[i])]
		if outcome.Warning != "" {
			warnings = append(warnings, fmt.Sprintf("%s: %s", policies[i].at, outcome.Warning))
		}
		if outcome.Accepted() {
			continue
		}
		message := cmp.Or(outcome.Cause, outcome.Message) // files have no generations
		if err := fmt.Errorf("%s: %s: %s", policies[i].at, outcome.Reason, message); outcome.Reason == v1alpha1.ReasonBudgetExceeded {
			overBudget = append(overBudget, err)
		} else {
			errs = append(errs, err)
		}
	}
	if len(overBudget) > 0 && !in.Standalone {
		overBudget = append(overBudget, errClusterBudgets)
	}
	return assembly{document: result.Document, invalid: errors.Join(errs...), overBudget: errors.Join(overBudget...), warnings: warnings}
}

// OverBudget returns an error for each policy whose current version is not in the document of the last Load, because it is
// above a budget. It is nil if there is none.
func (f *Files) OverBudget() error { return f.overBudget }

// Warnings describes the policies that are in the document of the last Load although they are above a budget.
func (f *Files) Warnings() []string { return f.warnings }

// LeftOut returns the files and objects that the last Load skipped, with reasons.
func (f *Files) LeftOut() []string {
	var out []string
	for _, l := range f.leftOut {
		out = append(out, l.String())
	}
	return out
}

// Run calls update for every change of the files since the first Load, until ctx ends. Calls do
// not overlap.
func (f *Files) Run(ctx context.Context, update func(Update)) {
	f.watcher.Run(ctx, func() { f.reload(ctx, update) })
}

// reload reads the files, and reports the result if it is new.
func (f *Files) reload(ctx context.Context, update func(Update)) {
	digestBefore := f.lastDigest
	errorBefore := f.lastError
	document, err := f.Load(ctx)
	if last := f.document; err != nil && last != nil && last.Paused != f.paused() { // an invalid file must not block the switch
		f.document = new(*last)
		f.document.Paused = !last.Paused
		update(Update{Document: f.document})
		errorBefore = ""
	}
	switch {
	case ctx.Err() != nil:
	case err != nil && f.lastError != errorBefore:
		update(Update{Err: err})
	case err == nil && (f.lastDigest != digestBefore || f.lastError != errorBefore):
		update(Update{Document: document, OverBudget: f.overBudget, Warnings: f.warnings})
	}
}

func (f *Files) paused() bool {
	_, err := os.Stat(filepath.Join(f.folder(), pauseFile))
	return f.Standalone && err == nil
}

// look returns a text that changes whenever the files should be read again.
func (f *Files) look() string { return fmt.Sprint(f.paused(), f.signature()) }

// folder returns the folder to watch even for a single file, because editors and the kubelet replace files
// instead of writing to them.
func (f *Files) folder() string {
	if info, err := os.Stat(f.path); err == nil && !info.IsDir() {
		return filepath.Dir(f.path)
	}
	return f.path
}

// duplicates returns an error for each policy that is defined twice. It would be random which
// one applies.
func duplicates(policies []located) []error {
	sorted := slices.SortedStableFunc(slices.Values(policies), func(a, b located) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	var errs []error
	for i := 1; i < len(sorted); i++ {
		if nameOf(&sorted[i]) == nameOf(&sorted[i-1]) {
			errs = append(errs, fmt.Errorf("%s: this policy is also in %s: keep one of them", sorted[i].at, sorted[i-1].at))
		}
	}
	return errs
}
