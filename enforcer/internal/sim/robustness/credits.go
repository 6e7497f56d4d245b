package robustness

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// This file has the scripts and the law of prepaid credits. A client has one account for its quota and one for its credits, each
// with the calls that it has paid. All laws of a quota hold for both, but the credits don't renew at the end of a month.

// Credits is the law that credits pay only if the quota has no room. For a settlement, open holds do not count.
const Credits Law = "credits"

// Restore is the fault that merges a backup from before the first fault into the pool. It excuses nothing.
const Restore FaultKind = "restore"

// CustomerEntry is the descriptor entry that selects the row of a client, in a script with credits. The row has the client's name
// in a column with the same name.
const CustomerEntry = "customer"

// creditsPerQuota is how many times larger the credits are than the quota, so that most clients need them.
const creditsPerQuota = 5

// Archive is a Cluster that can back up its usage records, and merge the latest backup into an enforcer.
type Archive interface {
	BackUp()
	Restore(node int)

	// NotePayers fills in the Payers of all settlements so far.
	NotePayers()
}

// Payment says who has the cost of a settlement.
type Payment struct {
	IsOnCredits bool
	Since       time.Duration // the time of the reservation, unless the cost has moved
}

// payer says which part of a limit with credits an account is about.
type payer uint8

const (
	wholeLimit payer = iota
	itsQuota
	itsCredits
)

// GenerateCredits returns the script of a seed with two limits that have credits. It has the pool and the faults of GenerateYear,
// with volumes, and may have a restore.
func GenerateCredits(seed uint64) Script {
	const stream = 0x63726564697473
	r := rand.New(rand.NewPCG(seed, stream))
	s := GenerateYear(seed)
	s.Storage = true
	s.Guests = 0 // they cannot read a table
	s.Milestones = slices.DeleteFunc(s.Milestones, func(m Milestone) bool { return m.Kind != MonthEnd && m.Kind != Rename })
	paid := Limit{Kind: Quota, Sharing: "Exact", OnUnreachable: pick(r, "", "Deny"), Large: r.IntN(2) == 0}
	other := Limit{Kind: pick(r, Quota, Always, Budget, Priced), Sharing: pick(r, "", "Exact", "Exact")}
	for i, l := range []Limit{paid, other} {
		l.Algorithm = policy.FixedWindow
		l.Credits = true
		s.Limits[i] = l
	}
	s.Faults = append(s.Faults, generateFault(r, &s))
	if r.IntN(3) > 0 {
		s.Faults = slices.Insert(s.Faults, r.IntN(len(s.Faults)+1), Fault{Kind: Restore, Node: r.IntN(s.Enforcers)})
	}
	return s
}

// HasCredits reports whether any limit has credits. The cluster then needs a table with the Customers.
func (s *Script) HasCredits() bool {
	return slices.ContainsFunc(s.Limits, func(l Limit) bool { return l.Credits })
}

// Customers returns the names of all clients.
func (s *Script) Customers() (names []string) {
	for _, c := range clientsOf(s, rand.New(rand.NewPCG(s.Seed, 1))) {
		names = append(names, c.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// crowdingClients returns the clients whose simultaneous costs exceed both their estimates and what is left of the quota. Their
// credits suffice, so an Exact quota must not be overdrawn.
func crowdingClients(l Limit) map[string]behaviour {
	if !l.Credits || l.Kind == Quota {
		return nil
	}
	b := behaviour{honest: true, burst: 4, further: 3, cost: 3, crowdsQuota: true}
	if l.settlesCosts() {
		b.parallel = 4
		b.estimate = 1
		b.keeps = 100 * time.Millisecond
	}
	return map[string]behaviour{"crowding": b}
}

// keepsToItsQuota reports whether this is the account of an Exact quota whose credits can pay for all the rest.
func (a *account) keepsToItsQuota() bool {
	return a.payer == itsQuota && a.isExact() && a.clients[0].crowdsQuota
}

// setCredits turns the size of a limit into its credits, and gives it a smaller quota.
func (l Limit) setCredits(out *policy.Limit) {
	if !l.Credits {
		return
	}
	out.When = []string{out.Key[0] + " != ''"}
	out.Key = []string{fmt.Sprintf("row[%q]", CustomerEntry)}
	out.Credits = &policy.Credits{Bought: fmt.Sprint(out.Rate.Requests)}
	out.Refunds = policy.RefundsDeny
	out.Rate.Requests /= creditsPerQuota
}

// splitByPayer returns the accounts of the quota's periods, and that of the credits if the limit has any.
func (a *account) splitByPayer() []*account {
	if !a.Credits {
		return a.splitByPeriod()
	}
	a.markRacingCosts()
	a.markMovedCosts()
	credits := a.paidBy(itsCredits)
	credits.quotas = a.paidBy(itsQuota).splitByPeriod()
	all := append(slices.Clone(credits.quotas), credits)
	for _, part := range all {
		part.noteUnknownPayers()
	}
	return all
}

// markRacingCosts sets HidesPayer for the denied costs that count always, if a parallel cost may have taken the last token of the
// quota. The quota may then have paid, although the answer says that nothing is left of either.
func (a *account) markRacingCosts() {
	for _, c := range a.calls {
		races := func(other *Call) bool { return other != c && other.Cost > 0 && other.overlaps(c.Interval) }
		if a.Kind == Always && c.Outcome == Denied && c.Cost > 0 && slices.ContainsFunc(a.calls, races) {
			c.HidesPayer = true
		}
	}
}

// markMovedCosts finds the reservations whose settlement has chosen the other payer, or a later period of the quota.
func (a *account) markMovedCosts() {
	for _, c := range a.calls {
		p, known := c.Payers[a.position]
		if !known {
			continue
		}
		reserve := c.releases
		if p.IsOnCredits != slices.Contains(reserve.PaidByCredits, a.position) {
			reserve.moved = append(reserve.moved, a.position)
		}
		if p.Since > reserve.To+clockError || slices.Contains(reserve.moved, a.position) {
			if reserve.paidAt == nil {
				reserve.paidAt = map[int]time.Duration{}
			}
			reserve.paidAt[a.position] = max(reserve.paidAt[a.position], p.Since)
		}
	}
}

// chargedIn returns when a call got into its period. That is the time of its reservation, unless its cost has moved.
func (a *account) chargedIn(c *Call) Interval {
	decision := c.decision()
	if at, hasMoved := decision.paidAt[a.position]; hasMoved {
		return Interval{at, at}
	}
	return decision.Interval
}

// noteUnknownPayers makes the costs optional that count although they were denied, if the answer does not say who has paid them.
func (a *account) noteUnknownPayers() {
	for _, c := range a.calls {
		if a.Kind != Always || !c.HidesPayer {
			continue
		}
		if a.optional == nil {
			a.optional = map[*Call]int{}
		}
		a.optional[c] = a.admittedTokens(c)
	}
}

// paidBy returns the account of one payer. A request that names none, or that only peeks, belongs to both.
func (a *account) paidBy(p payer) *account {
	part := *a
	part.payer = p
	part.calls = slices.DeleteFunc(slices.Clone(a.calls), func(c *Call) bool {
		decision := c.decision()
		isOfBoth := decision.Outcome == NoAnswer || decision.HidesPayer || decision.Cost == 0
		isOnCredits := slices.Contains(decision.PaidByCredits, a.position) != slices.Contains(decision.moved, a.position)
		isOfOther := !isOfBoth && isOnCredits != (p == itsCredits)
		if isOfOther && slices.Contains(decision.moved, a.position) {
			part.movedAway = append(part.movedAway, c)
		}
		return isOfOther
	})
	return &part
}

// checkCredits looks for a cost that the credits have paid, although the quota had room for it.
func (a *account) checkCredits() string {
	for _, c := range a.calls {
		isSettled := c.Op == Settle && a.settlesCosts()
		if c.Outcome != Admitted || a.admittedTokens(c) == 0 || c.Op == Reserve && a.settlesCosts() && !c.audit {
			continue
		}
		least := math.Inf(1) // near midnight, the call may have met either period
		for _, quota := range a.quotas {
			least = min(least, quota.spareAfter(c))
		}
		switch {
		case least < 0:
		case isSettled && a.excuses(moveInterrupted, a.mayInterruptMove(c)):
		case !isSettled && a.excuses(lastTokensLeased, a.isExact() && least < a.lastTokens(c)):
		default:
			return fmt.Sprintf("has paid %d credits at node %d at %v, although its quota had room for them and %.0f more", c.Cost, c.Node, c.To, least)
		}
	}
	return ""
}

// moveTime is how long the cost of a settlement may wait for the open holds of the clients here.
const moveTime = 3 * time.Second

// mayInterruptMove reports whether the end of the month or a failure may have kept the cost of a settlement from its quota.
func (a *account) mayInterruptMove(c *Call) bool {
	moving := Interval{c.releases.From - clockError, c.To + moveTime}
	return a.Script.has(MonthEnd) && moving.contains(a.Script.timeOf(MonthEnd).From) || a.anyEvent(moving, (*Event).hidesNodes)
}

// lastTokens returns how many tokens of an Exact quota a call may miss: the leases, and one request for each node.
func (a *account) lastTokens(c *Call) float64 {
	return withheldPart*a.quotas[0].sizeIn(c.Interval) + a.nodesIn(c.Interval)*float64(c.Cost)
}

// spareAfter returns the fewest tokens that a quota's period would have left if it had paid for a call. That is negative if it may
// have lacked room, and infinite if the call is of another period. The cost of a settlement waits for open holds, so it is compared
// with the real usage of the whole period.
func (a *account) spareAfter(c *Call) float64 {
	midnight := a.Script.timeOf(MonthEnd).From
	if decided := c.decision(); a.hasEnded && decided.From > midnight+clockError || a.previous != nil && decided.To < midnight-clockError {
		return math.Inf(1)
	}
	if c.Op == Settle {
		used := a.mostDebt() + a.uncertain() + a.sum(always, isLoad) + a.expiredEstimates(c)
		return a.leastSizeIn(c.widen(0, moveTime)) - used - float64(c.Cost) // the quota may be lowered while the cost waits
	}
	needed := c.Cost
	if c.Op == Reserve && a.Kind == Priced {
		needed = 1
	}
	return a.leastSizeIn(c.Interval) - a.mostCounted(c) - float64(needed)
}

// expiredEstimates returns the estimates that stayed charged after their timeout while the cost of a settlement could move. They
// count as usage until their late settlement.
func (a *account) expiredEstimates(c *Call) (tokens float64) {
	for _, late := range a.calls {
		if a.Kind != Priced || late.Op != Settle || late.repeats {
			continue
		}
		expired := Interval{late.releases.From + late.releases.Timeout, late.To + unsent}
		if expired.length() > 0 && expired.overlaps(c.widen(0, moveTime)) {
			tokens += estimated
		}
	}
	return tokens
}

// mostCounted returns the most tokens that may have counted while a call was decided. A parallel request may take tokens, and
// return them when another limit denies it.
func (a *account) mostCounted(c *Call) float64 {
	tokens := a.mostDebt() + a.uncertain()
	isSettled := a.knownAsSettled(c)
	for _, other := range a.calls {
		switch {
		case other.From > c.To:
		case other.Op == Reserve && other.Outcome == Admitted && !isSettled[other]:
			tokens += float64(max(other.Cost, estimated))
		case other.Op != Settle && other.Outcome != Admitted && other.overlaps(c.Interval):
			tokens += float64(other.Cost)
		default:
			tokens += float64(a.admittedTokens(other))
		}
	}
	return tokens
}

// knownAsSettled returns the reservations of which the node of a call must know that they are settled.
func (a *account) knownAsSettled(c *Call) map[*Call]bool {
	reservations := map[*Call]bool{}
	for _, settle := range a.calls {
		isEarlier := settle.Op == Settle && settle.Outcome == Admitted && settle.To+unsent < c.From
		if isEarlier && !a.anyEvent(Interval{settle.From, c.To}, (*Event).movesOwners) {
			reservations[settle.releases] = true
		}
	}
	return reservations
}
