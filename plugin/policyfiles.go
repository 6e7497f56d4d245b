package plugin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// standardInput is the path that stands for Options.In.
const standardInput = "-"

// policyFiles is what a command has read from its files.
type policyFiles struct {
	policies       []policy.Policy
	origins        []source.Origin // of each policy
	subfolders     []string        // that were skipped
	unusedDefaults bool            // a skipped pool has defaults
}

// readPolicies reads files and folders. With -R or standard input, they are the manifests of a cluster. Otherwise each path is
// read as an enforcer with --policies reads it, which ignores pools.
func readPolicies(ctx context.Context, o *Options, paths []string, recursive bool) (*policyFiles, error) {
	if err := checkStdinOnce(paths); err != nil {
		return nil, err
	}
	f := &policyFiles{}
	if recursive || slices.Contains(paths, standardInput) {
		return f, f.add(ctx, o.clusterInput(paths, recursive))
	}
	for _, path := range paths {
		if err := f.add(ctx, source.Input{Paths: []string{path}, Namespace: o.Namespace}); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// clusterInput selects the manifests of a cluster.
func (o *Options) clusterInput(paths []string, recursive bool) source.Input {
	return source.Input{Paths: paths, Stdin: o.In, Recursive: recursive, Namespace: o.Namespace, UsePools: true}
}

func checkStdinOnce(paths []string) error {
	if i := slices.Index(paths, standardInput); i >= 0 && slices.Contains(paths[i+1:], standardInput) {
		return errors.New("standard input can be read only once: replace one - with a file")
	}
	return nil
}

// add reads an input, which must have policies, and only valid ones.
func (f *policyFiles) add(ctx context.Context, in source.Input) error {
	m, err := source.Read(ctx, in)
	switch {
	case err != nil:
		return err
	case m.Invalid != nil:
		return m.Invalid
	case len(m.Documents) == 0:
		lines := slices.Concat([]string{"there is no RateLimitPolicy"}, m.LeftOut, subfolderNotes(m.Subfolders))
		return errors.Join(errors.New(strings.Join(lines, "\n")), m.Empty)
	case m.Empty != nil:
		return m.Empty
	}
	for _, d := range m.Documents {
		f.policies = append(f.policies, d.Policies...)
		for i := range d.Policies {
			origin := m.Origins[types.NamespacedName{Namespace: d.Policies[i].Namespace, Name: d.Policies[i].Name}]
			f.origins = append(f.origins, origin)
		}
	}
	f.subfolders = append(f.subfolders, m.Subfolders...)
	f.unusedDefaults = f.unusedDefaults || m.UnusedDefaults
	return nil
}

// compile returns a new snapshot, whose tables are empty. Its overrides have ended as of now, which may be 0.
func (f *policyFiles) compile(now limit.Instant) (*policy.Snapshot, error) {
	compiler := policy.Compiler{Now: now}
	return compiler.Compile(policy.New(v1alpha1.DefaultPool, f.policies))
}

// compileNow returns the snapshot that an enforcer would have at present.
func (f *policyFiles) compileNow() (*policy.Snapshot, error) {
	return f.compile(limit.InstantOf(time.Now()))
}

// noteSkipped tells the user what -R would add.
func (f *policyFiles) noteSkipped(o *Options) {
	for _, line := range subfolderNotes(f.subfolders) {
		o.note(line)
	}
	if f.unusedDefaults {
		o.note("Ignored spec.defaults of an EnforcerPool: add -R to apply them.")
	}
}

func subfolderNotes(subfolders []string) (lines []string) {
	for _, path := range subfolders {
		lines = append(lines, fmt.Sprintf("Skipped the subfolder %s: add -R to read it.", printable(path)))
	}
	return lines
}
