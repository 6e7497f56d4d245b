package queueing

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var seeds = flag.Int("seeds", 160, "number of random services for the laws of the order")

// randomService returns a service with up to five groups of 1 to 2,000 clients. With crowd, one of them invents its keys.
// The last two groups are modest probes: one has a new key for each request, and the other has returning clients.
func randomService(t *testing.T, seed uint64, crowd bool) *service {
	r := rand.New(rand.NewPCG(seed, 1))
	between := func(a, b float64) float64 { return a * math.Pow(b/a, r.Float64()) }
	slots := int(between(1, 201))
	shortest := between(.02, 10)
	size := float64(slots)
	s := &service{slots: slots, end: 5000 * shortest / size}
	s.patience = s.end / 6
	groups := 1 + r.IntN(4)
	if crowd {
		groups++
	}
	for i := range groups {
		g := &group{
			clients: int(between(1, pick(r, 4, 4*size, 2000))), length: shortest * between(1, min(30, max(1, 100/size))), spread: pick(r, .3, 1, 1.5),
			invents: crowd && i == 0, class: fair.Class{Weight: 1},
		}
		switch open := r.Float64() < .3; {
		case g.invents && open:
			g.load = size * between(.5, 2)
		case g.invents:
			g.clients = int(between(size, min(2000, 20*size)))
			g.loops = 1
		case open:
			g.load = size * between(.05, 2)
		default:
			g.loops = int(between(1, 3+2*size/float64(g.clients)))
		}
		if !g.invents {
			g.class.Weight = pick(r, 1., 1, 3, 10)
			g.class.Priority = pick(r, append(make([]fair.Priority, 8), fair.Low, fair.High)...)
		}
		if !g.invents && g.clients <= slots/8 && r.Float64() < .3 {
			g.class.Minimum = pick(r, 1., 2)
		}
		if r.Float64() < .3 {
			g.begin = s.end * .4 * r.Float64()
			g.end = g.begin + s.end*(.4+.4*r.Float64())
		}
		s.groups = append(s.groups, g)
	}
	newcomers := &group{clients: 20, length: shortest, spread: .5, load: 40 * shortest / s.end, class: fair.Class{Weight: 1}}
	returning := new(*newcomers)
	newcomers.invents = true
	if crowd {
		returning.twin = newcomers
		newcomers.load = 0
	}
	s.groups = append(s.groups, newcomers, returning)
	return s.run(t, seed)
}

func pick[T any](r *rand.Rand, among ...T) T { return among[r.IntN(len(among))] }

// probes returns the two probes of a randomService.
func (s *service) probes() (newcomers, returning *group) {
	return s.groups[len(s.groups)-2], s.groups[len(s.groups)-1]
}

// hasTenRounds reports whether the measured time is long enough to serve each client ten times.
func (s *service) hasTenRounds() bool {
	round := 0.0
	for _, g := range s.groups[:len(s.groups)-2] {
		if g.loops > 0 || !g.invents {
			round += float64(g.clients) * g.length / float64(s.slots)
		}
	}
	return 10*round <= s.end-s.begin
}

// outranksProbes reports whether a priority may keep the probes from being served.
func (s *service) outranksProbes() bool {
	return slices.ContainsFunc(s.groups, func(g *group) bool { return g.class.Priority == fair.High })
}

// parts returns which part of its due each group has got that had requests waiting nine tenths of the time. No request is
// interrupted, so a group counts only if it is due 30 of its own requests, and 10 of the longest kind.
func (s *service) parts() (all []float64) {
	longest := 0.0
	measured := s.end - s.begin
	for _, g := range s.groups {
		longest = max(longest, g.length)
	}
	for _, g := range s.groups[:len(s.groups)-2] {
		if float64(g.heldBack) < .9*float64(g.active) || g.due*measured < max(30*g.length, 10*longest) {
			continue
		}
		due := g.due
		if g.invents { // the oracle counts each key as a client, and does not know the bound on all newcomers together
			due *= MaxNewcomersPart
		}
		if g.load > 0 { // it is due no more than it sends
			due = min(due, g.load*(min(g.end, s.end)-max(g.begin, s.begin))/measured)
		}
		all = append(all, g.got/due)
	}
	return all
}

func quantile[T int | float64](values []T, q float64) T {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)-1))]
}

// Each run checks two laws by itself: the slots are never overfull or idle, and no grant exceeds a share.
func TestTheLawsOfTheOrder(t *testing.T) {
	suite.WithoutRace(t, "the order has only one goroutine")
	var parts []float64
	var overtakings []int
	var newcomers, returning group
	for seed := range uint64(*seeds) {
		crowd := seed%2 == 1
		s := randomService(t, seed, crowd)
		if s.hasTenRounds() && s.slots >= 4 {
			parts = append(parts, s.parts()...)
		}
		newProbe, returningProbe := s.probes()
		switch {
		case s.outranksProbes():
		case crowd:
			newcomers.addCounts(newProbe)
			returning.addCounts(returningProbe)
		case s.hasTenRounds():
			overtakings = append(overtakings, newProbe.overtakings...)
		}
	}
	t.Logf("%d groups got at least %.2f of their due, and nine tenths of them %.2f", len(parts), quantile(parts, 0), quantile(parts, .1))
	if quantile(parts, 0) < .4 || quantile(parts, .1) < .75 {
		t.Error("want 0.4 and 0.75")
	}
	t.Logf("without a crowd, %d grants overtook a newcomer at p90, and %d at p99", quantile(overtakings, .9), quantile(overtakings, .99))
	if quantile(overtakings, .9) > 1 || quantile(overtakings, .99) > 25 {
		t.Error("want at most 1 and 25")
	}
	t.Logf("in a crowd, %.3f of the new clients were served, and %.3f of the returning ones", newcomers.servedPart(), returning.servedPart())
	if math.Abs(newcomers.servedPart()-returning.servedPart()) > .03 {
		t.Error("want them within 0.03")
	}
}

func TestAClientGetsItsDue(t *testing.T) {
	suite.WithoutRace(t, "the order has only one goroutine")
	loops := func(clients, loops int, length, weight float64) *group {
		return &group{clients: clients, loops: loops, length: length, spread: .5, class: fair.Class{Weight: weight}}
	}
	crowd := func(clients int, length float64) *group {
		g := loops(clients, 1, length, 1)
		g.invents = true
		return g
	}
	from := func(begin float64, g *group) *group {
		g.begin = begin
		return g
	}
	for name, c := range map[string]struct {
		*service
		want float64 // part of its due for the first group
	}{
		"weight 10 in a crowd":        {&service{slots: 8, end: 120, patience: 5, groups: []*group{loops(1, 4, .4, 10), crowd(30, .4)}}, .9},
		"weight 1 in a crowd":         {&service{slots: 8, end: 240, patience: 5, groups: []*group{loops(1, 2, .4, 1), crowd(30, .4)}}, .9},
		"regulars beside a crowd":     {&service{slots: 8, end: 200, patience: 60, groups: []*group{loops(500, 1, .2, 1), crowd(20, .2)}}, 1 - newcomersPart},
		"weight 10 beside ten of 1":   {&service{slots: 8, end: 60, patience: 5, groups: []*group{loops(1, 12, .3, 10), loops(10, 2, .3, 1)}}, .95},
		"10 ms beside 10 minutes":     {&service{slots: 8, end: 20, patience: 5, groups: []*group{loops(1, 16, .01, 1), from(1, loops(1, 16, 600, 1))}}, .95},
		"after an hour without rival": {&service{slots: 4, begin: 3600, end: 3660, patience: 60, groups: []*group{loops(1, 8, 2, 1), from(3600, loops(7, 2, 2, 1))}}, .9},
	} {
		const runs = 4
		part := 0.0
		for seed := range uint64(runs) {
			g := c.copy().run(t, seed).groups[0]
			part += g.got / g.due / runs
		}
		t.Logf("%s: the client got %.2f of its due", name, part)
		if part < c.want {
			t.Errorf("%s: want at least %.2f", name, c.want)
		}
	}
}
