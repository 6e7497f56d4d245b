package observe

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/format/report"
)

func TestGuestsOf(t *testing.T) {
	now := time.Now()
	got := guestsOf(map[string]*report.State{
		"a": {Guests: []report.Guest{{Node: "envoy-2", Document: "old", LastHeard: now.Add(-3 * time.Second)}}},
		"b": {Guests: []report.Guest{
			{Node: "envoy-1", Version: "v1", GossipKeys: []string{"k1", "k2"}, LastHeard: now},
			{Node: "envoy-2", Document: "new", LastHeard: now},
		}},
		"c": {},
	})
	want := []Enforcer{{Name: "envoy-1", Version: "v1", Keys: "k1 k2"}, {Name: "envoy-2", Digest: "new"}}
	if diff := cmp.Diff(want, got, cmp.AllowUnexported(Enforcer{}, checkpointState{}, DatabaseState{})); diff != "" {
		t.Errorf("guests (-want +got):\n%s", diff)
	}
}
