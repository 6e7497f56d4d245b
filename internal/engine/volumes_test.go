package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// A guest can ask an enforcer that is not ready yet, and would get the slots that its volume has as in use.
func TestASingleEnforcerOwnsNothingUntilItHasReadItsVolume(t *testing.T) {
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	e.Storage().AwaitVolumes(1)
	e.Driver().SetView(start, gossip.View{Expected: 1})
	if !e.Minority() {
		t.Error("it decides without its volume")
	}
	e.Storage().VolumeLoaded(start)
	if e.Minority() {
		t.Error("it still waits with its volume")
	}
}
