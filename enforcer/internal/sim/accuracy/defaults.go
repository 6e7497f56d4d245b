package main

import "github.com/sluice-dev/sluice/enforcer/internal/sim/accuracy/scenario"

// byDefault returns the cases with a limit that has no sharing. All other cases have sharing Gossip.
func byDefault(cases ...scenario.Scenario) (all []scenario.Scenario) {
	for _, s := range cases {
		all = append(all, with(s, "by default", func(s *scenario.Scenario) { s.Limit.DefaultSharing = true }))
	}
	return all
}

// threeAndTen returns cases with the usual sizes of a pool.
func threeAndTen(load scenario.Load) []scenario.Scenario {
	return []scenario.Scenario{pool(3, load, uniform), pool(10, load, uniform), pool(10, load, zipf)}
}

// defaults returns the rows with the goals of a default limit. It predicts usage near the limit only after a denial, so the
// beginning of a flood gets more than with Gossip.
func defaults() []row {
	floods := byDefault(join(threeAndTen(constant(2)), threeAndTen(constant(10)))...)
	steps := byDefault(threeAndTen(step(10))...)
	windows := byDefault(with(pool(3, constant(10), uniform), "windows", fixedWindow), with(pool(10, constant(10), zipf), "windows", fixedWindow))
	return []row{
		{"default", "no sharing, steady 2x and 10x", []measure{
			{what: "admitted too much", unit: "%", of: net, goal: atMost(0).within(.01), cases: floods},
			{what: "admitted too little", unit: "%", of: under, goal: atMost(.1).mean(), cases: floods},
			{what: "worst 1 s", unit: "%", of: over1, goal: atMost(10), cases: floods},
		}},
		{"default-step", "no sharing, step from 0 to 10x", []measure{
			{what: "worst 1 s", unit: "%", of: over1, goal: atMost(10), cases: steps},
			{what: "overdraft repaid in", unit: "s", of: repaid, goal: atMost(1).mean(), cases: steps},
		}},
		{"default-window", "no sharing, fixed window 1000/s at 10x", []measure{
			{what: "worst window", unit: "%", of: worstWindow, goal: atMost(10), cases: windows},
			{what: "mean window", unit: "%", of: meanWindow, goal: atMost(0).within(.05), cases: windows},
		}},
		{"default-cost", "no sharing, N=10", []measure{
			{what: "entries/s per node at 10x", of: perNode, goal: atMost(6).mean(), cases: byDefault(pool(10, constant(10), uniform))},
			{what: "entries/s per node at 0.49x", of: perNode, goal: atMost(1).mean(), cases: byDefault(pool(10, constant(.49), uniform), pool(10, constant(.49), zipf))},
		}},
	}
}
