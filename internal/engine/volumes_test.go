package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// A guest can ask an enforcer that is not ready yet, and would get the slots that its volume has as in use.
func TestASingleEnforcerOwnsNothingUntilItHasReadItsVolume(t *testing.T) {
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	e.Storage().AwaitVolumes(1, false)
	e.Driver().SetView(start, gossip.View{Expected: 1})
	if !e.Minority() {
		t.Error("it decides without its volume")
	}
	e.Storage().VolumeLoaded(start)
	if e.Minority() {
		t.Error("it still waits with its volume")
	}
}

// Discovery lists only the enforcers that are back, so each of the first ones would take the share of the whole pool.
func TestMissingVolumesCountForALocalShare(t *testing.T) {
	quota := perClient("yearly", 2400, "8760h", 2400)
	quota.Sharing = "Exact"
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	e.Storage().AwaitVolumes(4, false)
	e.Driver().SetPolicy(start, compile(t, quota))
	e.Driver().SetView(start, gossip.View{Expected: 1})
	e.Storage().VolumeLoaded(start)
	if got := admitted(e, start, client("early"), 100); got != 6 {
		t.Errorf("one of four enforcers admits %d requests, want a quarter of 1 %% of the quota", got)
	}

	later := start.Add(limit.Minute)
	e.Storage().VolumeLoaded(later) // notices that the wait is over
	if got := admitted(e, later, client("late"), 100); got != 100 {
		t.Errorf("after the wait, it admits %d of 100 requests that fit", got)
	}
}
