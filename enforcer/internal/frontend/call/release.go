package call

import (
	"context"

	"github.com/sluice-dev/sluice/enforcer/hold"
)

// Release is Settle with the estimate as the real cost. A caller that has left the estimate to the limits does not know it.
func (f *Frontend) Release(ctx context.Context, handle string) error {
	holds, err := ParseHandle(f.Runner.now(), f.Engine, handle)
	if err != nil {
		return err
	}
	return f.Runner.Run(ctx, newUpdate(f.Engine, holds, hold.KeepEstimate(), nil, random()))
}
