package estimate_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// The windows of these tests begin at start. The sliding one has sub-windows of 333 ms.
var (
	slidingSecond = must(decide.SlidingWindow(20, limit.Second))
	fixedSecond   = must(decide.FixedWindow(20, limit.Second))
)

func atMillis(ms limit.Span) limit.Instant { return start.Add(ms * limit.Millisecond) }

// The report waits for 700 ms at an owner that is paused.
func TestALateReportWithAForecastIsChargedToItsWindow(t *testing.T) {
	n := newNode(fixedSecond, 3)
	o := newOwner(fixedSecond, 3, start)
	n.receive(start, estimate.Update{Level: 20, Precise: true})
	n.estimate.Contend(start)
	n.request(atMillis(100), 1)
	n.request(atMillis(200), 1)
	first := n.counter().Report(atMillis(200))
	if first.Demand == 0 {
		t.Fatalf("the first report is %+v, want one with a demand", first)
	}
	o.apply(atMillis(200), 1, 1, first)

	n.request(atMillis(400), 5)
	o.apply(atMillis(1100), 1, 2, n.counter().Report(atMillis(400)))
	near(t, "level in the next window", o.level(atMillis(1100)), 20, .01)
}

func TestARepeatedReportIsChargedToItsWindow(t *testing.T) {
	for _, c := range []struct {
		name               string
		params             decide.Params
		usedAt, repeatedAt limit.Span // in milliseconds
		leftAt             limit.Span // when the token no longer counts
	}{
		{"in the next sub-window", slidingSecond, 300, 400, 1340},
		{"in the next fixed window", fixedSecond, 900, 1100, 1100},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(c.params, 3)
			o := newOwner(c.params, 3, start)
			n.request(start, 1)
			o.apply(start, 1, 1, n.counter().Report(start))

			n.request(atMillis(c.usedAt), 1)
			n.counter().Report(atMillis(c.usedAt)) // lost
			n.estimate.ReportAgain()
			o.apply(atMillis(c.repeatedAt), 1, 3, n.counter().Report(atMillis(c.repeatedAt)))
			near(t, "level", o.level(atMillis(c.leftAt)), 20, .01)
		})
	}
}

// The owner sends an update at 100 ms that arrives in time, and then one with 18 used tokens that arrives at 1400 ms.
func TestALateUpdateIsAppliedToItsWindow(t *testing.T) {
	for _, c := range []struct {
		name   string
		params decide.Params
		sentAt limit.Span // in milliseconds, by the owner's clock
		want   float64
	}{
		{"sliding window", slidingSecond, 300, 20},
		{"fixed window", fixedSecond, 300, 20},
		{"the owner's clock has stepped back", fixedSecond, 50, 2},
		{"the owner's clock was right too long ago", slidingSecond, 1200, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			update := func(at limit.Instant, used limit.Amount) estimate.Update {
				state := c.params.Debit(decide.State{}, at, used)
				return estimate.Update{Level: c.params.Level(state, at), Window: estimate.Window{At: at, State: state.Words()}}
			}
			n := newNode(c.params, 3)
			n.receive(atMillis(100), update(atMillis(100), 1))
			n.receive(atMillis(1400), update(atMillis(c.sentAt), 18))
			near(t, "level", n.level(atMillis(1400)), c.want, .01)
		})
	}
}

// returning is the registration of a node that has reported to another owner, whose counter has a state.
func returning(p *decide.Params, used int64, s decide.State, now limit.Instant) estimate.Report {
	rep := estimate.Report{Used: used, Register: true, Level: p.Level(s, now)}
	if p.Algorithm() != decide.Bucket {
		rep.Window = estimate.Window{At: now, State: s.Words()}
	}
	return rep
}

// Node 1 has reported two tokens to another owner, which it used between 100 and 400 ms.
func TestTheTokensOfAShortAbsenceAreSpreadOverIt(t *testing.T) {
	o := newOwner(slidingSecond, 3, start)
	o.apply(atMillis(100), 1, 1, estimate.Report{Used: 1, Fresh: true})
	state := slidingSecond.Debit(decide.State{}, atMillis(100), 3)
	o.apply(atMillis(400), 1, 2, returning(&slidingSecond, 3, state, atMillis(400)))
	near(t, "level when the first sub-window has left", o.level(atMillis(1340)), 20, .01)
}

// Node 1 has used 1 token, and then reported 6 more to another owner. Node 2 has only got the updates of that owner.
func TestTokensOfAnotherOwnerAreChargedOnce(t *testing.T) {
	for name, p := range map[string]decide.Params{
		"sliding window": must(decide.SlidingWindow(20, limit.Hour)),
		"fixed window":   must(decide.FixedWindow(20, limit.Hour)),
		"token bucket":   bucket(20, limit.Hour, 20),
	} {
		for order, nodes := range map[string][]int32{"user first": {1, 2}, "user last": {2, 1}} {
			t.Run(name+", "+order, func(t *testing.T) {
				o := newOwner(p, 3, start)
				o.apply(start, 1, 1, estimate.Report{Used: 1, Fresh: true})
				now := atMillis(700)
				state := p.Debit(decide.State{}, now, 7)
				used := map[int32]int64{1: 7, 2: 0}
				for _, node := range nodes {
					o.apply(now, node, 2, returning(&p, used[node], state, now))
				}
				near(t, "level", o.level(now), 13, .1)
			})
		}
	}
}

// Tokens that the other owner has never seen cannot be in the level of another node.
func TestUnreportedTokensOfAReturningNodeAreCharged(t *testing.T) {
	for name, p := range map[string]decide.Params{"window": must(decide.SlidingWindow(20, limit.Hour)), "bucket": bucket(20, limit.Hour, 20)} {
		o := newOwner(p, 3, start)
		o.apply(start, 1, 1, estimate.Report{Used: 1, Fresh: true})
		now := atMillis(700)
		state := p.Debit(decide.State{}, now, 7)
		o.apply(now, 2, 1, returning(&p, 0, state, now))

		rep := returning(&p, 5, state, now)
		rep.Unreported = 3
		o.apply(now, 1, 2, rep)
		near(t, "level of a "+name, o.level(now), 10, .1)
	}
}
