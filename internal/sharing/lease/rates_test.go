package lease

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestMaxVariantIsThatOfTheLastOverride(t *testing.T) {
	if maxVariant != policy.MaxOverrides {
		t.Errorf("maxVariant is %d, but a limit can have %d overrides", maxVariant, policy.MaxOverrides)
	}
}
