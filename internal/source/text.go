package source

import (
	"context"
	"errors"

	"github.com/sluice-dev/sluice/internal/policy"
)

// Parse reads the policies in a text, as Files reads them in a file with that name. A policy above a budget is an error.
func Parse(ctx context.Context, name string, text []byte, pool string) (*policy.Document, error) {
	s, err := policySchema()
	if err != nil {
		return nil, err
	}
	f := Files{pool: pool, parser: parser{schema: s}}
	policies, err := f.parser.parse(ctx, name, text)
	if err := errors.Join(err, errors.Join(duplicates(policies)...)); err != nil {
		return nil, err
	}
	document, err := f.assemble(policies)
	if err := errors.Join(err, f.overBudget); err != nil {
		return nil, err
	}
	return document, nil
}
