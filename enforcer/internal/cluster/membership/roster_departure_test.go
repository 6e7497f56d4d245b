package membership

import (
	"slices"
	"testing"
	"time"
)

// The roster makes a view after each event, as in an enforcer.
func TestViewAfterDepartures(t *testing.T) {
	now := time.Unix(1_000_000, 0)
	type event func(*roster)
	joins := func(name string, n byte, m meta) event {
		return func(r *roster) { r.update(name, at(n), true, m, now) }
	}
	ends := func(name string, n byte, m meta) event {
		return func(r *roster) { r.update(name, at(n), false, m, now) }
	}
	lists := func(seeds ...seed) event { return func(r *roster) { r.seeds = seeds } }
	fixedList := lists(listing(true, at(1)), listing(true, at(2)))
	guest := meta{guest: true}
	afterLeaving := func(more ...event) []event {
		return append([]event{fixedList, joins("b", 2, meta{}), ends("b", 2, meta{leaving: true})}, more...)
	}

	for name, c := range map[string]struct {
		events       []event
		want         []string
		wantExpected int
	}{
		"an enforcer that left a fixed list is not expected": {afterLeaving(fixedList), nil, 1},
		"a crashed enforcer is still expected":               {[]event{fixedList, joins("b", 2, meta{}), ends("b", 2, meta{})}, []string{"b"}, 2},
		"its successor is a member":                          {afterLeaving(joins("c", 2, meta{})), []string{"c"}, 2},
		"a successor that crashed is expected":               {afterLeaving(joins("c", 2, meta{}), ends("c", 2, meta{})), []string{"c"}, 2},
		"an address that is listed anew is expected":         {afterLeaving(lists(listing(false, at(2))), fixedList), nil, 2},
		"a live guest is a member":                           {[]event{joins("g", 5, guest)}, []string{"g"}, 2},
		"a dead guest is dropped at once":                    {[]event{joins("g", 5, guest), ends("g", 5, guest)}, nil, 1},
		"the previous process at the own address is omitted": {[]event{joins("old", 1, guest), joins("b", 2, meta{})}, []string{"b"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := &roster{self: node{name: "a", address: at(1), alive: true}}
			var v View
			for _, e := range c.events {
				e(r)
				v, _ = r.view(now)
			}
			var got []string
			for _, m := range v.Members {
				got = append(got, m.Name)
			}
			if !slices.Equal(got, c.want) || v.Expected != c.wantExpected {
				t.Errorf("members %v and %d expected, want %v and %d", got, v.Expected, c.want, c.wantExpected)
			}
		})
	}
}
