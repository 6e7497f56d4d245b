package inspector

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func TestExplainSaysThatAnOldNodeTurnsRecordsAndApprovalsOff(t *testing.T) {
	snapshot, err := policy.Compile(policy.New("default", []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web",
		Limits: []policy.Limit{{Name: "l", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 100, Per: "Year"}}},
	}}))
	if err != nil {
		t.Fatal(err)
	}
	now := limit.InstantOf(time.Now())
	i := &Inspector{}
	if i.Engine, err = engine.New(engine.Options{Node: "a", MaxKeys: 1000}); err != nil {
		t.Fatal(err)
	}
	i.Engine.SetPolicy(now, snapshot)
	check := func(kept bool, reason string) {
		t.Helper()
		r := &inspect.Request{}
		r.Domain = "web"
		e, err := i.Explain(r)
		if err != nil || e.Limits[0].Records != kept || !strings.HasPrefix(e.Limits[0].RecordsReason, reason) {
			t.Errorf("explanation %+v, error %v; want %t because %s", e, err, kept, reason)
		}
		if f := e.Limits[0]; f.AsksOwner != kept || strings.Contains(f.Counting, "release 0.5") == kept {
			t.Errorf("the limit asks its owner: %t, and is counted %s", f.AsksOwner, f.Counting)
		}
		if has := i.Engine.RecordRule(snapshot.Meters[0].Limit, 0) != nil; has != kept {
			t.Errorf("the engine has records: %t, want %t", has, kept)
		}
	}
	check(true, "it takes more than a minute to refill")
	i.Engine.SetView(now, gossip.View{Members: []gossip.Member{{Name: "old", Address: "old:7946", Revision: 1}}})
	check(false, "the pool has an enforcer or guest of release 0.2 or earlier")
}
