package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/callerrate"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// counters gives the gossip protocol access to the store. core.mu must be held.
type counters struct{ *core }

// Changed calls f for up to max shared counters that have had requests since the last call. If f returns false, the counter
// stops being shared.
func (c counters) Changed(now limit.Instant, max int, f func(*estimate.Counter) bool) {
	c.store.Changed(now, max, f)
}

// Sweep visits the next max shared counters, continuing where it last stopped. It calls f for those that are due for a check,
// or for each one if all is set. If f returns false, the counter stops being shared.
func (c counters) Sweep(now limit.Instant, max int, all bool, f func(*estimate.Counter) bool) {
	c.store.Sweep(now, max, all, f)
}

// Shared returns how many counters this node is sharing by gossip.
func (c counters) Shared() int { return c.store.Shared() }

// With starts sharing a counter by gossip, and calls f for it. If create is set, it creates a missing counter. It returns
// false, without calling f, if this node lacks the counter or does not share its limit.
func (c counters) With(now limit.Instant, id estimate.ID, create bool, f func(*estimate.Counter)) bool {
	ref, ok := c.ref(now, id.Limit, id.Variant)
	return ok && c.store.With(now, id.Key, ref, create, f)
}

// Flush starts sharing the counters whose usage peers may not know yet. It examines up to max counters per call, and returns
// true once it has examined them all.
func (c counters) Flush(now limit.Instant, max int) bool { return c.store.Flush(now, max) }

// Rule returns the rate and the gossip settings for one variant of limit id, or false if this node does not share it.
func (c counters) Rule(now limit.Instant, id uint64, variant uint16) (*decide.Params, *estimate.Rule, bool) {
	ref, ok := c.ref(now, id, variant)
	if !ok {
		return nil, nil, false
	}
	params, rule := c.store.Rule(ref)
	return params, rule, true
}

// SetPool tells the store how many nodes share its counters, including this one.
func (c counters) SetPool(nodes int) { c.store.SetPool(nodes, gossip.Delay) }

// Leave tells the store that this node is about to stop. From then on, every token used here is reported to the pool, so that
// no usage is lost with the node.
func (c counters) Leave() { c.store.Leave() }

// Reset switches to the pool's new hash seed, and deletes the counters in the store. If the seed's value has changed, it
// deletes the records, hit counts and client names too. Concurrent requests may still charge keys of the old seed. Their
// counters expire like any other.
func (c counters) Reset(limit.Instant) {
	next := *c.meters.rules()
	if next.Seed != c.gossip.Seed().Value { // otherwise the keys stay the same
		c.records.Clear()
		c.hitCounts.Clear()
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
	if now < c.ignoresGossipUntil {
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

// params returns the rate and burst for one variant of limit id, or nil if this node does not share it. core.mu must be
// held.
func (c counters) params(now limit.Instant, id uint64, variant uint16) *decide.Params {
	params, _, _ := c.Rule(now, id, variant)
	return params
}
