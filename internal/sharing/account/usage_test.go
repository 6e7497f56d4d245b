package account

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit/decide"
)

func TestTotalsOfTokensSaturate(t *testing.T) {
	var u Usage
	for i := range 20_000 {
		u.count(i%2 == 0, decide.MaxFixedRequests, true)
	}
	u.add(u)
	if u.Admitted != math.MaxInt64 || u.Limited != math.MaxInt64 {
		t.Errorf("got %+v, want the highest totals", u)
	}
}
