package lease_test

import (
	"cmp"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// history has all requests that a pool received, and those that it admitted.
type history struct {
	arrivals   []arrival
	admissions []admission
}

type arrival struct {
	at   limit.Instant
	key  limit.Key
	cost limit.Amount
}

type admission struct {
	began, at limit.Instant // when the request arrived, and when it was admitted
	key       limit.Key
	cost      limit.Amount
	node      int32
}

func (h *history) arrived(now limit.Instant, key uint64, cost limit.Amount) {
	h.arrivals = append(h.arrivals, arrival{now, id(key).Key, cost})
}

func (h *history) admit(a admission) { h.admissions = append(h.admissions, a) }

// over returns the highest number of tokens by which the pool was above the limit.
func (h *history) over(p *decide.Params) (worst limit.Amount) {
	states := map[limit.Key]decide.State{}
	for _, a := range h.admissions {
		s := p.Move(states[a.key], a.at, a.cost)
		worst = max(worst, p.Used(s, a.at)-p.Burst())
		states[a.key] = s
	}
	return worst
}

// part returns the tokens that the pool has admitted since an instant, and those that one
// limiter would have admitted of the same requests.
func (h *history) part(p *decide.Params, since limit.Instant) (got, exact limit.Amount) {
	states := map[limit.Key]decide.State{}
	for _, a := range h.arrivals {
		s, ok := p.Take(states[a.key], a.at, a.cost)
		states[a.key] = s
		if ok && a.at >= since {
			exact += a.cost
		}
	}
	for _, a := range h.admissions {
		if a.at >= since {
			got += a.cost
		}
	}
	return got, exact
}

// between returns the admitted tokens in a stretch of time, of admissions that which selects.
func (h *history) between(from, to limit.Instant, which func(admission) bool) (sum limit.Amount) {
	for _, a := range h.admissions {
		if a.at >= from && a.at < to && which(a) {
			sum += a.cost
		}
	}
	return sum
}

func anyAdmission(admission) bool { return true }

// linearizable reports whether one bucket could have admitted all requests, each at some
// instant between its arrival and its answer.
//
// It could if the requests that arrived and were answered within any time t cost at most burst
// + rate*t. This is a scheduling problem: a server works on each request for the time in which
// its tokens are refilled. Each request is due at its answer, plus the time for a burst.
// Earliest deadline first is the best order (Liu and Layland, 1973), so the function simulates
// it.
func linearizable(p *decide.Params, all []admission) bool {
	byKey := map[limit.Key][]admission{}
	for _, a := range all {
		byKey[a.key] = append(byKey[a.key], a)
	}
	for _, of := range byKey {
		if !linearizableKey(p, of) {
			return false
		}
	}
	return true
}

func linearizableKey(p *decide.Params, all []admission) bool {
	slices.SortStableFunc(all, func(a, b admission) int { return cmp.Compare(a.began, b.began) })
	begin := all[0].began
	// The unit of time is 1/Requests nanoseconds, so a token takes Per units and all numbers
	// are whole.
	clock := func(t limit.Instant) int64 { return int64(t.Sub(begin)) * int64(p.Requests()) }
	work := func(n limit.Amount) int64 { return int64(n) * int64(p.Per()) }
	type job struct{ left, due int64 }
	var jobs []job // ordered by due
	now := int64(0)
	for len(all)+len(jobs) > 0 {
		if len(jobs) == 0 {
			now = max(now, clock(all[0].began))
		}
		for len(all) > 0 && clock(all[0].began) <= now {
			j := job{work(all[0].cost), clock(all[0].at) + work(p.Burst())}
			at, _ := slices.BinarySearchFunc(jobs, j, func(a, b job) int { return cmp.Compare(a.due, b.due) })
			jobs = slices.Insert(jobs, at, j)
			all = all[1:]
		}
		until := now + jobs[0].left
		if len(all) > 0 {
			until = min(until, clock(all[0].began))
		}
		if until > jobs[0].due {
			return false
		}
		jobs[0].left -= until - now
		if jobs[0].left == 0 {
			jobs = jobs[1:]
		}
		now = until
	}
	return true
}

func TestLinearizable(t *testing.T) {
	p := bucket(1, sec, 2)
	at := func(began, answered limit.Span) admission {
		return admission{began: start.Add(began * ms), at: start.Add(answered * ms), cost: 1, key: id(1).Key}
	}
	for _, c := range []struct {
		name    string
		history []admission
		want    bool
	}{
		{"nothing", nil, true},
		{"a burst", []admission{at(0, 0), at(0, 0)}, true},
		{"more than a burst", []admission{at(0, 0), at(0, 0), at(0, 0)}, false},
		{"a token too early", []admission{at(0, 0), at(0, 0), at(999, 999)}, false},
		{"a token in time", []admission{at(0, 0), at(0, 0), at(1000, 1000)}, true},
		{"a request that waited long enough", []admission{at(0, 0), at(0, 0), at(10, 1000)}, true},
		{"a request that waited too briefly", []admission{at(0, 0), at(0, 0), at(10, 999)}, false},
		{"the first request could wait", []admission{at(0, 1000), at(1, 1), at(2, 2)}, true},
		{"a bucket that stays full gains nothing", []admission{at(5000, 5000), at(5000, 5000), at(5000, 5999)}, false},
		{"other keys", []admission{at(0, 0), at(0, 0), {began: start, at: start, cost: 1, key: id(2).Key}}, true},
	} {
		if got := linearizable(&p, c.history); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}
