package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/engine/internal/callerrate"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// counters gives the gossip protocol access to the store. Engine.mu must be held.
type counters struct{ *Engine }

// Changed implements gossip.Counters.
func (c counters) Changed(now limit.Instant, max int, f func(*estimate.Counter) bool) {
	c.store.Changed(now, max, f)
}

// Sweep implements gossip.Counters.
func (c counters) Sweep(now limit.Instant, max int, all bool, f func(*estimate.Counter) bool) {
	c.store.Sweep(now, max, all, f)
}

// Shared implements gossip.Counters.
func (c counters) Shared() int { return c.store.Shared() }

// With implements gossip.Counters.
func (c counters) With(now limit.Instant, id estimate.ID, create bool, f func(*estimate.Counter)) bool {
	ref, ok := c.ref(now, id.Limit, id.Variant)
	return ok && c.store.With(now, id.Key, ref, create, f)
}

// Flush implements gossip.Counters.
func (c counters) Flush(now limit.Instant, max int) bool { return c.store.Flush(now, max) }

// Rule implements gossip.Counters.
func (c counters) Rule(now limit.Instant, id uint64, variant uint16) (*decide.Params, *estimate.Rule, bool) {
	ref, ok := c.ref(now, id, variant)
	if !ok {
		return nil, nil, false
	}
	params, rule := c.store.Rule(ref)
	return params, rule, true
}

// SetPool implements gossip.Counters.
func (c counters) SetPool(nodes int) { c.store.SetPool(nodes, gossip.Delay) }

// Leave implements gossip.Counters.
func (c counters) Leave() { c.store.Leave() }

// Reset implements gossip.Counters. Concurrent requests may still charge keys of the old seed.
// Their counters expire like any other.
func (c counters) Reset(limit.Instant) {
	next := *c.meters.rules()
	if next.Seed != c.gossip.Seed().Value { // otherwise the keys stay the same
		c.records.Clear()
		c.names.Clear()
		c.clears++
	}
	next.Seed = c.gossip.Seed().Value
	c.meters.publishLocked(&next)
	c.store.Reset()
}

// ref returns the meter of a counter named in a peer's message. For a limit that a caller sent in a request, it creates the
// meter if necessary. It returns false if this node does not share the counter by gossip, which can happen while the policies
// of two nodes differ.
func (c counters) ref(now limit.Instant, id uint64, variant uint16) (account.Ref, bool) {
	if now < c.upgrade.quietUntil {
		if rule := c.RecordRule(id, variant); rule != nil && !rule.Exact {
			return 0, false
		}
	}
	if ref, ok := c.store.Ref(id, variant); ok {
		return ref, !c.store.Local(ref)
	}
	if r, ok := callerrate.ByID(id, variant); ok {
		return c.meters.addCallerMeterLocked(now, r)
	}
	return 0, false
}

// params returns the parameters of a meter, or nil if this node does not share it. mu must be
// held.
func (c counters) params(now limit.Instant, id uint64, variant uint16) *decide.Params {
	params, _, _ := c.Rule(now, id, variant)
	return params
}
