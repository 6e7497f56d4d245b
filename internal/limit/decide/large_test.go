package decide_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

func TestALargeWindowCountsEachToken(t *testing.T) {
	const most = decide.MaxFixedRequests
	p := fixed(most, limit.Hour)
	state, _ := p.Take(decide.State{}, start, most-1)
	if _, ok := p.Take(state, start, 2); ok || p.Describe(state, start).Remaining != 1 || p.Level(state, start) != 1 {
		t.Errorf("%d tokens are left, want 1", p.Describe(state, start).Remaining)
	}
	state = p.Debit(state, start, 3*most)
	if got := p.Used(state, start.Add(3*limit.Hour)); got != most-1 {
		t.Errorf("%d tokens of a debt are left after three windows, want %d", got, most-1)
	}
}

func TestOnlyFixedWindowsMayBeLarge(t *testing.T) {
	for name, construct := range map[string]func() (decide.Params, error){
		"fixed":    func() (decide.Params, error) { return decide.FixedWindow(decide.MaxFixedRequests+1, limit.Hour) },
		"calendar": func() (decide.Params, error) { return decide.CalendarWindow(decide.MaxFixedRequests+1, decide.Day) },
		"bucket":   func() (decide.Params, error) { return decide.TokenBucket(decide.MaxRequests+1, limit.Hour, 1) },
		"strict":   func() (decide.Params, error) { return decide.StrictWindow(decide.MaxRequests+1, limit.Hour) },
	} {
		if _, err := construct(); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

func TestALowerLimitSetsALargeAmountAside(t *testing.T) {
	const used = 987_654_321_987_654
	high, low := calendar(decide.MaxFixedRequests, decide.Month), calendar(1000, decide.Month)
	state := decide.Rescale(high.Debit(decide.State{}, start, used), start, &high, &low)
	state = low.Debit(low.Move(state, start, -1004), start, 1)
	state, valid := low.StateOf(state.Words())
	if got := low.Used(state, start); !valid || got != 1 {
		t.Errorf("%d tokens are used under the lower limit, want 1; valid: %v", got, valid)
	}
	if got := high.Used(decide.Rescale(state, start, &low, &high), start); got != used-1003 {
		t.Errorf("%d tokens are used after the limit was raised again, want %d", got, used-1003)
	}
}

func TestAPartOfALargeWindow(t *testing.T) {
	p := fixed(decide.MaxFixedRequests, limit.Hour)
	part := p.Part(4)
	state, ok := part.Take(decide.State{}, start, 25e13)
	if left := part.Describe(state, start.Add(30*limit.Minute)).Remaining; !ok || left != 125e12 {
		t.Errorf("admitted: %v; %d tokens are left after half the window, want an eighth of the limit", ok, left)
	}
}
