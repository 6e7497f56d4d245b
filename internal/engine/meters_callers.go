package engine

import (
	"sync"

	"github.com/sluice-dev/sluice/internal/engine/internal/callerrate"
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// maxCallerMeters is the maximum number of different limits that callers have sent and the engine
	// remembers. A new one above this is denied.
	maxCallerMeters = 4096

	// callerResetTime is the minimum time after which a full list is cleared.
	callerResetTime = 2 * limit.Minute
)

// callerMeters has the meters of limits that callers sent in their requests. A meter is created at
// its first use. A full list is cleared. Meters that are still in use are then created again,
// with the same counters.
type callerMeters struct {
	meters    []account.Meter // guarded by meterTable.mu
	startedAt limit.Instant   // when the first meter was added; guarded by meterTable.mu

	mu      sync.RWMutex
	refs    map[callerrate.Rate]account.Ref
	current map[callerrate.Rate]*record.Rule // of the long rates
}

func (o *callerMeters) get(r callerrate.Rate) (account.Ref, bool) {
	o.mu.RLock()
	defer o.mu.RUnlock()
	ref, ok := o.refs[r]
	return ref, ok
}

func (o *callerMeters) set(r callerrate.Rate, ref account.Ref) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.refs == nil {
		o.refs = map[callerrate.Rate]account.Ref{}
	}
	o.refs[r] = ref
}

func (o *callerMeters) clear() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.refs = nil
}

// rule returns the record rule for a long limit that a caller sent in a request, or nil if its rate is invalid. Rules are
// cached.
func (o *callerMeters) rule(r callerrate.Rate) *record.Rule {
	o.mu.RLock()
	rule := o.current[r]
	o.mu.RUnlock()
	if rule != nil {
		return rule
	}
	m, err := r.Meter()
	if err != nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.current == nil || len(o.current) >= maxCallerMeters {
		o.current = map[callerrate.Rate]*record.Rule{}
	}
	o.current[r] = record.NewRule(m.Limit, m.Variant, m.Params, false)
	return o.current[r]
}

// callerRule returns the rule for the records of a limit that a caller sent, or nil if it has none.
func (t *meterTable) callerRule(rules *ruleset.Rules, q *request.Quota) *record.Rule {
	isShort := q.Per <= limit.Minute && q.Calendar == "" && q.Requests <= decide.MaxRequests // the common case needs no rate
	if isShort || rules.Snapshot == nil {
		return nil
	}
	if r, ok := callerrate.Of(q); ok && r.IsLong() {
		return t.callers.rule(r)
	}
	return nil
}

// callerMeter returns the meter of a limit that a caller sent. It returns false if the limit admits
// no request, or if there are too many different limits.
func (t *meterTable) callerMeter(now limit.Instant, q *request.Quota) (account.Ref, bool) {
	r, ok := callerrate.Of(q)
	if !ok {
		return 0, false
	}
	if ref, ok := t.callers.get(r); ok {
		return ref, true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.addCallerMeterLocked(now, r)
}

// addCallerMeterLocked returns the meter for a rate that a caller sent in a request, and creates it if necessary. It returns
// false if the rate is invalid, or if callers have sent too many different rates.
func (t *meterTable) addCallerMeterLocked(now limit.Instant, r callerrate.Rate) (account.Ref, bool) {
	o := &t.callers
	if ref, ok := o.get(r); ok {
		return ref, true
	}
	m, err := r.Meter()
	if err != nil {
		return 0, false
	}
	if len(o.meters) >= maxCallerMeters {
		if now.Sub(o.startedAt) < callerResetTime {
			return 0, false
		}
		o.meters = nil
		o.clear()
	}
	if len(o.meters) == 0 {
		o.startedAt = now
	}
	o.meters = append(o.meters, m)
	if r.IsLong() {
		t.protocols.start(now, record.Version)
	}
	t.setMetersLocked(now, t.rules().Meters())
	ref, ok := t.store.Ref(m.Limit, m.Variant)
	if ok {
		o.set(r, ref)
	}
	return ref, ok
}
