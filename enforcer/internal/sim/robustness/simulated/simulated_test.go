package simulated_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness/simulated"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var driver = robustness.NewDriver(flag.CommandLine, robustness.Defaults{Seeds: 1, First: 1, Shrink: 40})

var (
	year    = flag.Bool("year", false, "give each seed the events of a customer's year")
	clocks  = flag.Bool("clocks", false, "give each seed wrong clocks at the end of a month")
	credits = flag.Bool("credits", false, "give each seed prepaid credits, and restores of a backup")
	stores  = flag.Bool("stores", false, "give each seed empty or late volumes, a dead peer in a rollout, or usage from a wrong clock")
	udp     = flag.Bool("udp", true, "let UDP pass; without it, frames arrive late after a split")
)

// excuses counts those of the stored scripts and the fixed seeds.
var excuses robustness.ExcuseCounts

func TestMain(m *testing.M) {
	m.Run()
	fmt.Print(&excuses)
}

func run(t *testing.T, s robustness.Script) (h *robustness.History, trace uint64) {
	c := simulated.New(t, s)
	h = robustness.Run(s, c)
	return h, c.Trace()
}

// TestSeeds checks the seeds or the script that its flags select.
func TestSeeds(t *testing.T) {
	driver.Run(t, generate, play)
}

func generate(seed uint64) robustness.Script {
	s := robustness.WithCheckpoints(robustness.Generate(seed))
	if *year {
		s = robustness.GenerateYear(seed)
	}
	if *clocks {
		s = robustness.GenerateClocks(seed)
	}
	if *credits {
		s = robustness.GenerateCredits(seed)
	}
	if *stores {
		s = robustness.GenerateStores(seed)
	}
	if !*udp {
		s.UDP = robustness.Closed
	}
	return s
}

// The soak goes on from the next seed.
func TestTheFirstFiftySeeds(t *testing.T) {
	suite.Only(t, suite.Checker)
	for seed := uint64(1); seed <= 50; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			check(t, robustness.WithCheckpoints(robustness.Generate(seed)))
		})
	}
}

func play(t *testing.T, s robustness.Script) robustness.Result {
	h, trace := run(t, s)
	t.Logf("trace %016x", trace)
	return robustness.Result{History: h, Violations: h.Violations(), Evidence: func() string { return fmt.Sprintf("its trace is %016x", trace) }}
}

// check fails the test if a script breaks a law.
func check(t *testing.T, s robustness.Script) {
	t.Helper()
	result := play(t, s)
	excuses.Add(result.History)
	if len(result.Violations) > 0 {
		t.Error(result.History.Describe(result.Violations))
	}
}

func TestASeedDeterminesItsRun(t *testing.T) {
	suite.Only(t, suite.Checker)
	seen := map[uint64]bool{}
	for seed := range uint64(4) {
		_, first := run(t, robustness.Generate(seed+1))
		if _, second := run(t, robustness.Generate(seed+1)); second != first || seen[first] {
			t.Errorf("seed %d has the traces %016x and %016x, want the same one twice, and one of its own", seed+1, first, second)
		}
		seen[first] = true
	}
}
