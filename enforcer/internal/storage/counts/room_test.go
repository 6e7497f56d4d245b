package counts

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// The file still has the evicted records, and the enforcer reads it before it has policies.
func TestARestartAfterAFloodResetsNoCustomer(t *testing.T) {
	const customers, flood = 900, 10_000
	once := func(per string) policy.Limit {
		return policy.Limit{Name: per, Key: []string{"descriptor['" + per + "']"}, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: per}}
	}
	p := newPool(t, once("Year"))
	d := folder(t.TempDir())
	p.others = []policy.Limit{once("1h")}
	visit := func(n *testNode, per string, clients int) (admitted int) {
		for i := range clients {
			var ans request.Answer
			entries := []request.Entry{{Key: per, Value: fmt.Sprint(i)}}
			n.Engine.Decide(p.now, &request.Request{Domain: "web", Cost: 1, Descriptors: []request.Descriptor{{Entries: entries}}}, &ans, nil)
			if ans.Outcome == request.Admitted {
				admitted++
			}
			if i%500 == 0 {
				p.run(limit.Second)
			}
		}
		p.run(limit.Second)
		return admitted
	}
	n := p.boot("a", d)
	visit(n, "Year", customers)
	visit(n, "1h", flood)
	for range 2 {
		p.crash(n)
		n = p.boot("a", d)
	}
	if got := visit(n, "Year", customers); got > 0 {
		t.Errorf("%d of %d customers have a fresh quota", got, customers)
	}
}
