package scenario

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const ms = limit.Millisecond

// agreement is the largest difference between the levels of two nodes after a time without
// requests, as a part of the burst. It is above 0 because nodes do not report usage within their
// leeway.
const agreement = .03

// Levels returns the number of tokens that each node would still admit. It is -1 for a node that is
// down.
func (p *Pool) Levels(key int) []limit.Amount {
	levels := make([]limit.Amount, len(p.members))
	for i, m := range p.members {
		levels[i] = -1
		if m.limiter != nil {
			levels[i] = m.limiter.Remaining(m.node.Now(), key)
		}
	}
	return levels
}

// chaos returns a scenario with all kinds of failures. Frames are lost, repeated, delayed and
// reordered, clocks are wrong, and there are 12 random faults.
func chaos(seed uint64) Scenario {
	random := rand.New(rand.NewPCG(seed, 7))
	s := Scenario{
		Name: fmt.Sprint("chaos ", seed), Nodes: 5, Keys: 3, Limit: PerSecond(200), Spread: Rotating(700 * ms),
		Load: OnOff(5, 1500*ms, .7), Duration: 8 * s1, Skew: 20 * ms, Drift: 1e-4,
		Network: Network{Max: 10 * ms, Loss: .05, Repeat: .05, Stall: .01},
	}
	switch seed % 3 {
	case 1:
		s.Limit.Algorithm = policy.FixedWindow
	case 2:
		s.Limit.Algorithm = policy.SlidingWindow
	}
	for range 12 {
		at := limit.Span(random.Int64N(int64(6 * s1)))
		node := random.IntN(s.Nodes)
		f := []func(*Pool){
			func(p *Pool) { p.Crash(node) },
			func(p *Pool) { p.Boot(node) },
			func(p *Pool) { p.Restart(node, 300*ms) },
			func(p *Pool) { p.Pause(node, 400*ms) },
			func(p *Pool) { p.Cut([]int{node, (node + 1) % 5}) },
			func(p *Pool) { p.Break(node, (node+1)%5) },
			(*Pool).Heal,
		}[random.IntN(7)]
		s.Faults = append(s.Faults, Fault{at, f})
	}
	return s
}

// Run returns an error if a node admits more than the whole limit, or rejects the frame of another
// node.
func TestRunWithRandomFailures(t *testing.T) {
	forgetfulOwners := []uint64{38, 125, 257, 350} // in these runs, an owner tells a node that its tokens have returned
	for _, seed := range append([]uint64{0, 1, 2, 3, 4, 5}, forgetfulOwners...) {
		if _, err := Run(chaos(seed), Engine, seed); err != nil {
			t.Error(err)
		}
	}
}

func TestSameSeedGivesSameTrace(t *testing.T) {
	seen := map[uint64]string{}
	for seed := range uint64(3) {
		for name, maker := range map[string]Maker{"engine": Engine, "windows": NaiveWindow, "buckets": NaiveBucket} {
			name = fmt.Sprintf("%s, seed %d", name, seed)
			first, err := Run(chaos(0), maker, seed)
			if err != nil {
				t.Fatal(err)
			}
			second, err := Run(chaos(0), maker, seed)
			if err != nil {
				t.Fatal(err)
			}
			if first.Trace != second.Trace {
				t.Errorf("%s: two runs have the traces %x and %x", name, first.Trace, second.Trace)
			}
			if other, exists := seen[first.Trace]; exists {
				t.Errorf("%s: the trace equals that of %s", name, other)
			}
			seen[first.Trace] = name
		}
	}
}

func TestRunReportsANodeAboveTheLimit(t *testing.T) {
	s := Scenario{Name: "greedy", Nodes: 2, Limit: PerSecond(100), Load: Constant(5), Spread: Uniform(), Duration: 2 * s1}
	_, err := Run(s, stub{keepsLimit: true}.make, 1)
	if err == nil || !strings.Contains(err.Error(), "tokens more than the whole limit") {
		t.Errorf("Run() = %v, want an error that explains this", err)
	}
}

func TestRunReportsANodeThatIsNotReady(t *testing.T) {
	s := Scenario{Name: "slow", Nodes: 2, Limit: PerSecond(100), Load: Constant(5), Spread: Uniform(), Duration: 2 * s1}
	_, err := Run(s, stub{starting: func(name string) bool { return name == "b" }}.make, 1)
	if err == nil || !strings.Contains(err.Error(), "node b: start: not ready after 5s") {
		t.Errorf("Run() = %v, want an error that explains this", err)
	}
}

// idleAfterLoad returns a pool after 4 s with load and 6 s without. The limit has hardly any
// refill.
func idleAfterLoad(t *testing.T, seed uint64, x float64, faults ...Fault) *Pool {
	t.Helper()
	s := Scenario{
		Name: "idle", Nodes: 5, Limit: Limit{Requests: 1000, Per: 24 * limit.Hour}, Load: Constant(1), Spread: Zipf(),
		Duration: 4 * s1, Network: Network{Max: 5 * ms, Loss: .02, Repeat: .02},
	}
	s.Load = Constant(x / 4 * 24 * 3600) // x times the burst in 4 s
	p, err := open(&s, Engine, seed)
	if err != nil {
		t.Fatal(err)
	}
	p.source.start()
	for _, f := range faults {
		p.At(p.Now().Add(f.At), func() { f.Do(p) })
	}
	p.Run(s.Duration + 6*s1)
	if err := errors.Join(p.errs...); err != nil {
		t.Fatal(err)
	}
	return p
}

// After some time without requests, all nodes must have nearly the same level.
func TestNodesAgreeWithoutLoad(t *testing.T) {
	for _, c := range []struct {
		name   string
		faults []Fault
	}{
		{"no fault", nil},
		{"after a restart", []Fault{{2 * s1, func(p *Pool) { p.Restart(1, 500*ms) }}}},
		{"after a pause", []Fault{{2 * s1, func(p *Pool) { p.Pause(0, 800*ms) }}}},
		{"after a cut", []Fault{{s1, func(p *Pool) { p.Cut([]int{0, 1}) }}, {3 * s1, (*Pool).Heal}}},
	} {
		for _, x := range []float64{.4, .9, 3} {
			for seed := range uint64(2) {
				p := idleAfterLoad(t, seed, x, c.faults...)
				for range 2 { // a query makes a node request the level from the owner
					p.Levels(0)
					p.Run(s1)
				}
				levels := p.Levels(0)
				least, most := levels[0], levels[0]
				for _, l := range levels {
					least, most = min(least, l), max(most, l)
				}
				if slack := agreement * p.scenario.Limit.Depth(); float64(most-least) > slack {
					t.Errorf("%s, seed %d, load of %v bursts: the levels are %v, want a difference of at most %v", c.name, seed, x, levels, slack)
				}
			}
		}
	}
}

// Nodes notice the crash of an owner at different times. The new owner must not count too little.
func TestOwnerCrashDoesNotExceedTheLimit(t *testing.T) {
	const breaks = 5 * s1
	for _, spread := range []Spread{Uniform(), Zipf()} {
		sum := 0.0
		for seed := range uint64(4) {
			s := Scenario{
				Name: "crash", Nodes: 10, Limit: PerSecond(1000), Load: Constant(10), Spread: spread, Duration: 8 * s1,
				Faults: []Fault{{breaks, func(p *Pool) { p.Crash(p.Owner(0)) }}},
			}
			r, err := Run(s, Engine, seed+1)
			if err != nil {
				t.Fatal(err)
			}
			sum += r.Over(s1, breaks, s.Duration)
			if _, least, _ := r.AdmittedRate(breaks, s.Duration); least < .85 {
				t.Errorf("%s, seed %d: %v of the limit admitted in one second, want at least 0.85", spread.Name, seed+1, least)
			}
		}
		if mean := sum / 4; mean > .3 {
			t.Errorf("%s: %.2f %% too much in the worst second, mean of four runs, want at most 0.3", spread.Name, mean)
		}
	}
}

// During a split, each half predicts the usage of the other half for 10 s, so together they admit about the limit.
// Afterwards each half admits the limit.
func TestHalvesTogetherAdmitTheLimitAtFirst(t *testing.T) {
	suite.Only(t, suite.Long)
	for _, spread := range []Spread{Uniform(), Zipf()} {
		for seed := range uint64(3) {
			s := Scenario{
				Name: "cut", Nodes: 10, Limit: PerSecond(1000), Load: Constant(10), Spread: spread, Duration: 18 * s1,
				Faults: []Fault{
					{4 * s1, func(p *Pool) { p.Cut([]int{0, 1, 2, 3, 4}) }},
					{9 * s1, (*Pool).detectLinks}, // an update without a change
				},
			}
			r, err := Run(s, Engine, seed+1)
			if err != nil {
				t.Fatal(err)
			}
			if part, _, _ := r.AdmittedRate(15500*ms, s.Duration); part < 1.8 || part > 2.06 {
				t.Errorf("%s, seed %d: %.3f of the limit admitted at the end, want 1.8 to 2.06", spread.Name, seed+1, part)
			}
			if part, _, most := r.AdmittedRate(4*s1, 13*s1); part < .92 || part > 1.03 || most > 1.15 {
				t.Errorf("%s, seed %d: %.3f of the limit admitted, and %.3f in one second, want 0.92 to 1.03, and at most 1.15", spread.Name, seed+1, part, most)
			}
		}
	}
}
