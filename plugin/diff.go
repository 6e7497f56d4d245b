package plugin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/source"
	"github.com/sluice-dev/sluice/plugin/internal/changes"
)

// ErrHarmfulChanges means that a Diff with Strict has listed changes.
var ErrHarmfulChanges = errors.New("--strict found changes that reset counts or remove a limit")

// Diff lists the changes between two versions of manifests that reset counts or remove a limit. It needs no cluster.
// An invalid new policy is an error.
type Diff struct {
	Old, New  []string // files or folders; "-" is Options.In
	Recursive bool     // also read subfolders
	Strict    bool     // a listed change is an error, and so is a skipped subfolder
}

func (c Diff) run(ctx context.Context, o *Options) error {
	old, next, err := c.read(ctx, o)
	if err != nil {
		return errors.New(printableLines(err.Error()))
	}
	found, err := changes.Between(old, next, time.Now())
	if err != nil {
		return err
	}
	if o.Output == outputJSON {
		err = o.writeJSON(map[string]any{"changes": found})
	} else {
		_, err = fmt.Fprint(o.Out, diffText(found, old, next))
	}
	switch {
	case err != nil || !c.Strict:
		return err
	case len(old.Subfolders)+len(next.Subfolders) > 0:
		return errors.New("--strict does not allow skipped subfolders: add -R, or name the files")
	case len(found) > 0:
		return ErrHarmfulChanges
	}
	return nil
}

// read allows invalid old policies, because the pull request that repairs one must be able to pass.
func (c Diff) read(ctx context.Context, o *Options) (old, next *source.Manifests, err error) {
	if err := checkStdinOnce(slices.Concat(c.Old, c.New)); err != nil {
		return nil, nil, err
	}
	if old, err = c.readVersion(ctx, o, c.Old); err != nil {
		return nil, nil, fmt.Errorf("--old: %w", err)
	}
	if next, err = c.readVersion(ctx, o, c.New); err != nil {
		return nil, nil, fmt.Errorf("-f: %w", err)
	}
	switch {
	case next.Invalid != nil:
		return nil, nil, fmt.Errorf("-f: correct these errors first, because a policy that is both renamed and invalid loses its limits:\n%w", next.Invalid)
	case old.Invalid != nil:
		o.note("Warning: --old has invalid objects, which are not compared:\n" + printableLines(old.Invalid.Error()))
	case len(old.Documents)+len(old.Pools)+len(next.Documents)+len(next.Pools) == 0:
		return nil, nil, errors.New("neither --old nor -f has a RateLimitPolicy or an EnforcerPool: check the paths")
	}
	return old, next, nil
}

func (c Diff) readVersion(ctx context.Context, o *Options, paths []string) (*source.Manifests, error) {
	m, err := source.Read(ctx, o.clusterInput(paths, c.Recursive))
	if err != nil {
		return nil, err
	}
	for _, line := range subfolderNotes(m.Subfolders) {
		o.note(line)
	}
	if m.Empty != nil {
		return nil, errors.Join(m.Invalid, m.Empty)
	}
	return m, nil
}

// diffText returns a paragraph for each change, and a summary.
func diffText(found []changes.Change, old, next *source.Manifests) string {
	var out strings.Builder
	for _, c := range found {
		fmt.Fprintf(&out, "%s %s: %s\n  %s\n\n", c.Effect, printable(c.Object), printable(c.Cause), printable(c.Advice))
	}
	fmt.Fprintf(&out, "Compared %s with %s: %s to review.\n",
		counted(countLimits(old), "old limit"), counted(countLimits(next), "new limit"), counted(len(found), "change"))
	return out.String()
}

func countLimits(m *source.Manifests) (n int) {
	for _, d := range m.Documents {
		for i := range d.Policies {
			n += len(d.Policies[i].Limits)
		}
	}
	return n
}
