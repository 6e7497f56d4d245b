package decide_test

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

func strict(requests limit.Amount, per limit.Span) decide.Params {
	return must(decide.StrictWindow(requests, per))
}

// requestLog is the model of a strict window: it stores each request.
type requestLog []struct {
	at     limit.Instant
	tokens limit.Amount
}

func (l *requestLog) add(at limit.Instant, tokens limit.Amount) {
	*l = append(*l, requestLog{{at, tokens}}...)
}

// refund takes back the newest tokens.
func (l requestLog) refund(n limit.Amount) {
	for i := len(l) - 1; i >= 0; i-- {
		back := min(n, l[i].tokens)
		l[i].tokens -= back
		n -= back
	}
}

// within returns the tokens of the last span.
func (l requestLog) within(span limit.Span, now limit.Instant) (sum limit.Amount) {
	for i := len(l) - 1; i >= 0 && now.Sub(l[i].at) < span; i-- {
		sum += l[i].tokens
	}
	return sum
}

// A strict window counts at least the tokens of the last period. It counts at most those of a period and a step, and
// from 64 tokens on 1/16 of the highest count more.
func TestAStrictWindowAgreesWithALogOfRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		requests := limit.Amount(rapid.OneOf(rapid.Int64Range(1, 70), rapid.Int64Range(60, 1100), rapid.Int64Range(1, 1e9)).Draw(t, "requests"))
		per := limit.Span(rapid.Int64Range(int64(decide.MinPer), int64(decide.MaxPer/20)).Draw(t, "per"))
		pace := rapid.SampledFrom([]int64{1, 10, 100}).Draw(t, "requests in a period")
		p := strict(requests, per)
		state := decide.State{}
		now := start
		var log requestLog
		var highest limit.Amount
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			now = now.Add(limit.Span(rapid.Int64Range(0, 2*int64(per)/pace).Draw(t, "gap")))
			cost := limit.Amount(rapid.Int64Range(1, 1+3*int64(requests)/pace).Draw(t, "cost"))
			admitted := false
			switch kind := rapid.IntRange(0, 19).Draw(t, "kind"); {
			case kind == 19:
				state = p.Move(state, now, -cost)
				log.refund(cost)
			case kind == 18 && p.Used(state, now)+cost < math.MaxUint32:
				state = p.Debit(state, now, cost)
				log.add(now, cost)
			default:
				state, admitted = p.Take(state, now, cost)
				if admitted {
					log.add(now, cost)
				}
			}
			used := p.Used(state, now)
			least, most := log.within(per, now), log.within(per+per/48+1, now)
			highest = max(highest, used)
			if highest >= 64 {
				most += highest / 16
			}
			if used < least || used > most || admitted && least > requests {
				t.Fatalf("%d of %d tokens are used, want %d to %d", used, requests, least, most)
			}
			if _, ok := p.StateOf(state.Words()); !ok {
				t.Fatalf("the state %x is not valid", state.Words())
			}
		}
	})
}

// The requests that an ordinary sliding window admits too many: a burst at the end of a sub-window.
func TestAStrictWindowAdmitsNoSecondBurst(t *testing.T) {
	const per = 3 * limit.Minute
	first := start - start%limit.Instant(per) + limit.Instant(limit.Minute) - 1
	admittedInOnePeriod := func(p decide.Params) (n int) {
		state, ok := p.Take(decide.State{}, first, 5)
		for n = 5; ok; {
			if state, ok = p.Take(state, first.Add(per-1), 1); ok {
				n++
			}
		}
		return n
	}
	if ordinary, got := admittedInOnePeriod(sliding(5, per)), admittedInOnePeriod(strict(5, per)); ordinary <= 5 || got != 5 {
		t.Errorf("a strict window admits %d requests at a limit of 5, and an ordinary one %d", got, ordinary)
	}
}

func TestAStrictWindowAdmitsNearlyItsLimit(t *testing.T) {
	const periods = 20
	for _, requests := range []limit.Amount{5, 63, 64, 100, 1000, 1024, 1_000_000_000} {
		for _, c := range []struct{ demand, least float64 }{{0.93, 0.929}, {1, 0.95}, {2, 0.96}, {10, 0.96}} { // parts of the limit
			p := strict(requests, limit.Minute)
			state := decide.State{}
			cost := max(1, requests/1000)
			gap := limit.Span(float64(limit.Minute) * float64(cost) / float64(requests) / c.demand)
			admitted := limit.Amount(0)
			if requests == 5 && c.demand <= 2 {
				c.least = min(c.least, 5.0/6) // a request that comes just too early waits for the next one
			}
			for now := start; now < start.Add(periods*limit.Minute); now = now.Add(gap) {
				var ok bool
				if state, ok = p.Take(state, now, cost); ok {
					admitted += cost
				}
			}
			if got := float64(admitted) / float64(periods*requests); got < c.least {
				t.Errorf("a client that requests %v times its limit of %d gets %.3f of it, want at least %.3f", c.demand, requests, got, c.least)
			}
		}
	}
}

func TestAStrictWindowKeepsItsTimesWhenTheLimitChanges(t *testing.T) {
	from, to := strict(5, limit.Minute), strict(3, limit.Minute)
	state := from.Debit(from.Debit(decide.State{}, start, 3), start.Add(30*limit.Second), 2)
	state = decide.Rescale(state, start.Add(40*limit.Second), &from, &to)
	if before, after := to.Used(state, start.Add(limit.Minute-1)), to.Used(state, start.Add(62*limit.Second)); before != 5 || after != 2 {
		t.Errorf("%d tokens are used just before a minute has passed, and %d after it, want 5 and 2", before, after)
	}
}

func TestStateOfRejectsAStrictWindowWithMoreBatchesThanTokens(t *testing.T) {
	p := strict(5, limit.Minute)
	if _, ok := p.StateOf([3]uint64{1, 0b111, 2}); ok {
		t.Error("the state is accepted")
	}
}

func BenchmarkTake(b *testing.B) {
	berlin := zone("Europe/Berlin")
	for name, p := range map[string]decide.Params{
		"bucket": bucket(1000, limit.Second, 1000), "sliding": sliding(1000, limit.Second), "strict": strict(1000, limit.Second),
		"smallSliding": sliding(50, limit.Minute),
		"fixed":        fixed(1000, limit.Second), "month": calendar(1e9, decide.Month), "monthInZone": must(calendar(1e15, decide.Month).StartingOn(15, berlin)),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			state := decide.State{}
			now := start
			for b.Loop() {
				now = now.Add(2 * limit.Millisecond)
				state, _ = p.Take(state, now, 1)
				p.DescribeNext(state, now)
			}
		})
	}
}
