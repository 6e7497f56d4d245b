package engine_test

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func TestADeniedCallReportsWhatOtherDescriptorsHaveLeft(t *testing.T) {
	kinds := map[string]policy.Limit{
		"Exact":             {Rate: policy.Rate{Requests: 5, Per: "1m"}, Sharing: "Exact"},
		"Exact with record": {Rate: policy.Rate{Requests: 5, Per: "24h"}, Sharing: "Exact"},
		"Gossip":            {Rate: policy.Rate{Requests: 5, Per: "10s"}},
		"FairShare":         {Rate: policy.Rate{Requests: 5, Per: "10s"}, Algorithm: policy.FairShare},
		"record":            {Rate: policy.Rate{Requests: 5, Per: "24h"}},
	}
	named := func(l policy.Limit, name string) policy.Limit {
		l.Name = name
		l.Algorithm = cmp.Or(l.Algorithm, policy.TokenBucket)
		l.Key = []string{fmt.Sprintf("descriptor['%s']", name)}
		return l
	}
	free := request.Descriptor{Entries: []request.Entry{{Key: "free"}}}
	usedUp := request.Descriptor{Entries: []request.Entry{{Key: "used-up"}}}
	for first, a := range kinds {
		for second, b := range kinds {
			e := newEngine(t, compile(t, named(a, "free"), named(b, "used-up")))
			ask(e, start, &request.Request{Domain: "web", Cost: 5, Descriptors: []request.Descriptor{usedUp}})
			want := ask(e, start, &request.Request{Domain: "web", Cost: 1, Descriptors: []request.Descriptor{free}}).Descriptors[0]
			both := &request.Request{Domain: "web", Cost: 2, Descriptors: []request.Descriptor{free, usedUp}}
			tried := &request.Answer{}
			e.Inspector().Try(start, both, tried)
			for _, ans := range []*request.Answer{tried, ask(e, start, both)} {
				if got := ans.Descriptors[0]; ans.Outcome != request.Denied || got != want {
					t.Errorf("%s beside a used-up %s: the call is %v, and the verdict %+v, want %+v", first, second, ans.Outcome, got, want)
				}
			}
		}
	}
}

func TestADeniedCallReportsItsSlotAsFree(t *testing.T) {
	slots := policy.Limit{Name: "slots", InFlight: &policy.InFlight{Requests: 3, Timeout: "1m"}}
	e := newEngine(t, compile(t, slots, total("used-up", 1, "1h")))
	ask(e, start, client("a"))
	var ans request.Answer
	if _, err := e.Reserve(start, client("a"), &ans, &engine.Reservation{Hold: hold.ID{Hi: 1}, SlotsOnly: true}, nil); err != nil {
		t.Fatal(err)
	}
	if ans.Outcome != request.Denied || ans.Applied[0].Remaining != 3 {
		t.Errorf("the call is %v, and the verdict on its slots %+v", ans.Outcome, ans.Applied[0])
	}
}
