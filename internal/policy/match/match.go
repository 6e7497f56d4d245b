// Package match finds the counters that a request charges. It selects the limits of the domain
// that apply, evaluates their keys and costs, and hashes each key into the key of a counter.
package match

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// AllDescriptors is the Descriptor of a Charge that belongs to the request as a whole.
const AllDescriptors = -1

// Charge is what a request takes from one counter.
type Charge struct {
	// Quota describes the limit to the client.
	Quota *request.Quota

	// Meter is an index in Snapshot.Meters. For a limit that the caller sent, it is OwnMeter,
	// and Own has the limit.
	Meter int
	Own   *request.OwnLimit

	// Rule replaces the rule of the meter, if the client has its own number or start day.
	Rule *record.Rule

	// Key identifies the counter. Charges of several descriptors with the same Key count only
	// once. With Deny or Unlimited there is no counter, and Key identifies the client. With Deny,
	// it is zero for the request as a whole.
	Key  limit.Key
	Cost limit.Amount

	// Descriptor is the index of the descriptor to which the limit applies, or AllDescriptors.
	Descriptor int

	// Slot identifies the request among those in flight, or is 0.
	Slot uint64

	// Deny and Unlimited are overrides, and need no counter. Limit is the ID of their limit.
	Deny, Unlimited bool

	// Unavailable is set together with Deny if the limit could not be checked, because its table is missing.
	Unavailable bool

	// Refundable is set together with Deny if the caller refunds tokens to a known client. Key then identifies that client.
	Refundable bool

	// WithoutTable is set together with Unlimited if the table is missing. For LocalShare, the caller must then admit only this
	// node's share of the limit. Unidentified means that Key is not that of the client either, so no client is billed.
	WithoutTable, Unidentified bool

	// BillDay is the client's start day under an override that forgets its usage, or 0 for the day that the limit states.
	BillDay uint8

	// ResponseCost means that the limit's response cost applies, so the work is still to come. Awaited means that the request
	// alone does not decide it. Cost is then 0.
	ResponseCost, Awaited bool

	// Group is that of the limit, see policy.CompiledLimit. It is 0 for a limit that the caller sent.
	Group int32
	Limit uint64

	// Until is when the client's override ends, if that lets it have more. Otherwise it is 0.
	Until limit.Instant

	// Doubt is nil unless the content of the request is unclear. With a refusal, Deny is set.
	Doubt *request.Doubt

	// Credits may pay if this limit has no room, even if Deny is set: the client's quota is then 0.
	Credits Credits

	// PaysFor is nil unless this is a result of OnCredits. It then describes the quota that had no room.
	PaysFor *request.Quota
}

// OwnMeter is the Meter of a Charge for a limit that the caller sent.
const OwnMeter = -1

// Matcher has the working memory for Match. Use one per goroutine. The zero value is ready.
// Don't copy a Matcher after its first use.
type Matcher struct {
	// Reserves means that the requests are reservations. Their cost of 0 is an estimate, so cost expressions still count.
	// In a check, it only asks whether tokens are left, and the caller sends the cost in a second check.
	Reserves bool

	// NoteName is called for each client of a limit with keyVisibility: Plain, with the ID of the limit and the values of
	// its key. They are valid only during the call. It may be nil.
	NoteName func(id uint64, key limit.Key, parts []string)

	// Now is the time of the requests, for period.start.
	Now limit.Instant

	// WithoutTable counts the limits that could not be checked, because their table is missing. Each is a failed expression too.
	WithoutTable int

	in        expression.Input
	positions []int
	parts     []string
	keys      hasher
	failed    int

	refuses    bool              // the front end refuses an invalid cost even if the limit does not ask for that
	invalid    expression.Lookup // the value that makes the cost of the current limit invalid, or zero
	unreadable Unreadable        // of the last request

	// See readings.go and paths.go.
	readings                 expression.Readings
	enforcedWork, shadowWork expression.Budget
	keyVaries                bool // the last key has read something with several values, or another path
	paths                    paths

	// Results of the last call of selectRate.
	override int
	failures []policy.Failure

	// The two halves of the call's budget, see budget.go.
	budget expression.Budget
	spent  int64
	short  bool // the call could not afford something

	first int      // position in the result of the first charge of this request
	owns  []Charge // of the limits that the caller sent

	returnsSlot bool // the request has a negative cost for a slot that it names

	// room is the initial memory of the slices.
	room struct {
		positions [16]int
		parts     [policy.MaxKey]string
		text      [128]byte
	}
}

// Match appends the charges of a request to out, and returns the number of expressions that
// failed. The charges for the request as a whole come first, then those of each descriptor.
// Within these they have the order of the policies' names, and of the limits in each policy.
//
// If an expression fails, the limit still applies: a condition counts as true, a part of a key
// as "", and a cost as 1, but see Unreadable. Expressions also fail if the call has no budget for them, see expression.MaxCallCost.
//
// A limit can have several charges if servers may read the request in several ways, see readings.go.
//
// In a request that returns a slot, negative costs apply only to slots, even if that slot is not held.
func (m *Matcher) Match(domain *policy.Domain, seed Seed, req *request.Request, out []Charge) ([]Charge, int) {
	if domain.Parts != nil {
		return m.matchParts(domain, seed, req, out)
	}
	if m.in.Budget == nil {
		m.init()
	}
	m.failed = 0
	m.returnsSlot = false
	m.first = len(out)
	m.parts = m.parts[:0]
	m.budget = expression.Budget{}
	m.spent = 0
	m.short = false
	m.refuses = refusesInvalidCost(req)
	m.readings.Reset()
	m.enforcedWork = expression.Budget{}
	m.shadowWork = expression.Budget{}
	m.unreadable.Quota = nil
	m.keys.begin(seed)
	in := &m.in
	in.Descriptor = nil
	m.beginRequest(domain, req.HTTP)
	if domain.PerRequestCost.Fixed <= unchecked || m.affords(&domain.PerRequestCost, out) {
		for _, at := range domain.PerRequest(in, &m.positions) {
			out = m.apply(domain.Limits[at], req.Cost, AllDescriptors, out)
		}
	} else {
		out = m.failRequest(domain, req.Cost, out)
	}
	m.owns = m.owns[:0]
	for i, exhausted := 0, false; i < len(req.Descriptors); i++ {
		d := &req.Descriptors[i]
		in.Descriptor = d
		switch cost := costOf(req, d); {
		case d.Own != nil:
			out = m.applyOwn(req, cost, i, out)
		case exhausted:
		case !m.short && domain.PerDescriptorCost.Fixed == 0, m.affords(&domain.PerDescriptorCost, out):
			for _, at := range domain.PerDescriptor(in, &m.positions) {
				out = m.apply(domain.Limits[at], cost, i, out)
			}
		default:
			out = m.failDescriptors(domain, req, i, out)
			exhausted = true
		}
	}
	in.HTTP = nil
	in.Descriptor = nil // the caller may reuse the request
	if m.returnsSlot {
		out = out[:m.first+len(withoutRefunds(req, out[m.first:]))]
	}
	return out, m.failed
}

func (m *Matcher) init() {
	m.positions = m.room.positions[:0]
	m.parts = m.room.parts[:0]
	m.keys.text = m.room.text[:0]
	m.in.Budget = &m.budget
	m.in.Readings = &m.readings
}

// costOf returns the cost that the caller sent for a descriptor.
func costOf(req *request.Request, d *request.Descriptor) limit.Amount {
	if d.HasCost {
		return d.Cost
	}
	return req.Cost
}

// withoutRefunds removes the charges for which the caller sent a negative cost, unless they name a slot. That
// includes limits with a cost expression, which would otherwise count the request twice. It also removes limits that
// read no descriptor and get no cost, which could otherwise deny the return of the slot.
func withoutRefunds(req *request.Request, charges []Charge) []Charge {
	return slices.DeleteFunc(charges, func(c Charge) bool {
		cost := req.Cost
		if c.Descriptor != AllDescriptors && req.Descriptors[c.Descriptor].HasCost {
			cost = req.Descriptors[c.Descriptor].Cost
		}
		return c.Slot == 0 && (cost < 0 || cost == 0 && c.Descriptor == AllDescriptors)
	})
}

// apply appends the charges of a limit to out, if the limit applies.
func (m *Matcher) apply(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge) []Charge {
	in := &m.in
	if !m.affordsQuickly(&l.Work) && !m.affords(&l.Work, out) {
		return m.failLimit(l, cost, descriptor, out)
	}
	if l.Reads.HTTP && in.HTTP == nil || !hasEntries(in.Descriptor, l.Reads.Entries) {
		return out
	}
	first := len(out)
	out = m.applyPath(l, cost, descriptor, out)
	if m.readings.OtherPaths != nil {
		out = m.applyOtherPaths(l, cost, descriptor, out, first)
	}
	return out
}

// applyPath appends the charges of a limit for the current reading of the path, with all readings of the method, the query and
// the body.
func (m *Matcher) applyPath(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge) []Charge {
	first := len(out)
	out = m.applyReading(l, cost, descriptor, out)
	if m.readings.Differ() {
		out = m.applyOtherReadings(l, cost, descriptor, out, first)
	} else if m.keyVaries && len(out) > first {
		m.noteKey(&out[first])
	}
	if m.invalid.From != 0 {
		out = m.endInvalid(l, out, first)
	}
	return out
}

// applyReading appends the charge of a limit for the current reading, if that meets its conditions.
func (m *Matcher) applyReading(l *policy.CompiledLimit, cost limit.Amount, descriptor int, out []Charge) []Charge {
	in := &m.in
	in.Reuse() // the values of the last limit are no longer needed
	for _, when := range l.When {
		holds, err := when.Eval(in)
		if err != nil {
			m.failed++
		} else if !holds {
			return out
		}
	}
	m.parts = m.parts[:0]
	choices := m.readings.Choices()
	for _, key := range l.Key {
		part, err := key.Eval(in)
		if err != nil {
			m.failed++
		}
		m.parts = append(m.parts, part)
	}
	m.keyVaries = m.readings.Choices() != choices || m.readsOtherPath() && keyReadsPath(l)
	// The cost of a descriptor replaces a response cost, because the caller means it for the limits of that descriptor.
	// So does a refund, which has no response.
	isRefund := cost < 0 && !m.Reserves
	responseCost := l.ResponseCost != nil && !isRefund && (in.Descriptor == nil || !in.Descriptor.HasCost)
	awaited := false
	failed := false
	var formula *expression.Int // nil if the caller's cost counts
	if responseCost {
		if cost > 0 || m.Reserves {
			formula = l.ResponseCost
		}
		cost, awaited = m.responseCostOf(l.ResponseCost, cost)
	} else if m.hasOwnCost(l, cost) {
		formula = l.Cost
		cost, failed = m.costOf(l.Cost)
	}
	// Set each field on its own: a composite literal would be built elsewhere and copied.
	out, c := next(out)
	c.Quota = l.Quota
	c.Meter = l.Meter
	c.Own = nil
	c.Rule = nil
	c.Cost = cost
	c.Descriptor = descriptor
	c.Limit = l.ID
	c.Group = l.Group
	c.Deny = false
	c.Unlimited = false
	c.Unavailable = false
	c.Refundable = false
	c.Slot = 0
	c.ResponseCost = responseCost
	c.Awaited = awaited
	c.WithoutTable = false
	c.Unidentified = false
	c.BillDay = 0
	c.Until = 0
	c.Doubt = nil
	c.Credits = Credits{}
	c.PaysFor = nil
	if l.Slot != nil {
		c.Slot = m.slotOf(l)
		m.returnsSlot = m.returnsSlot || c.Slot != 0 && cost < 0
	}
	if !l.HasOneRate() && !m.complete(l, c) {
		return out[:len(out)-1]
	}
	if formula != nil && (failed || c.Cost == 0) {
		m.checkCost(formula, c, failed)
	}
	if c.Deny && cost < 0 && formula == nil { // a client must not get past a denial by what it sends
		m.allowRefund(l, c)
	}
	if c.Deny && descriptor == AllDescriptors && !c.Refundable && !c.OffersCredits() {
		c.Key = limit.Key{}
	} else {
		c.Key = m.keys.hash(l.ID, m.parts)
	}
	if l.PlainKey {
		m.noteName(c, m.parts)
	}
	return out
}

// noteName calls NoteName unless an override denies the client, or it is unknown.
func (m *Matcher) noteName(c *Charge, parts []string) {
	if m.NoteName != nil && (!c.Deny || c.Refundable) && !c.Unidentified {
		m.NoteName(c.Limit, c.Key, parts)
	}
}

// apply gives the charge the effect of an override.
func (c *Charge) apply(e *policy.Exception) {
	c.Quota = e.Quota
	c.Meter = e.Meter
	c.Deny = e.Deny
	c.Unlimited = e.Unlimited
	c.Until = e.Until
}

// next extends out by one Charge. The caller must set all its fields, because they may have
// values of an earlier request.
func next(out []Charge) ([]Charge, *Charge) {
	if len(out) == cap(out) {
		out = append(out, Charge{})
	} else {
		out = out[:len(out)+1]
	}
	return out, &out[len(out)-1]
}

// slotOf returns the hash of the value that identifies a request in flight, or 0 without a value.
func (m *Matcher) slotOf(l *policy.CompiledLimit) uint64 {
	value, err := m.slotValue(l.Slot)
	if err != nil {
		m.failed++
	}
	if value == "" {
		return 0
	}
	m.spent += int64(len(value) / keyBytesPerStep)
	return m.keys.compute(l.ID, []string{value}).Lo
}

// slotValue returns the value that identifies a request in flight, or "" if the request lacks what
// the expression reads.
func (m *Matcher) slotValue(slot *expression.String) (string, error) {
	reads := slot.Reads()
	if reads.HTTP && m.in.HTTP == nil || !hasEntries(m.in.Descriptor, reads.Entries) {
		return "", nil
	}
	if m.readsOtherPath() {
		defer m.useOtherPath(m.in.HTTP.Path)
		m.useSentPath()
	}
	m.in.Readings = nil // the call that returns the slot must find the same value
	value, err := slot.Eval(&m.in)
	m.in.Readings = &m.readings
	return value, err
}

// hasOwnCost reports whether the expression of a limit replaces the cost that the caller sent.
func (m *Matcher) hasOwnCost(l *policy.CompiledLimit, sent limit.Amount) bool {
	return l.Cost != nil && (sent != 0 || m.Reserves)
}

func (m *Matcher) costOf(cost *expression.Int) (_ limit.Amount, failed bool) {
	n, err := cost.Tokens(&m.in)
	if err != nil {
		m.failed++
		return 1, true
	}
	return limit.Amount(n), false
}

// responseCostOf returns a response cost if the request alone decides it. Sent is the cost of the call.
func (m *Matcher) responseCostOf(cost *expression.Int, sent limit.Amount) (_ limit.Amount, awaited bool) {
	if reads := cost.Reads(); !reads.HTTP && !reads.Descriptor {
		return 0, true
	}
	n, known := cost.BeforeResponse(&m.in)
	if sent <= 0 && !m.Reserves { // the check only asks
		n = 0
	}
	return limit.Amount(n), !known
}

func hasEntries(d *request.Descriptor, names []string) bool {
	for _, name := range names {
		if d == nil {
			return false
		}
		if _, ok := d.Get(name); !ok {
			return false
		}
	}
	return true
}

// applyOwn appends the charge of a limit that the caller sent. Its counter depends on the
// entries of the descriptor.
func (m *Matcher) applyOwn(req *request.Request, cost limit.Amount, at int, out []Charge) []Charge {
	d := &req.Descriptors[at]
	m.parts = append(m.parts[:0], req.Domain)
	for i := range d.Entries {
		m.parts = append(m.parts, d.Entries[i].Key, d.Entries[i].Value)
	}
	key := m.keys.hash(ownLimits, m.parts)
	if len(m.owns) > 0 {
		key = ownKey(key, &d.Own.Quota, m.owns)
	}
	out, c := next(out)
	*c = Charge{Quota: &d.Own.Quota, Meter: OwnMeter, Own: d.Own, Cost: cost, Descriptor: at, Key: key}
	c.Unlimited = d.Own.Quota.Requests == limit.MaxAmount
	if at < len(req.Descriptors)-1 {
		m.owns = append(m.owns, *c)
	}
	return out
}

// ownKey returns the counter's key for a limit that the caller sent. Hash is the hash of its
// descriptor, and charges are those of earlier such limits. A client may have several in one request,
// such as 10 per second and
// 1000 per day. The first uses the hash itself, the next one the hash + 1, and so on. So a
// limit keeps its counter if its rate changes.
func ownKey(hash limit.Key, q *request.Quota, charges []Charge) limit.Key {
	others := uint64(0)
	for i := range charges {
		c := &charges[i]
		after := c.Key.Lo - hash.Lo // wraps around, like the sum below
		if c.Key.Hi != hash.Hi || after >= request.MaxDescriptors {
			continue
		}
		if c.Quota.Requests == q.Requests && c.Quota.Per == q.Per && c.Quota.Calendar == q.Calendar {
			return c.Key
		}
		others = max(others, after+1)
	}
	return limit.Key{Hi: hash.Hi, Lo: hash.Lo + others}
}
