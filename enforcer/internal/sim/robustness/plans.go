package robustness

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the clients whose plan, number and billing day change. Change it together with docs/guarantees.md.

// Plans says how the requests of a long limit select their rate.
type Plans string

// The ways to select a rate.
const (
	When Plans = "when" // by overrides[].when
	From Plans = "from" // by these, or by rate.from; the limit is a Zoned FixedWindow
)

const (
	// A client's number is from lowestLevel to highestLevel tenths of the limit's size. There is a plan for each level.
	lowestLevel, highestLevel = 3, 12

	// topUp is the cost of each call of a client that tops up, in levels. The number of its last call is too low for that.
	topUp = 2

	// maxLag is how much later one node may see a change than another one.
	maxLag = time.Second

	plansStream = 0x706c616e73
)

// addPlans gives plans to some long limits. It has its own random numbers, so the seed keeps its other limits and its faults.
func addPlans(seed uint64, limits []Limit) {
	r := rand.New(rand.NewPCG(seed, plansStream))
	for i := range limits {
		switch l := &limits[i]; {
		case !l.isLong() || r.IntN(3) == 0:
		case l.Algorithm == policy.FixedWindow, l.Algorithm == "" && r.IntN(2) == 0:
			l.Plans = From
			l.Algorithm = policy.FixedWindow
			l.Zoned = true
		default:
			l.Plans = When
		}
	}
}

// numberAt returns the tokens of a level.
func (l Limit) numberAt(level int) int { return l.size() * level / 10 }

// setPlans adds the plans of a limit to its policy. Requests without an Entry for them get the limit's own rate.
func (l Limit) setPlans(out *policy.Limit) {
	for level := lowestLevel; l.Plans != "" && level <= highestLevel; level++ {
		rate := out.Rate
		rate.Requests = int64(l.numberAt(level) * l.unit())
		out.Overrides = append(out.Overrides, policy.Override{When: []string{fmt.Sprintf("descriptor['plan'] == '%d'", level)}, Rate: &rate})
	}
	if l.Plans == From {
		const entryOr = "descriptor['%[1]s'] == '' ? %[2]d : int(descriptor['%[1]s'])"
		out.Rate.From = policy.RateFrom{Requests: fmt.Sprintf(entryOr, "number", out.Rate.Requests), StartDay: fmt.Sprintf(entryOr, "day", out.Rate.StartDay)}
	}
}

// changing is how the level of a client changes, from the first fault on.
type changing struct {
	first, last int           // levels; 0: it has the limit's own rate
	every       time.Duration // between two changes
	atRandom    bool          // it jumps between the levels, instead of taking one step at a time
	topsUp      bool          // instead, it buys topUp levels before each call, and waits for the answer
}

// subscribers returns the further clients of a limit with Plans. All but the honest ones reach their number early.
func subscribers(l Limit, newcomer time.Duration) map[string]behaviour {
	if l.Plans == "" {
		return nil
	}
	const ms = time.Millisecond
	burst := quota * (lowestLevel + 1) / 10 / 5
	cost := 5 * l.size() / quota
	all := map[string]behaviour{
		"rising":   {burst: burst, cost: cost, every: 100 * ms, changes: changing{every: 3000 * ms, first: lowestLevel, last: highestLevel - 1}},
		"falling":  {burst: burst, cost: cost, every: 200 * ms, changes: changing{every: 700 * ms, first: highestLevel, last: lowestLevel}},
		"wavering": {burst: burst, cost: cost, every: 100 * ms, changes: changing{every: 700 * ms, first: lowestLevel, last: highestLevel / 2, atRandom: true}},
		"moving":   {honest: true, burst: 6, cost: 2, every: time.Second, changes: changing{every: 1300 * ms, first: highestLevel - 3, last: highestLevel, atRandom: true}},
	}
	if l.Kind == Quota {
		b := behaviour{honest: true, burst: 5, cost: l.numberAt(topUp), changes: changing{first: lowestLevel, last: highestLevel, topsUp: true}}
		all["topped-up"] = b
		b.begins = newcomer
		all["topped-up-later"] = b
	}
	return all
}

// awaitsTopUp reports whether the client needs an answer before it may top up again.
func (c *client) awaitsTopUp() bool {
	return c.changes.topsUp && len(c.calls) > 0 && c.calls[len(c.calls)-1].To == 0
}

// Entry is an entry of a descriptor.
type Entry struct{ Key, Value string }

// Entries returns the descriptor of a call.
func (c *Call) Entries() (all []Entry) {
	for _, position := range c.Limits {
		all = append(all, Entry{LimitName(position), c.Client})
	}
	return append(all, c.terms...)
}

// subscribe gives a call the plan, or the number and billing day, that its node sees now. The audit has the client's highest
// number, so usage that a lower one has hidden must count again.
func (r *runner) subscribe(call *Call) {
	c := call.client
	l := r.Script.Limits[call.Limits[0]]
	step := topUp * (c.sent - 1)
	if every := c.changes.every; every > 0 {
		lag := time.Duration(call.Node) * maxLag * 3 / 8 % maxLag
		step = max(0, int((r.cluster.Now()-r.Load.From-warmUp+every-lag)/every))
	}
	random := rand.New(rand.NewPCG(r.Script.Seed, plansStream+uint64(c.changes.every)+uint64(step)))
	level := c.changes.levelAt(step, random)
	if call.audit {
		level = c.highest
	}
	call.number = l.numberAt(level)
	c.highest = max(c.highest, level)
	if l.Plans == When || random.IntN(4) == 0 {
		call.terms = []Entry{{"plan", fmt.Sprint(level)}}
		return
	}
	day := 1 + (r.Epoch.Day()+3+random.IntN(20))%28 // no period ends during the run
	if r.Script.has(MonthEnd) {
		day = 1
	}
	call.terms = []Entry{{"number", fmt.Sprint(call.number * l.unit())}, {"day", fmt.Sprint(day)}}
}

func (c changing) levelAt(step int, r *rand.Rand) int {
	switch {
	case c.atRandom:
		return c.first + r.IntN(c.last-c.first+1)
	case c.first < c.last:
		return min(c.first+step, c.last)
	}
	return max(c.first-step, c.last)
}

// hasOwnNumber reports whether the calls of the account select their rate.
func (a *account) hasOwnNumber() bool { return len(a.calls) > 0 && a.calls[0].number > 0 }

// highestNumber returns the highest number that the client has sent until a time, or its first one.
func (a *account) highestNumber(t time.Duration) int {
	highest := a.calls[0].number
	for _, c := range a.calls {
		if c.From <= t {
			highest = max(highest, c.number)
		}
	}
	return highest
}
