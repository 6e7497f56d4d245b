package files

import (
	"context"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// Parse compiles the policies in a text of YAML or JSON, with the checks of Load. Errors call the text by its name.
func Parse(ctx context.Context, name string, text []byte) (*policy.Snapshot, error) {
	document, err := source.Parse(ctx, name, text, v1alpha1.DefaultPool)
	if err != nil {
		return nil, err
	}
	return policy.Compile(document)
}
