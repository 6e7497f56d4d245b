package files

import (
	"context"

	"github.com/sluice-dev/sluice/enforcer/files/internal/policytest"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/internal/testfile"
)

// RunTest is for kubectl sluice test; other programs use plugin.Test. It runs a test of some policies in virtual time, and
// returns its first unexpected answer or nil. An error means that the test has no result.
func RunTest(ctx context.Context, snapshot *policy.Snapshot, t *testfile.Test) (*testfile.Failure, error) {
	return policytest.Run(ctx, snapshot, t)
}
