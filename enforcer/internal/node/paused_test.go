package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

func TestTheOutcomeOfAReservationWhileLimitsArePaused(t *testing.T) {
	for limit, outcomes := range map[string][]string{
		"inFlight: {requests: 1, timeout: 1h}":               {"admitted", "not_limited"}, // the second one gets no slot
		"inFlight: {requests: 1, timeout: 1h}, mode: Shadow": {"not_limited"},
		"rate: {requests: 100, per: 1h}":                     {"not_limited"},
	} {
		enforcertest.InMemory(t, func(t *testing.T) {
			folder := filepath.Dir(budgets(t, limit))
			if err := os.WriteFile(filepath.Join(folder, "PAUSED"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			e := startPool(t, 1, enforcer.Options{Policies: folder})[0]
			for _, want := range outcomes {
				if _, answer := e.post("/v1/reserve/web", `{"headers": {"x-api-key": "alice"}}`); answer["outcome"] != want {
					t.Errorf("%s: the answer is %v, want %s", limit, answer, want)
				}
			}
			if !strings.Contains(e.metrics(), `sluice_request_duration_seconds_count{frontend="http",outcome="admitted"} 0`) {
				t.Errorf("%s: the metrics count an admission", limit)
			}
		})
	}
}
