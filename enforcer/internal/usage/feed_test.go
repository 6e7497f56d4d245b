package usage

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// listed is a Source.
type listed []account.Own

func (l *listed) TakeOwn(f func(*account.Own)) {
	for i := range *l {
		f(&(*l)[i])
	}
	*l = nil
}

// recorded is a Consumer.
type recorded []Change

func (r *recorded) Consume(_ limit.Instant, changes []Change) { *r = append(*r, changes...) }

func TestEachConsumerGetsEveryChangeOnce(t *testing.T) {
	source := listed{{Tokens: 3, Used: 5}, {Tokens: -2}, {Filled: true}, {Tokens: 100, Discount: -99}}
	want := recorded{{Tokens: 3, Price: 3, Used: 5}, {Cause: Refund, Tokens: -2, Price: -2}, {Cause: Reset}, {Tokens: 1, Price: 100}}
	for i := range limit.Amount(2 * batchSize) {
		source, want = append(source, account.Own{Used: i}), append(want, Change{Used: i})
	}
	var a, b recorded
	feed := NewFeed(&source, &a, &b)
	feed.Drain(1)
	feed.Drain(2)
	if !slices.Equal(a, want) || !slices.Equal(b, want) {
		t.Errorf("got %d and %d changes beginning with %+v, want %d beginning with %+v", len(a), len(b), a[:4], len(want), want[:4])
	}
}
