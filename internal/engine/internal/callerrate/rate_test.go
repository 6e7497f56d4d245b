package callerrate

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestAQuotaBecomesARateThatItsIDRestores(t *testing.T) {
	for name, c := range map[string]struct {
		quota request.Quota
		want  Rate
		long  bool
	}{
		"a minute":           {request.Quota{Requests: 5, Per: limit.Minute}, Rate{requests: 5, millis: 60_000}, false},
		"just over a minute": {request.Quota{Requests: 5, Per: limit.Minute + 1}, Rate{requests: 5, millis: 60_001}, true},
		"365 days":           {request.Quota{Requests: 5, Per: 365 * limit.Day}, Rate{requests: 5, millis: 365 * 86_400_000}, true},
		"a calendar year":    {request.Quota{Requests: 5, Calendar: "Year"}, Rate{requests: 5, calendar: decide.Year}, true},
		"too many requests":  {request.Quota{Requests: 1 << 40, Per: limit.Second}, Rate{requests: math.MaxUint32, millis: 1000}, true},
	} {
		got, ok := Of(&c.quota)
		if !ok || got != c.want || got.IsLong() != c.long {
			t.Errorf("%s: got %+v, %v, long %v; want %+v, long %v", name, got, ok, got.IsLong(), c.want, c.long)
		}
		id, variant := got.ID()
		if again, ok := ByID(id, variant); !ok || again != got {
			t.Errorf("%s: the ID restores %+v, %v; want %+v", name, again, ok, got)
		}
		if _, ok := ByID(id, variant&^callerFlag); ok {
			t.Errorf("%s: the ID of a policy's meter restores a rate", name)
		}
	}
}

func TestAQuotaOfZeroHasNoRate(t *testing.T) {
	if got, ok := Of(&request.Quota{Per: limit.Second}); ok {
		t.Errorf("got %+v, want no rate", got)
	}
}
