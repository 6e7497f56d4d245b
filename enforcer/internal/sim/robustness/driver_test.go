package robustness

import (
	"slices"
	"testing"
)

func TestAKindSelectsSeeds(t *testing.T) {
	d := Driver{seeds: 5, first: 100, kind: "fairRate,queue"}
	scripts := d.scripts(t, Generate)
	if len(scripts) != d.seeds {
		t.Errorf("got %d scripts, want %d", len(scripts), d.seeds)
	}
	for _, s := range scripts {
		if s.Seed < 100 || !slices.ContainsFunc(s.Limits, func(l Limit) bool { return l.Kind == FairRate && l.Wait }) {
			t.Errorf("this script was selected: %s", s)
		}
	}
}
