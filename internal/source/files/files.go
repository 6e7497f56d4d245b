// Package files reads policies from files, like an enforcer with --policies. Use it in programs
// that only inspect policies.
package files

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// Load compiles the policies in a file, or in the files of a folder. The error names every
// invalid file, document and field, and every policy above a budget. If no policy is found, it lists
// what was skipped.
func Load(ctx context.Context, path string) (*policy.Snapshot, error) {
	read, err := source.NewFiles(path, v1alpha1.DefaultPool, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	document, err := read.Load(ctx)
	if err != nil {
		return nil, err
	}
	if err := read.OverBudget(); err != nil {
		return nil, err
	}
	if len(document.Policies) == 0 {
		return nil, errors.New(strings.Join(append([]string{"there is no RateLimitPolicy"}, read.LeftOut()...), "\n"))
	}
	return policy.Compile(document)
}
