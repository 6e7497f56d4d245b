package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Real owners have needed 50 to 80 ms for an answer while guests joined.
func TestRequestsWaitLongerAfterAGuestHasJoined(t *testing.T) {
	e := standalone(t, yearly("quota", 10, "Exact"))
	if e.OwnersAreBusy(start) {
		t.Error("owners are busy without a guest")
	}
	guest := gossip.Member{Name: "envoy", Address: "10.0.0.9:7946", State: gossip.Alive, Revision: gossip.Revision, Guest: true}
	e.SetView(start, gossip.View{Expected: 2, Members: []gossip.Member{guest}})
	if soon, later := e.OwnersAreBusy(start.Add(limit.Second)), e.OwnersAreBusy(start.Add(limit.Minute)); !soon || later {
		t.Errorf("owners are busy after a second: %v, and after a minute: %v; want true and false", soon, later)
	}
}
