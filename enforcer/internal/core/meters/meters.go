// Package meters finds the meter of a counter: under the policies in force, after a change of them, or for a limit that a
// caller has sent.
package meters

import (
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/hold"
	"github.com/sluice-dev/sluice/enforcer/internal/core/callerrate"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Table has the rules in force, and keeps the meters of the store in step with them. Methods that end in Locked need the
// lock of the engine. The others are safe for concurrent use.
type Table struct {
	rules     atomic.Pointer[ruleset.Rules]
	store     *account.Store
	mu        *sync.Mutex // the lock of the engine
	protocols *driver.Protocols

	_       [64]byte // each request reads rules, and some write to the lock of callers
	callers callerMeters
}

// New returns a Table without policies.
func New(store *account.Store, seed match.Seed, mu *sync.Mutex, protocols *driver.Protocols) *Table {
	t := &Table{store: store, mu: mu, protocols: protocols}
	t.rules.Store(&ruleset.Rules{Seed: seed})
	return t
}

// Rules returns the rules in force.
func (t *Table) Rules() *ruleset.Rules { return t.rules.Load() }

// PublishLocked puts rules in force.
func (t *Table) PublishLocked(rules *ruleset.Rules) { t.rules.Store(rules) }

// RecordRule returns the rule for the records of a limit's variant. It returns nil if there is no such variant, or
// if the limit has no records now.
func (t *Table) RecordRule(id uint64, variant uint16) *record.Rule {
	rules := t.Rules()
	if r, sent := callerrate.ByID(id, variant); sent && rules.Records(id, variant) {
		return t.callers.rule(r)
	}
	return rules.RuleOf(id, variant)
}

// SetMetersLocked gives the store the meters of the policies and those of callers. It returns the
// Refs of the former.
func (t *Table) SetMetersLocked(now limit.Instant, policies []account.Meter) []account.Ref {
	all := append(policies[:len(policies):len(policies)], t.callers.meters...)
	return t.store.SetMeters(now, all)[:len(policies)]
}

// StoredMeterLocked is CurrentMeterLocked, and also creates the meter of a limit that a caller has sent.
func (t *Table) StoredMeterLocked(now limit.Instant, id estimate.ID) (estimate.ID, account.Ref, bool) {
	id, ref, ok := t.CurrentMeterLocked(id)
	if r, sent := callerrate.ByID(id.Limit, id.Variant); !ok && sent {
		ref, ok = t.AddCallerMeterLocked(now, r)
	}
	return id, ref, ok
}

// CurrentMeterLocked returns the meter for a counter that was charged under an earlier policy, and the counter's ID
// with that meter. It returns false if the limit is gone.
//
// A variant is the position of an override, so it may be gone although the client's override is not. The key is a
// hash, and does not tell which override applies. The meter with the longest period then keeps the tokens. The
// client's next request converts them to its own rate.
func (t *Table) CurrentMeterLocked(id estimate.ID) (_ estimate.ID, ref account.Ref, ok bool) {
	if ref, ok = t.store.Ref(id.Limit, id.Variant); ok {
		return id, ref, true
	}
	rules := t.Rules()
	if ref, ok = t.store.Ref(id.Limit, 0); !ok || rules.ByRef[ref] == nil {
		return id, 0, false
	}
	best := rules.ByRef[ref]
	for i := range rules.Snapshot.Meters {
		if m := &rules.Snapshot.Meters[i]; m.Limit == id.Limit && keepsMore(&m.Params, &best.Params) {
			best, ref = m, rules.Refs[i]
		}
	}
	return IDOf(id.Key, best), ref, true
}

// keepsMore reports whether a has a longer period than b, or the same one with a larger burst.
func keepsMore(a, b *decide.Params) bool {
	return a.Per() > b.Per() || a.Per() == b.Per() && a.Burst() > b.Burst()
}

// SuccessorLocked returns the counter that continues a record. It returns false if no counter does.
func (t *Table) SuccessorLocked(now limit.Instant, key limit.Key, rule *record.Rule) (estimate.ID, account.Ref, bool) {
	id, ref, ok := t.CurrentMeterLocked(estimate.ID{Key: key, Limit: rule.Limit, Variant: rule.Variant})
	if r, sent := callerrate.ByID(id.Limit, id.Variant); sent {
		ref, ok = t.AddCallerMeterLocked(now, r)
	}
	m := t.Rules().ByRef[ref]
	return id, ref, ok && (m == nil || !m.InFlight && m.Fair == nil)
}

// CounterOf is IDOf for a limit with exact sharing. With algorithm FairShare, all its clients have one counter.
func CounterOf(key limit.Key, m *policy.Meter) estimate.ID {
	if m.Fair != nil {
		return estimate.ID{Key: hold.Capacity(m.Limit), Limit: m.Limit}
	}
	return IDOf(key, m)
}

// IsSharedRate reports whether a result of CounterOf is the counter of all clients.
func IsSharedRate(id estimate.ID) bool { return id.Key == hold.Capacity(id.Limit) }

// IDOf returns the ID of a client's counter.
func IDOf(key limit.Key, m *policy.Meter) estimate.ID {
	return estimate.ID{Key: key, Limit: m.Limit, Variant: m.Variant}
}
