package files

import (
	"context"

	"github.com/sluice-dev/sluice/internal/source"
)

// Input selects the manifests for Read.
type Input = source.Input

// Manifests is the result of Read.
type Manifests = source.Manifests

// Read is for kubectl sluice; other programs use Load. It reads manifests as kubectl does. Invalid objects are
// reported in the result, and an error means that a path cannot be read.
func Read(ctx context.Context, in Input) (*Manifests, error) { return source.Read(ctx, in) }
