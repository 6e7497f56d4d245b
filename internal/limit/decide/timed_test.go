package decide_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// stored returns a state as it comes back from a file, or from a node of release 0.5.
func stored(p *decide.Params, s decide.State) decide.State {
	s, _ = p.StateOf(s.Words())
	return s
}

func smallWindow(t *rapid.T) decide.Params {
	requests := rapid.Int64Range(1, 63).Draw(t, "requests")
	per := rapid.Int64Range(requests*int64(limit.Second), int64(30*limit.Day)).Draw(t, "per")
	return sliding(limit.Amount(requests), limit.Span(per))
}

func TestASlidingWindowAdmitsASteadyClient(t *testing.T) {
	for _, per := range []limit.Span{limit.Second, limit.Minute, limit.Hour} {
		for requests := limit.Amount(1); requests <= min(70, 9*limit.Amount(per/limit.Second)); requests++ {
			p := sliding(requests, per)
			for _, percent := range []int{76, 80, 90, 95} {
				if denied := deniedAcross(&p, &p, percent, start.Add(20*per)); denied > 0 {
					t.Errorf("%d per %v: a client at %d %% loses %d requests", requests, per.Duration(), percent, denied)
				}
			}
		}
	}
}

func TestAChangeOfASmallLimitDeniesNoSteadyClient(t *testing.T) {
	for _, requests := range []limit.Amount{1, 2, 3, 5, 10} {
		eachChange(t, requests, limit.Hour, checkSteadyAcross)
	}
}

// A large window has no times, so it shows what release 0.5 would store and count.
func TestTimesChangeNoCountAndDelayNoToken(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := smallWindow(t)
		large := sliding(1000, p.Per())
		var timed, plain decide.State
		for _, a := range arrivals(t, &p) {
			switch rapid.IntRange(0, 7).Draw(t, "operation") {
			case 0:
				timed = p.Move(timed, a.at, -a.cost)
				plain = large.Move(plain, a.at, -a.cost)
			case 1:
				timed = p.DebitAll(timed, a.at, p.Newest(timed, a.at, a.cost))
				plain = large.DebitAll(plain, a.at, large.Newest(plain, a.at, a.cost))
			default:
				timed = p.Debit(timed, a.at, a.cost)
				plain = large.Debit(plain, a.at, a.cost)
			}
			if timed.Words() != plain.TimedWords() {
				t.Fatalf("the stored words are %x, want %x", timed.Words(), plain.TimedWords())
			}
			if got, most := p.Used(timed, a.at), large.Used(plain, a.at); got > most {
				t.Fatalf("%d tokens are used, but only %d without times", got, most)
			}
		}
	})
}

func TestASmallWindowKeepsItsBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := smallWindow(t)
		var state decide.State
		var admitted []event
		late := limit.Span(0)
		for _, a := range arrivals(t, &p) {
			a.cost = min(a.cost, p.Burst())
			late += p.RetryAfter(state, a.at.Add(late), a.cost)
			a.at = a.at.Add(late)
			var ok bool
			state, ok = p.Take(state, a.at, a.cost)
			if !ok {
				t.Fatal("a request is denied after its time to retry")
			}
			admitted = append(admitted, a)
			sum := limit.Amount(0)
			for i := len(admitted) - 1; i >= 0; i-- {
				sum += admitted[i].cost
				age := a.at.Sub(admitted[i].at)
				if age < p.Per() && sum >= 2*p.Burst() || age < p.Per()*2/3 && sum > p.Burst() {
					t.Fatalf("%d tokens were admitted in %v", sum, age.Duration())
				}
			}
			if r := p.DescribeNext(state, a.at); p.NextAfter(a.at, r.ResetAfter) < r.RetryAfter {
				t.Fatalf("NextAfter is too early for %+v", r)
			}
		}
	})
}

func TestOnlySmallWindowsHaveTimedWords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := params(t)
		state, _ := history(t, &p)
		words := state.TimedWords()
		if got, ok := p.StateOf(words); !ok || got != state {
			t.Fatalf("the words %x do not give the same state", words)
		}
		if words == state.Words() {
			return
		}
		other := params(t)
		if _, ok := other.StateOf(words); ok != (other.Algorithm() == decide.Sliding) && other.Per() <= p.Per() {
			t.Fatalf("algorithm %d accepts the words %x: %t", other.Algorithm(), words, ok)
		}
		if p.Algorithm() != decide.Sliding || p.Requests() >= 64 {
			t.Fatalf("the words %x have times", words)
		}
	})
}

func TestARaisedWindowKeepsItsTimesUntilTheyLeave(t *testing.T) {
	small, large := sliding(3, 3*limit.Second), sliding(70, 3*limit.Second)
	now := start.Add(3100 * limit.Millisecond)
	state := decide.Rescale(small.Debit(decide.State{}, start, 3), now, &small, &large)
	state = large.Debit(state, now, 1)
	if large.Used(state, now) != 1 {
		t.Errorf("%d tokens are used, want 1", large.Used(state, now))
	}
	state = large.Debit(state, now.Add(limit.Second), 1)
	if state.TimedWords() != state.Words() {
		t.Error("the large window still has times")
	}
}

func FuzzTimedWords(f *testing.F) {
	p := sliding(3, 3*limit.Second)
	other := strict(3, 3*limit.Second)
	words := p.Debit(p.Debit(decide.State{}, start, 2), start.Add(limit.Second/2), 3).TimedWords()
	f.Add(words[0], words[1], words[2], uint16(3200))
	f.Add(words[0], words[1], uint64(0x800ffe05), uint16(0)) // the last token is before the first
	f.Fuzz(func(t *testing.T, first, second, third uint64, millis uint16) {
		state, ok := p.StateOf([3]uint64{first, second, third})
		if !ok {
			return
		}
		now := start.Add(limit.Span(millis) * limit.Millisecond)
		if got, most := p.Used(state, now), p.Used(stored(&p, state), now); got > most {
			t.Errorf("%d tokens are used, but only %d without times", got, most)
		}
		if _, ok := p.StateOf(p.Newest(p.Debit(state, now, 1), now, 3).TimedWords()); !ok {
			t.Error("a valid state has become invalid")
		}
		p.RetryAfter(state, now, 1)
		decide.Rescale(state, now, &p, &other)
	})
}
