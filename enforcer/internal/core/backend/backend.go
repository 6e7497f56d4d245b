// Package backend charges the counters of a request, all or none. Each way to count has a backend, which connects the results
// of a request with the package that keeps the counters.
package backend

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/driver"
	"github.com/sluice-dev/sluice/enforcer/internal/core/meters"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/waiting"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// Parts are the parts of a node that keep counters.
type Parts struct {
	Meters  *meters.Table
	Store   *account.Store
	Lease   *lease.Node
	Records *record.Node
	Holds   *driver.Holds
	Waiting *waiting.Table

	FailOpen     bool // slots are granted in a minority, unless their policy sets onUnreachable
	SavesRecords bool // so KeepOwn omits their counters
}

// Set has all backends of a node. Methods that end in Locked need the lock of the engine. The others are safe for concurrent use.
type Set struct {
	Parts
	all [ruleset.Backends]backend
}

// New returns the backends for some parts.
func New(p Parts) *Set {
	b := &Set{Parts: p}
	b.all = [...]backend{
		ruleset.InFlight: slotBackend{b}, ruleset.Exact: exactBackend{b}, ruleset.Recorded: recordBackend{b}, ruleset.InStore: fairBackend{storeBackend{b}},
	}
	return b
}

// Scratch is the state of a request, with the list of charges of each backend. Call Init before its first use, and do not copy it.
type Scratch struct {
	charges []account.Charge // of the store; it begins in room
	decision.State

	room     [decision.TypicalLimits]account.Charge
	priced   []pricedCharge
	recorded []recordedCharge
	exact    []exactCharge
	slots    []slotCharge
}

// Init prepares a new Scratch.
func (s *Scratch) Init() {
	s.State.Init()
	s.charges = s.room[:0]
}

// Reset removes all results and charges.
func (s *Scratch) Reset() {
	s.State.Reset()
	s.charges, s.exact, s.slots, s.recorded = s.charges[:0], s.exact[:0], s.slots[:0], s.recorded[:0]
}

// backend decides one kind of limit. It uses only its own list of charges in the Scratch, and writes a result for each of them.
type backend interface {
	// add appends the charge of s.Matched[i] to the backend's list, and returns its position.
	add(s *Scratch, i int) int32

	// take charges the request. If it returns Denied or Pending, it leaves nothing to undo.
	take(now limit.Instant, s *Scratch, so standing, w lease.Waiter) Outcome

	// undo reverts an admitted take, because a later backend has denied the request.
	undo(now limit.Instant, s *Scratch)

	// peek writes the results that take would, as far as this node knows. It changes nothing.
	peek(now limit.Instant, s *Scratch, so standing) Outcome

	// adjust changes a counter outside of a request. The tokens count in any case.
	adjust(now limit.Instant, c counter, tokens limit.Amount, why Cause)

	// owner returns the only node that knows the count of a match, or "" if all nodes estimate it.
	owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID
}

// Outcome is the decision of a backend about all its enforced limits.
type Outcome uint8

// The outcomes.
const (
	Denied Outcome = iota
	Admitted
	Pending // another node must answer first

	// vetoed is a denial that the store completes. So all limits with sharing Gossip decide on the real cost, and each
	// one that lacks tokens reports a denial.
	vetoed
)

func outcomeOf(admits bool) Outcome {
	if admits {
		return Admitted
	}
	return Denied
}

// standing is what the earlier backends have decided.
type standing struct {
	allowed bool // without it, only shadow limits and costs that are already incurred are charged
	vetoed  bool
}

// after returns the standing for the next backend.
func (so standing) after(o Outcome) standing {
	return standing{allowed: so.allowed && o != Denied, vetoed: so.vetoed || o == vetoed}
}

// Add gives a match to the backend that its result names.
func (b *Set) Add(s *Scratch, i int) { s.Results[i].Index = b.all[s.Results[i].Kind].add(s, i) }

// Take charges a request, and writes the results. If an enforced limit denies, no enforced limit is charged. Shadow limits
// are charged in any case, and so are limits with charge: Always. Allowed is false if a limit without a counter denies.
func (b *Set) Take(now limit.Instant, s *Scratch, allowed bool, w lease.Waiter) Outcome {
	so := standing{allowed: allowed}
	for k, next := range b.all {
		o := next.take(now, s, so, w)
		if o == Pending {
			return Pending
		}
		if o == Denied && so.allowed {
			for _, earlier := range slices.Backward(b.all[:k]) {
				earlier.undo(now, s)
			}
		}
		so = so.after(o)
	}
	return outcomeOf(so.allowed)
}

// Peek writes the results that Take would, as far as this node knows, and reports whether the request would be admitted.
func (b *Set) Peek(now limit.Instant, s *Scratch, allowed bool) bool {
	return peek(now, s, allowed, b.all[:])
}

func peek(now limit.Instant, s *Scratch, allowed bool, backends []backend) bool {
	so := standing{allowed: allowed}
	for _, next := range backends {
		so = so.after(next.peek(now, s, so))
	}
	return so.allowed
}

// ProbeRates is Peek for the limits that count tokens, but asks their owners if it has to. It then returns true, and w is woken later.
func (b *Set) ProbeRates(now limit.Instant, s *Scratch, w lease.Waiter) (waits bool) {
	if waits = (exactBackend{b}).probe(now, s, w); !waits {
		peek(now, s, true, b.all[ruleset.Recorded:])
	}
	return waits
}

// PeekRates is Peek for the limits that count tokens.
func (b *Set) PeekRates(now limit.Instant, s *Scratch) { peek(now, s, true, b.all[ruleset.Exact:]) }

// Owner returns the only node that knows the count of a match, or "" if there is none.
func (b *Set) Owner(rules *ruleset.Rules, m *match.Charge) limit.NodeID {
	if m.Deny || m.Unlimited || m.Meter == match.OwnMeter {
		return ""
	}
	return b.all[rules.Kinds[m.Meter]].owner(rules, m)
}

// TokensLeft returns what the client of a match has left, as far as this node knows. If the owner of an Exact counter
// has less, its answer lowers the result for the next attempt.
func (b *Set) TokensLeft(now limit.Instant, rules *ruleset.Rules, m *match.Charge) limit.Amount {
	switch meter, kind := &rules.Snapshot.Meters[m.Meter], rules.Kinds[m.Meter]; {
	case meter.Fair != nil || m.Unlimited:
		return m.Quota.Burst
	case kind == ruleset.Exact:
		c := leaseCharge(m.Key, meter, rules.RuleFor(m), 0)
		b.Lease.Look(now, &c)
		return c.Reading.Remaining
	case kind == ruleset.Recorded:
		c := record.Charge{Key: m.Key, Rule: rules.RuleFor(m)}
		b.Records.Peek(now, &c)
		return c.Reading.Remaining
	}
	c := []account.Charge{{Key: m.Key, Meter: rules.Refs[m.Meter]}}
	b.Store.Ask(now, c)
	return c[0].Reading.Remaining
}
