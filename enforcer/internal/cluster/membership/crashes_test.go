package membership

import (
	"net/netip"
	"testing"
	"time"
)

func TestADoubleCrash(t *testing.T) {
	for name, c := range map[string]struct {
		second meta // the first is in zone a
		later  time.Duration
		want   bool
	}{
		"in two zones":        {second: meta{zone: "b"}, want: true},
		"in one zone":         {second: meta{zone: "a"}},
		"one after the other": {second: meta{zone: "b"}, later: time.Minute},
		"one has handed over": {second: meta{zone: "b", leaving: true}},
		"one is a guest":      {second: meta{zone: "b", guest: true}},
	} {
		var r roster
		now := time.Unix(1000, 0)
		first := netip.MustParseAddrPort("10.0.0.1:1")
		second := netip.MustParseAddrPort("10.0.0.2:1")
		for _, alive := range []bool{true, false} {
			r.update("first", first, alive, meta{zone: "a"}, now)
			r.update("second", second, alive, c.second, now.Add(c.later))
		}
		if at := r.crashes.double; at.IsZero() == c.want {
			t.Errorf("%s: the last double crash is at %v", name, at)
		}
	}
}
