package request_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

func TestPerQuotaCachesResults(t *testing.T) {
	made := 0
	of := func(q *request.Quota) string {
		made++
		return q.Limit
	}
	var memo request.PerQuota[string]
	a := request.Quota{Limit: "a"}
	b := request.Quota{Limit: "b"}
	for range 3 {
		for _, q := range []*request.Quota{&a, &b} {
			if got := memo.Of(q, of); got != q.Limit {
				t.Fatalf("the result for %q is %q", q.Limit, got)
			}
		}
	}
	if made != 2 {
		t.Errorf("computed %d results for two quotas", made)
	}

	// Quotas that appear only once must not fill the memory. After many of them, the result for
	// an old quota is computed again.
	for range 10_000 {
		memo.Of(&request.Quota{Limit: "passing"}, of)
	}
	if before := made; memo.Of(&a, of) != "a" || made != before+1 {
		t.Errorf("after 10,000 other quotas, the first result is still cached or wrong")
	}
}
