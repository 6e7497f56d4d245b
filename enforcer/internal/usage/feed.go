// Package usage tells consumers, such as the stored counts, what clients use at this enforcer. The
// engine's list of changes can be read only once, so one Feed drains it for all of them.
//
// The engine lists only counters that take at least a minute to refill.
package usage

import (
	"sync"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// batchSize is the maximum number of changes in one call of a Consumer. It bounds the memory of a
// Feed, and how long a consumer holds its lock.
const batchSize = 1024

// Cause says why a counter changed.
type Cause uint8

// The causes.
const (
	Charge Cause = iota // a request, or a settlement above the reserved cost
	Refund              // a negative cost, or a settlement below the reserved cost
	Reset               // an operator restored the client's whole quota
)

// Change is one change of a counter at this enforcer. Usage at other enforcers is not included.
type Change struct {
	Counter estimate.ID
	Params  *decide.Params // of the counter's limit
	Cause   Cause

	// Tokens is the cost of the request. It is negative for a Refund, and 0 for a Reset.
	Tokens limit.Amount

	// Price is what the counter took. It differs from Tokens only for FairShare limits.
	Price limit.Amount

	// Used is what the whole pool has taken from the counter, as far as this enforcer knows. It
	// includes Price.
	Used limit.Amount
}

// Source lists the changes since its last call. An engine.Engine with Options.KeepOwn is one.
type Source interface {
	TakeOwn(func(*account.Own))
}

// Consumer receives the changes of each counter in order.
type Consumer interface {
	// Consume must not block, and must not keep the slice.
	Consume(now limit.Instant, changes []Change)
}

// Feed passes every change of a Source to each of its Consumers. It is safe for concurrent use.
type Feed struct {
	source    Source
	consumers []Consumer

	mu    sync.Mutex // serializes Drain
	batch []Change
}

// NewFeed returns a Feed. Nothing else may read the source.
func NewFeed(source Source, consumers ...Consumer) *Feed {
	return &Feed{source: source, consumers: consumers}
}

// Drain delivers the changes since its last call. Call it regularly, because the source buffers them
// until then.
func (f *Feed) Drain(now limit.Instant) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.source.TakeOwn(func(o *account.Own) {
		if f.batch = append(f.batch, changeOf(o)); len(f.batch) == batchSize {
			f.deliver(now)
		}
	})
	if len(f.batch) > 0 {
		f.deliver(now)
	}
}

func (f *Feed) deliver(now limit.Instant) {
	for _, c := range f.consumers {
		c.Consume(now, f.batch)
	}
	f.batch = f.batch[:0]
}

func changeOf(o *account.Own) Change {
	c := Change{
		Counter: estimate.ID{Key: o.Key, Limit: o.Limit, Variant: o.Variant}, Params: o.Params,
		Tokens: o.Tokens + o.Discount, Price: o.Tokens, Used: o.Used,
	}
	switch {
	case o.Filled:
		c.Cause = Reset
	case c.Tokens < 0:
		c.Cause = Refund
	}
	return c
}
