package scenario

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// While no owner crashes, exact sharing must admit no request above the limit. It must admit at
// least 98 % of the requests that one exact limiter admits.
func TestExactSharingKeepsTheLimit(t *testing.T) {
	suite.Only(t, suite.Long)
	for name, change := range exactScenarios() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := Scenario{Name: name, Nodes: 10, Limit: PerSecond(1000), Load: Constant(10), Spread: Uniform(), Duration: 5 * s1}
			change(&s)
			for seed := range uint64(2) {
				r, err := Run(s, Exact, seed+1)
				if err != nil {
					t.Fatal(err)
				}
				t.Logf("seed %d: %.2f tokens above the limit, ratio %.2f %%", seed+1, r.Above(), 100*r.Ratio())
				if r.Above() > tolerance {
					t.Errorf("seed %d: %.3f tokens above the limit", seed+1, r.Above())
				}
				if r.Ratio() < .98 {
					t.Errorf("seed %d: %.2f %% of what one exact limiter admits, want 98", seed+1, 100*r.Ratio())
				}
			}
		})
	}
}

// During a split into two equal halves, each admits its share. Afterwards no token is leased twice,
// and a client below its limit is not denied.
func TestExactSharingDuringSplit(t *testing.T) {
	suite.Only(t, suite.Long)
	const breaks, heals = 3 * s1, 15 * s1 // long enough for owners to delete their records of other nodes
	for _, load := range []float64{.9, 10} {
		s := Scenario{
			Name: "two halves", Nodes: 10, Limit: PerSecond(1000), Load: Constant(load), Spread: Uniform(), Duration: 20 * s1,
			Faults: []Fault{{breaks, func(p *Pool) { p.Cut([]int{0, 1, 2, 3, 4}) }}, {heals, (*Pool).Heal}},
		}
		const seeds = 8
		meanAtHeal := 0.0
		for seed := range uint64(seeds) {
			r, err := Run(s, Exact, seed+1)
			if err != nil {
				t.Fatal(err)
			}
			// Until all nodes have noticed the split, the owner's half uses the whole limit, and
			// the other half its share.
			if over := r.Over(s1, breaks+s1, heals); over > .2 {
				t.Errorf("%gx, seed %d: %.2f %% too much in a second after all nodes have noticed the split, want at most 0.2", load, seed+1, over)
			}
			// The nodes notice the end of the split at different times too, which can admit a few tokens more.
			atHeal := r.Over(s1, heals-s1, s.Duration)
			if atHeal > 1 {
				t.Errorf("%gx, seed %d: %.2f %% too much in a second when the split ends, want at most 1", load, seed+1, atHeal)
			}
			meanAtHeal += atHeal / seeds
			if under := r.Under(heals, s.Duration); under > 1 { // tokens reserved for other nodes may remain at the end
				t.Errorf("%gx, seed %d: %.2f %% too little after the split, want at most 1", load, seed+1, under)
			}
			if part, _, _ := r.AdmittedRate(breaks, heals); load > 1 && (part < .98 || part > 1.02) {
				t.Errorf("%gx, seed %d: the halves admitted %.3f of the limit, want 0.98 to 1.02", load, seed+1, part)
			}
		}
		if meanAtHeal > .2 {
			t.Errorf("%gx: on average %.2f %% too much in a second when the split ends, want at most 0.2", load, meanAtHeal)
		}
	}
}

// exactScenarios returns changes of one scenario: 10 nodes with ten times a limit of 1000 per
// second.
func exactScenarios() map[string]func(*Scenario) {
	return map[string]func(*Scenario){
		"10x":      func(*Scenario) {},
		"2x":       func(s *Scenario) { s.Load = Constant(2) },
		"0.9x":     func(s *Scenario) { s.Load = Constant(.9) },
		"skewed":   func(s *Scenario) { s.Spread = Zipf() },
		"one node": func(s *Scenario) { s.Spread = One(3) },
		"hopping":  func(s *Scenario) { s.Spread = Hop(s1) },
		"hopping each 20 ms": func(s *Scenario) {
			s.Spread = Hop(20 * ms)
			s.Duration = 15 * s1
		}, // a fifth of the burst is always on its way between nodes
		"rotating":    func(s *Scenario) { s.Spread = Rotating(2 * s1) },
		"step to 10x": func(s *Scenario) { s.Load = Step(10, 2*s1) },
		"step to 100x": func(s *Scenario) {
			s.Load = Step(100, 2*s1)
			s.Duration = 4 * s1
		},
		"flash": func(s *Scenario) {
			s.Load = Flash(10, s1, 10*ms)
			s.Duration = 3 * s1
		},
		"20/s": func(s *Scenario) {
			s.Limit = PerSecond(20)
			s.Duration = 20 * s1
		},
		"5/min on fifty": func(s *Scenario) {
			s.Limit = Limit{Requests: 5, Per: 60 * s1}
			s.Nodes = 50
			s.Duration = 300 * s1
		},
		"fixed window": func(s *Scenario) { s.Limit.Algorithm = policy.FixedWindow },
		"sliding window": func(s *Scenario) {
			s.Limit.Algorithm = policy.SlidingWindow
			s.Load = Constant(2)
		},
		"lost and repeated": func(s *Scenario) { s.Network = Network{Min: ms, Max: 5 * ms, Loss: .1, Repeat: .1} },
		"stalls":            func(s *Scenario) { s.Network = Network{Min: ms, Max: 5 * ms, Stall: .01} },
		"clocks are off":    func(s *Scenario) { s.Skew = 200 * ms },
		"costs of 3":        func(s *Scenario) { s.Cost = 3 },
		"trains of 20":      func(s *Scenario) { s.Train = 20 },
		"fifty nodes":       func(s *Scenario) { s.Nodes = 50 },
		"a node pauses":     func(s *Scenario) { s.Faults = []Fault{{3 * s1, func(p *Pool) { p.Pause(0, 300*ms) }}} },
		"five join five": func(s *Scenario) {
			s.Later = 5
			for i := 5; i < 10; i++ {
				s.Faults = append(s.Faults, Fault{2 * s1, func(p *Pool) { p.Boot(i) }})
			}
		},
		"every node restarts": func(s *Scenario) {
			s.Duration = 16 * s1
			for i := range s.Nodes {
				s.Faults = append(s.Faults, Fault{s1 + limit.Span(i)*1300*ms, func(p *Pool) { p.Restart(i, 500*ms) }})
			}
		},
	}
}
