package engine

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/engine/internal/callerrate"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A meter is one rate by which a limit counts: its own (variant 0), or that of an override. This file finds the meter of a
// counter: under the policies in force, after a change of them, or for a limit that a caller has sent in its request.

// meterTable has the rules in force, and keeps the meters of the store in step with them. Methods that end in Locked need the
// lock of the engine. The others are safe for concurrent use.
type meterTable struct {
	current   atomic.Pointer[ruleset.Rules]
	store     *account.Store
	mu        *sync.Mutex // the lock of the engine
	protocols *protocolList

	_       [64]byte // each request reads rules, and some write to the lock of callers
	callers callerMeters
}

// newMeterTable returns a meterTable without policies.
func newMeterTable(store *account.Store, seed match.Seed, mu *sync.Mutex, protocols *protocolList) *meterTable {
	t := &meterTable{store: store, mu: mu, protocols: protocols}
	t.current.Store(&ruleset.Rules{Seed: seed})
	return t
}

// rules returns the current rule set: the policies, meters and hash seed by which requests are decided. It needs no lock.
func (t *meterTable) rules() *ruleset.Rules { return t.current.Load() }

// publishLocked atomically replaces the rule set (policies, meters and hash seed) that new decisions read.
func (t *meterTable) publishLocked(rules *ruleset.Rules) { t.current.Store(rules) }

// recordRule returns the rule for the records of one variant of limit id. It returns nil if there is no such variant, or if
// the limit has no records now.
func (t *meterTable) recordRule(id uint64, variant uint16) *record.Rule {
	rules := t.rules()
	if r, sent := callerrate.ByID(id, variant); sent && rules.Records(id, variant) {
		return t.callers.rule(r)
	}
	return rules.RuleOf(id, variant)
}

// counterOf returns the present ID of a counter that was written under a rule, whose override may have moved since.
func (t *meterTable) counterOf(key limit.Key, written *record.Rule) estimate.ID {
	return estimate.ID{Key: key, Limit: written.Limit, Variant: t.rules().VariantOf(written)}
}

// setMetersLocked replaces the policies' meters in the store, and returns their Refs. It keeps the meters of limits that
// callers have sent in requests.
func (t *meterTable) setMetersLocked(now limit.Instant, policies []account.Meter) []account.Ref {
	all := append(policies[:len(policies):len(policies)], t.callers.meters...)
	return t.store.SetMeters(now, all)[:len(policies)]
}

// storedMeterLocked returns the present ID and meter of a counter that was loaded from storage, or false if its limit is
// gone. For a limit that a caller sent in a request, it creates the meter, because no policy does.
func (t *meterTable) storedMeterLocked(now limit.Instant, id estimate.ID) (estimate.ID, account.Ref, bool) {
	id, ref, ok := t.currentMeterLocked(id)
	if r, sent := callerrate.ByID(id.Limit, id.Variant); !ok && sent {
		ref, ok = t.addCallerMeterLocked(now, r)
	}
	return id, ref, ok
}

// currentMeterLocked returns the meter for a counter that was charged under an earlier policy, and the counter's ID
// with that meter. It returns false if the limit is gone.
//
// A variant is the position of an override, so it may be gone although the client's override is not. The key is a
// hash, and does not tell which override applies. The meter with the longest period then keeps the tokens. The
// client's next request converts them to its own rate.
func (t *meterTable) currentMeterLocked(id estimate.ID) (_ estimate.ID, ref account.Ref, ok bool) {
	if ref, ok = t.store.Ref(id.Limit, id.Variant); ok {
		return id, ref, true
	}
	rules := t.rules()
	if ref, ok = t.store.Ref(id.Limit, 0); !ok || rules.ByRef[ref] == nil {
		return id, 0, false
	}
	best := rules.ByRef[ref]
	for i := range rules.Snapshot.Meters {
		if m := &rules.Snapshot.Meters[i]; m.Limit == id.Limit && keepsMore(&m.Params, &best.Params) {
			best = m
			ref = rules.Refs[i]
		}
	}
	return counterID(id.Key, best), ref, true
}

// keepsMore reports whether rate a can retain more of a client's usage than rate b: it has a longer period, or the same period
// and a larger burst.
func keepsMore(a, b *decide.Params) bool {
	if a.Per() != b.Per() {
		return a.Per() > b.Per()
	}
	return a.Burst() > b.Burst()
}

// successorLocked returns the ID and meter of the counter that takes over a record's usage when its limit stops having
// records. It returns false if the limit is gone, or now counts slots or fair shares.
func (t *meterTable) successorLocked(now limit.Instant, key limit.Key, rule *record.Rule) (estimate.ID, account.Ref, bool) {
	id, ref, ok := t.currentMeterLocked(t.counterOf(key, rule))
	if r, sent := callerrate.ByID(id.Limit, id.Variant); sent {
		ref, ok = t.addCallerMeterLocked(now, r)
	}
	m := t.rules().ByRef[ref]
	countsSlotsOrShares := m != nil && (m.InFlight || m.Fair != nil)
	return id, ref, ok && !countsSlotsOrShares
}

// exactCounterID returns the ID of a client's counter for a limit with exact sharing. With algorithm FairShare, all clients
// have the same counter.
func exactCounterID(key limit.Key, m *policy.Meter) estimate.ID {
	if m.Fair != nil {
		return estimate.ID{Key: hold.Capacity(m.Limit), Limit: m.Limit}
	}
	return counterID(key, m)
}

// isSharedRate reports whether id is the one counter that all clients of an Exact FairShare rate share.
func isSharedRate(id estimate.ID) bool { return id.Key == hold.Capacity(id.Limit) }

// counterID returns the ID of a client's counter.
func counterID(key limit.Key, m *policy.Meter) estimate.ID {
	return estimate.ID{Key: key, Limit: m.Limit, Variant: m.Variant}
}
