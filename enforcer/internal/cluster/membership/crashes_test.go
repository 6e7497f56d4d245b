package membership

import (
	"net/netip"
	"testing"
	"time"
)

func TestADoubleCrash(t *testing.T) {
	for name, c := range map[string]struct {
		second meta   // the first is in zone a
		own    string // the zone of the witness
		later  time.Duration
		want   bool
	}{
		"in two zones":        {second: meta{zone: "b"}, want: true},
		"in one zone":         {second: meta{zone: "a"}},
		"in the only zone":    {second: meta{zone: "a"}, own: "a", want: true},
		"one after the other": {second: meta{zone: "b"}, later: time.Minute},
		"one has handed over": {second: meta{zone: "b", leaving: true}},
		"one is a guest":      {second: meta{zone: "b", guest: true}},
	} {
		var r roster
		r.self.zone = c.own
		now := time.Unix(1000, 0)
		first := netip.MustParseAddrPort("10.0.0.1:1")
		second := netip.MustParseAddrPort("10.0.0.2:1")
		for _, alive := range []bool{true, false} {
			r.update("first", first, alive, meta{zone: "a"}, now)
			r.update("second", second, alive, c.second, now.Add(c.later))
		}
		if at := r.crashes.double(); at.IsZero() == c.want {
			t.Errorf("%s: the last double crash is at %v", name, at)
		}
	}
}

func TestAProcessThatAnswersAgainHasNotCrashed(t *testing.T) {
	for name, c := range map[string]struct {
		process uint64
		heard   time.Duration // after the silence began
		want    bool
	}{
		"the same process":                  {process: 1, heard: time.Second},
		"a restart":                         {process: 2, heard: time.Second, want: true},
		"a restart, before its first frame": {process: 1, heard: -time.Second, want: true},
	} {
		var r roster
		now := time.Unix(1000, 0)
		for _, peer := range []string{"10.0.0.1:1", "10.0.0.2:1"} {
			address := netip.MustParseAddrPort(peer)
			r.update(peer, address, true, meta{}, now.Add(-time.Hour))
			r.heard(peer, 1, now.Add(-time.Second))
			r.update(peer, address, false, meta{}, now)
			r.update(peer, address, true, meta{}, now.Add(time.Second))
			r.heard(peer, c.process, now.Add(c.heard))
		}
		if at := r.crashes.double(); at.IsZero() == c.want {
			t.Errorf("%s: the last double crash is at %v", name, at)
		}
	}
}
