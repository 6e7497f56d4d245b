// Package ruleset prepares the policies for the decisions of one node: it says how each limit is counted.
package ruleset

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/callerrate"
	"github.com/sluice-dev/sluice/internal/engine/internal/limitstats"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Rules is what a decision reads at once: the policies, their meters in the store, and the seed of
// the key hashes. It must not change once it is in force.
type Rules struct {
	Paused    bool          // as in the document
	ResumedAt limit.Instant // when the last pause has ended, or 0

	Snapshot  *policy.Snapshot // nil until the node has policies
	Refs      []account.Ref    // by position in Snapshot.Meters
	Kinds     []Kind           // by position in Snapshot.Meters
	Plain     []bool           // the same: the store decides alone
	byID      []int32          // the positions in Snapshot.Meters, by limit and variant; a map would exceed the memory budget of policies
	ByRef     map[account.Ref]*policy.Meter
	MayWait   bool // some limit needs the owner of its counters
	Queues    bool // some limit has the field wait
	Slots     bool // some limit is on requests in flight
	Credits   bool // some limit has credits
	Uncounted limitstats.Uncounted
	Seed      match.Seed
	Since     limit.Instant
	Numbering *Numbering // see Succeed

	RecordRules  []*record.Rule // by position in Snapshot.Meters; nil for a meter without records
	hasRecords   bool
	fromOf       map[uint64]*policy.From // of the limits whose own rate has one
	Bans         record.Bans             // nil without any
	HoldsMovedAt limit.Instant           // when a limit last lost its records, and its holds moved

	Approvals []*approval.Rule // by position in Snapshot.Meters, for those that ask their owner; nil without any

	Capacities map[uint64]*fair.Capacity // the rates that clients share, by limit; nil without any
}

// meterID identifies a policy.Meter.
type meterID struct {
	limit   uint64
	variant uint16
}

// Kind is the backend that decides a limit, or a decision that needs no counter.
type Kind uint8

// The kinds. Backends are asked in this order.
const (
	InFlight      Kind = iota // package hold
	Exact                     // package lease
	Recorded                  // package record, for long limits with sharing Gossip
	InStore                   // package account, for sharing Gossip and Local, and for FairShare
	Banned                    // denied without a counter
	Unlimited                 // admitted without a counter
	RefusedRefund             // denied, because its limit refuses the negative cost
	MissedTurn                // denied, because its queue has turned the request away

	Backends = InStore + 1 // their number
)

// CountsTokens reports whether a counter of tokens decides.
func (k Kind) CountsTokens() bool { return k == Exact || k == Recorded || k == InStore }

// KindOf returns the backend of a meter.
func (rules *Rules) KindOf(m *policy.Meter) Kind {
	switch {
	case m.InFlight:
		return InFlight
	case m.Sharing == policy.Exact:
		return Exact
	case rules.RuleOf(m.Limit, m.Variant) != nil:
		return Recorded
	}
	return InStore
}

// New returns the rules of a snapshot. Call SetRefs, ChooseBackends and FindApprovals before they are in force.
func New(now limit.Instant, s *policy.Snapshot, seed match.Seed) *Rules {
	rules := &Rules{Snapshot: s, Seed: seed, Since: now, Paused: s.Document.Paused, Credits: len(s.Credits) > 0}
	for i := range s.Meters {
		m := &s.Meters[i]
		rules.MayWait = rules.MayWait || m.InFlight || m.Sharing == policy.Exact
		rules.byID = append(rules.byID, int32(i))
		rules.Slots = rules.Slots || m.InFlight
		rules.Queues = rules.Queues || m.HasQueue()
		if m.Ban > 0 && m.Variant == 0 {
			if rules.Bans == nil {
				rules.Bans = record.Bans{}
			}
			rules.Bans[m.Limit] = m.BanRule()
		}
	}
	slices.SortFunc(rules.byID, func(a, b int32) int { return rules.compare(a, meterID{s.Meters[b].Limit, s.Meters[b].Variant}) })
	return rules
}

func (rules *Rules) compare(position int32, id meterID) int {
	m := &rules.Snapshot.Meters[position]
	return cmp.Or(cmp.Compare(m.Limit, id.limit), cmp.Compare(m.Variant, id.variant))
}

// find returns the entry of a meter in a list by position, or nil.
func find[T any](rules *Rules, list []*T, id meterID) *T {
	at, found := slices.BinarySearchFunc(rules.byID, id, rules.compare)
	if !found || list == nil {
		return nil
	}
	return list[rules.byID[at]]
}

// Meters returns those of the snapshot, in the form for the store.
func (rules *Rules) Meters() []account.Meter {
	if rules.Snapshot == nil {
		return nil
	}
	all := make([]account.Meter, len(rules.Snapshot.Meters))
	for i := range all {
		m := &rules.Snapshot.Meters[i]
		all[i] = account.Meter{
			Limit: m.Limit, Variant: m.Variant, Params: m.Params,
			Local: m.Sharing == policy.Local, Cautious: m.Cautious, AsksOwner: m.AsksOwner(), ByKnownUsage: m.HasDefaultSharing(),
			RefusesRefunds: m.RefusesRefunds && m.Fair == nil, // FairShare corrects the prices of its tokens
		}
	}
	return all
}

// SetRefs notes where the store keeps the Meters.
func (rules *Rules) SetRefs(refs []account.Ref) {
	rules.Refs = refs
	rules.ByRef = map[account.Ref]*policy.Meter{}
	for i, ref := range refs {
		rules.ByRef[ref] = &rules.Snapshot.Meters[i]
	}
}

// ChooseBackends decides which meters have records, and so the backend of each.
func (rules *Rules) ChooseBackends() {
	meters := rules.Snapshot.Meters
	records := rules.Snapshot.Records()
	rules.RecordRules = make([]*record.Rule, len(meters))
	rules.fromOf = map[uint64]*policy.From{}
	for i := range meters {
		m := &meters[i]
		if records[m.Limit].Kept {
			rules.RecordRules[i] = RuleOfMeter(m)
			rules.hasRecords = true
		}
		if m.From != nil && m.Variant == 0 {
			rules.fromOf[m.Limit] = m.From
		}
		k := rules.KindOf(m)
		rules.Kinds = append(rules.Kinds, k)
		rules.Plain = append(rules.Plain, k == InStore && m.Fair == nil && rules.Bans[m.Limit] == nil && !m.HasQueue())
	}
}

// RuleOfMeter returns the rule under which a meter writes records.
func RuleOfMeter(m *policy.Meter) *record.Rule {
	if m.From != nil {
		return m.From.Rule
	}
	return record.NewRule(m.Limit, m.Variant, m.Params, m.Sharing == policy.Exact)
}

// RuleFor returns the rule for the record of a match with a meter, or nil if it has no record.
func (rules *Rules) RuleFor(m *match.Charge) *record.Rule {
	if m.Rule != nil {
		return m.Rule
	}
	return rules.RecordRules[m.Meter]
}

// ParamsFor returns the rate of a match with a meter.
func (rules *Rules) ParamsFor(m *match.Charge) *decide.Params {
	if rule := rules.RuleFor(m); rule != nil {
		return &rule.Params
	}
	return &rules.Snapshot.Meters[m.Meter].Params
}

// Claims returns the claim to room of each limit, by its own rate. Bans have the claim of their limit, so its clients do not
// evict them, and they do not evict the clients of a longer one.
func (rules *Rules) Claims() map[uint64]memquota.Claim {
	all := map[uint64]memquota.Claim{}
	for i := range rules.Snapshot.Meters {
		if m := &rules.Snapshot.Meters[i]; m.Variant == 0 {
			all[m.Limit] = memquota.Claim{Namespace: m.Quota.Namespace, Period: m.Params.Period(), Listed: m.KeyFromRow}
		}
	}
	for id, ban := range rules.Bans {
		all[ban.Limit] = all[id]
	}
	for _, c := range rules.Snapshot.Credits { // real credits stay in force during a trial
		all[c.Real.Rule.Limit] = all[c.Limit.ID]
	}
	return all
}

// NeedsRecords reports whether a limit has records.
func (rules *Rules) NeedsRecords() bool { return rules.hasRecords }

// RuleOf returns the rule for the records of a meter, or nil if it has none.
func (rules *Rules) RuleOf(id uint64, variant uint16) *record.Rule {
	if !rules.hasRecords {
		return nil
	}
	return find(rules, rules.RecordRules, meterID{id, variant})
}

// Records reports whether the limit of a meter has records. The limit may be one that callers send.
func (rules *Rules) Records(id uint64, variant uint16) bool {
	if r, sent := callerrate.ByID(id, variant); sent {
		return rules.Snapshot != nil && r.IsLong()
	}
	return rules.RuleOf(id, 0) != nil
}

// Client returns how a client of a limit is counted. It returns false if there is no such limit.
func (rules *Rules) Client(name policy.Name, key []string) (match.Charge, bool) {
	if rules.Snapshot == nil {
		return match.Charge{}, false
	}
	l := rules.Snapshot.Limit(name)
	if l == nil || len(l.Key) != len(key) {
		return match.Charge{}, false
	}
	return match.ForClient(l, rules.Seed, key), true
}

// BoundCost returns the nearest cost that the owner of a hold accepts. Nodes drop a frame with a cost
// above decide.MaxRequests. A limit with a higher quota shows that the pool has none of them.
func (rules *Rules) BoundCost(cost limit.Amount) limit.Amount {
	if cost > decide.MaxRequests && rules.Snapshot != nil &&
		slices.ContainsFunc(rules.Snapshot.Meters, func(m policy.Meter) bool { return m.Quota.Burst > decide.MaxRequests }) {
		return min(cost, decide.MaxFixedRequests)
	}
	return min(max(0, cost), decide.MaxRequests) // a settlement returns at most what was reserved
}

// BillRule returns the rule for entries that only bill a match, or nil if it needs none, see record.Rule.ForBills.
func (rules *Rules) BillRule(m *match.Charge) *record.Rule {
	if m.Meter == match.OwnMeter || m.Deny || m.Unidentified {
		return nil
	}
	rule := rules.RecordRules[m.Meter]
	if rule == nil {
		return nil
	}
	isShortOverride := rule.Variant != 0 && !rule.IsLong()
	counterKeepsUsage := !m.Unlimited && !isShortOverride
	if counterKeepsUsage {
		return nil
	}
	return rules.BillRuleOf(m.Limit, m.BillDay)
}

// BillRuleOf returns the rule for the entries that only bill a limit, or nil if its own rate is not billed. StartDay is as
// match.Charge.BillDay.
func (rules *Rules) BillRuleOf(id uint64, startDay uint8) *record.Rule {
	rule := rules.RuleOf(id, 0)
	if rule == nil || !rule.IsLong() {
		return nil
	}
	if from := rules.fromOf[id]; from != nil && startDay != 0 {
		rule = from.Terms(rule.Params.Requests(), int(startDay)).Rule
	}
	return rule.ForBills()
}

// GlobalRules returns this pool's version of the limits with scope Global.
func (rules *Rules) GlobalRules() *record.OwnRules {
	var global []*record.Rule
	for i := range rules.Snapshot.Meters {
		if m := &rules.Snapshot.Meters[i]; m.Global {
			global = append(global, RuleOfMeter(m))
		}
	}
	return record.NewOwnRules(global)
}

// Prices yields the price of a token for each meter of a rate that clients share.
func (rules *Rules) Prices(yield func(account.Ref, float64) bool) {
	for i := range rules.Snapshot.Meters {
		m := &rules.Snapshot.Meters[i]
		if m.CountsPrices() && !yield(rules.Refs[i], rules.Capacities[m.Limit].TokenPrice(m.Variant)) {
			return
		}
	}
}
