package counts

import (
	"log/slog"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/usage"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// boot starts an enforcer without peers on a volume. Its only limit is 100 tokens a year.
func boot(t *testing.T, disk *MemoryDisk, now limit.Instant) *Recovery {
	t.Helper()
	store := OpenMemory(disk, 100, slog.New(slog.DiscardHandler))
	o := engine.Options{Node: "a", MaxKeys: 100, Seed: match.Seed{1}, Born: now}
	store.Configure(&o, uint64(now)*0x9e3779b97f4a7c15)
	e, err := engine.New(o)
	if err != nil {
		t.Fatal(err)
	}
	store.Attach(now, e)
	snapshot, err := policy.Compile(&policy.Document{Version: policy.Version, Pool: "default", Policies: []policy.Policy{{
		Namespace: "shop", Name: "web", Domain: "web", Generation: 1,
		Limits: []policy.Limit{{Name: "all", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 100, Per: "Year"}}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	e.SetPolicy(now, snapshot)
	e.SetView(now, gossip.View{Expected: 1})
	r := NewRecovery(RecoveryOptions{Store: store, Engine: e, Feed: usage.NewFeed(e, store)})
	if r.Phase() != Starting || !r.Start(now) {
		t.Fatalf("an enforcer without peers does not start at once: phase %v", r.Phase())
	}
	return r
}

// spend charges a cost, and returns the tokens left.
func spend(r *Recovery, now limit.Instant, cost limit.Amount) limit.Amount {
	var ans request.Answer
	r.Engine.Decide(now, &request.Request{Domain: "web", Cost: cost, HTTP: &request.HTTP{}}, &ans)
	return ans.Verdict.Remaining
}

func TestRecoveryChargesWhatWasWritten(t *testing.T) {
	disk, now := &MemoryDisk{}, start
	r := boot(t, disk, now)
	step := func() {
		if now = now.Add(writeInterval); r.Step(now) {
			r.Store.Write(now)
		}
	}
	spend(r, now, 10)
	step()
	old := disk.Clone()
	spend(r, now, 20)
	step()
	spend(r, now, 40)
	r.Step(now.Add(writeInterval)) // the enforcer crashes before this write

	now = now.Add(limit.Minute)
	for name, tc := range map[string]struct {
		disk *MemoryDisk
		want limit.Amount
	}{"the same volume": {disk, 70}, "an old volume": {old, 90}, "an empty volume": {&MemoryDisk{}, 100}} {
		r := boot(t, tc.disk, now)
		if got := spend(r, now, 0); got != tc.want || r.Phase() != Refunding {
			t.Errorf("%s: %d tokens left in phase %v, want %d in Refunding", name, got, r.Phase(), tc.want)
		}
		if r.Step(now.Add(refundDelay)); r.Phase() != Steady {
			t.Errorf("%s: the phase is %v after the refunds", name, r.Phase())
		}
	}
}
