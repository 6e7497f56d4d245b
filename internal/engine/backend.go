package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file charges the counters of a request, all or none. Each way to count has a backend, which connects the results
// of a request with the package that keeps the counters.

// backendSet has all backends of a node, and the parts of it that keep counters. Methods that end in Locked need the lock of
// the engine. The others are safe for concurrent use.
type backendSet struct {
	meters    *meterTable
	store     *account.Store
	lease     *lease.Node
	records   *record.Node
	holds     *lockedHolds
	waiting   *queueing.Table
	approvals *approval.Node

	failOpen     bool // slots are granted in a minority, unless their policy sets onUnreachable
	savesRecords bool // records are stored, so keepOwn skips the counters that have one

	all [ruleset.Backends]backend
}

// newBackendSet returns a copy of parts with one backend for each kind of limit. The caller sets every field except all.
func newBackendSet(parts backendSet) *backendSet {
	b := &parts
	b.all = [...]backend{
		ruleset.InFlight: slotBackend{b}, ruleset.Exact: exactBackend{b}, ruleset.Recorded: recordBackend{b}, ruleset.InStore: fairBackend{storeBackend{b}},
	}
	return b
}

// backend decides one kind of limit. It uses only its own list of charges in the scratch, and writes a result for each of them.
type backend interface {
	// add appends the charge of s.matched[i] to the backend's list, and returns its position.
	add(s *scratch, i int) int32

	// take charges the request. If it denies or is pending, it leaves nothing to undo. If a later backend is pending, take is
	// called again without an undo, and must not charge twice.
	take(now limit.Instant, s *scratch, so standing, w lease.Waiter) outcome

	// undo reverts an admitted take, because a later backend has denied the request. If the request is allowed, it reverts only
	// the charges of the trials that deny it.
	undo(now limit.Instant, s *scratch, allowed bool)

	// peek writes the results that take would, as far as this node knows. It changes nothing.
	peek(now limit.Instant, s *scratch, so standing) outcome

	// adjust changes a counter outside of a request. The tokens count in any case.
	adjust(now limit.Instant, c counter, tokens limit.Amount, why cause)

	// owner returns the only node that knows the count of a match, or "" if all nodes estimate it.
	owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID
}

// outcome is the decision of a backend about all its enforced limits.
type outcome uint8

// The outcomes.
const (
	outcomeDenied outcome = iota
	outcomeAdmitted
	outcomePending // another node must answer first

	// outcomeVetoed is a denial by a Gossip limit with records. Unlike after outcomeDenied, the store still checks its limits
	// against the full cost, so that every Gossip limit that lacks tokens reports a denial.
	outcomeVetoed
)

func outcomeOf(admits bool) outcome {
	if admits {
		return outcomeAdmitted
	}
	return outcomeDenied
}

// standing tells a backend whether one of the backends before it has denied the request.
type standing struct {
	allowed bool // without it, only paused limits and costs that are already incurred are charged
	vetoed  bool
}

// after returns so updated with one backend's outcome, so that the remaining backends know whether the request is already
// denied.
func (so standing) after(o outcome) standing {
	return standing{allowed: so.allowed && o != outcomeDenied, vetoed: so.vetoed || o == outcomeVetoed}
}

// assign adds match i to the charges of the backend for its kind of limit.
func (b *backendSet) assign(s *scratch, i int) {
	s.results[i].index = b.all[s.results[i].kind].add(s, i)
}

// takeAll charges a request through all backends, notes each limit's decision in s.results, and returns whether the request is
// admitted, denied or pending. If an enforced limit denies, only paused limits and those with charge: Always are charged. Pass
// allowed=false if the request is already denied, for example by a ban.
func (b *backendSet) takeAll(now limit.Instant, s *scratch, q *queues, allowed bool, w lease.Waiter) outcome {
	so := standing{allowed: allowed}
	for k, next := range b.all {
		// Slots stay taken while a request waits, but tokens do not. So it asks for approval between the two.
		if ruleset.Kind(k) == ruleset.Exact && s.questions != nil && so.allowed {
			if b.awaitApproval(now, s, w) || q.awaitRejected(now, s, w) {
				return outcomePending
			}
		}
		o := next.take(now, s, so, w)
		if o == outcomePending {
			return outcomePending
		}
		if o == outcomeDenied && so.allowed {
			for _, earlier := range slices.Backward(b.all[:k]) {
				earlier.undo(now, s, false)
			}
		}
		so = so.after(o)
	}
	if so.allowed && len(s.deniedTrials) > 0 {
		for _, each := range slices.Backward(b.all[:]) {
			each.undo(now, s, true)
		}
	}
	return outcomeOf(so.allowed)
}

// peekAll checks a request against all backends without charging it. It notes each limit's decision in s.results, as far as
// this node knows, and reports whether the request would be admitted. Pass allowed=false if the request is already denied.
func (b *backendSet) peekAll(now limit.Instant, s *scratch, allowed bool) bool {
	return peekEach(now, s, allowed, b.all[:])
}

// peekWith is peekAll for some backends, before the request is decided. It forgets which trials they find denied.
func peekWith(now limit.Instant, s *scratch, backends []backend) bool {
	known := len(s.deniedTrials)
	allowed := peekEach(now, s, true, backends)
	s.deniedTrials = s.deniedTrials[:known]
	return allowed
}

func peekEach(now limit.Instant, s *scratch, allowed bool, backends []backend) bool {
	so := standing{allowed: allowed}
	for _, next := range backends {
		so = so.after(next.peek(now, s, so))
	}
	return so.allowed
}

// probeRates notes in s.results whether each of a request's token limits would admit it, without charging them. If the owner of
// an Exact counter must answer first, it returns true, and w is woken later.
func (b *backendSet) probeRates(now limit.Instant, s *scratch, w lease.Waiter) (waits bool) {
	waits = (exactBackend{b}).probe(now, s, w)
	if !waits {
		peekWith(now, s, b.all[ruleset.Recorded:])
	}
	return waits
}

// peekRates notes in s.results whether each of a request's token limits would admit it, as far as this node knows. It charges
// nothing, and asks no other node.
func (b *backendSet) peekRates(now limit.Instant, s *scratch) {
	peekWith(now, s, b.all[ruleset.Exact:])
}

// ownerOf returns the node that keeps the exact count of a match's counter, or "" if no single node does.
func (b *backendSet) ownerOf(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	if !usesPolicyMeter(m) {
		return ""
	}
	return b.all[rules.Kinds[m.Meter]].owner(rules, m)
}

// tokensLeft returns what the client of a match has left, as far as this node knows. If the owner of an Exact counter
// has less, its answer lowers the result for the next attempt.
func (b *backendSet) tokensLeft(now limit.Instant, rules *ruleset.Rules, m *match.Charge) limit.Amount {
	meter := &rules.Snapshot.Meters[m.Meter]
	kind := rules.Kinds[m.Meter]
	switch {
	case meter.Fair != nil || m.Unlimited:
		return m.Quota.Burst
	case kind == ruleset.Exact:
		c := leaseCharge(m.Key, meter, rules.RuleFor(m), 0)
		b.lease.Look(now, &c)
		return c.Reading.Remaining
	case kind == ruleset.Recorded:
		c := record.Charge{Key: m.Key, Rule: rules.RuleFor(m)}
		b.records.Peek(now, &c)
		return c.Reading.Remaining
	}
	c := []account.Charge{{Key: m.Key, Meter: rules.Refs[m.Meter]}}
	b.store.Ask(now, c)
	return c[0].Reading.Remaining
}
