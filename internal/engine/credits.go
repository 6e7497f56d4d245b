package engine

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A quota and its credits are one match. If the quota has no room when its backend takes the tokens, the match becomes that of the
// credits, and the backend tries again. Holds, bills and statistics then see one ordinary limit: the one that has paid. Repeating the
// whole decision instead would count paused limits and incurred costs twice.
//
// Until then, nothing changes the match, so a request that only looks at its limits asks creditsSeemToPay. The settlement of a
// reservation chooses the payer again, see payment.go.

// prepareCredits lets the credits pay for clients with a quota of 0, which have no counter to try first. In a pause, nothing is spent.
func (e *core) prepareCredits(now limit.Instant, s *scratch) {
	for i := range s.matched {
		m := &s.matched[i]
		if !m.OffersCredits() {
			continue
		}
		if m.Quota.Paused || m.Doubt.Refuses() {
			m.Credits = match.Credits{}
			continue
		}
		e.deductRealCredits(now, &m.Credits)
		switch {
		case !m.Deny || !m.HasCredits():
		case e.backends.hasRoomForCredits(now, m):
			*m = m.OnCredits()
		default:
			m.Unavailable = true
		}
	}
}

// deductRealCredits makes a trial begin with what the client really has left. It does nothing in mode Enforce.
func (e *core) deductRealCredits(now limit.Instant, c *match.Credits) {
	if !c.From.IsTrial() || c.Bought() == 0 {
		return
	}
	real := record.Charge{Key: c.RealKey(), Rule: c.From.Real.Terms(c.Bought(), 1).Rule}
	e.records.Take(now, &real) // without a cost, this only keeps the copy up to date
	c.Terms = c.From.Limit.From.Terms(real.Reading.Remaining, 1)
}

func (b *backendSet) hasRoomForCredits(now limit.Instant, m *match.Charge) bool {
	return b.records.AdmitsCredits(now, m.Credits.Key, m.Credits.Terms.Rule)
}

// creditsLeft returns what the client of a match has left of its credits, as far as this node knows.
func (b *backendSet) creditsLeft(now limit.Instant, s *scratch, m *match.Charge) limit.Amount {
	if !m.HasCredits() {
		return 0
	}
	credits := m.OnCredits()
	return b.tokensLeft(now, s.rules, &credits)
}

// creditsSeemToPay reports whether match i has enough credits, as far as this node knows. Call it if its quota has no room.
func (b *backendSet) creditsSeemToPay(now limit.Instant, s *scratch, i int) bool {
	m := &s.matched[i]
	s.results[i].needsCredits = m.OffersCredits()
	return m.HasCredits() && b.creditsLeft(now, s, m) >= s.neededTokens(m)
}

// neededTokens returns how many tokens a match needs to be admitted.
func (s *scratch) neededTokens(m *match.Charge) limit.Amount {
	isIncurred := !s.reservesFor(m) && s.rules.Snapshot.Meters[m.Meter].Params.ChargesAlways()
	if m.Awaited || isIncurred {
		return 1
	}
	return max(1, m.Cost)
}

// tryCredits makes the credits the payer of match i, whose quota has denied it with a reading. It then calls try, which decides
// the match again. If the credits are used up too, the quota becomes the payer again, and tryCredits returns false.
func (b *backendSet) tryCredits(now limit.Instant, s *scratch, i int, denial decide.Reading, try func() (isUsedUp bool)) bool {
	quota := s.matched[i]
	credits := quota.OnCredits()
	s.results[i].quota = record.Payer{Key: quota.Key, Rule: s.results[i].rule}
	s.setPayer(i, &credits)
	s.results[i].ofQuota = denial
	if !try() || b.areOnlyHeld(now, s, &quota, &credits) {
		return true
	}
	s.setPayer(i, &quota)
	return false
}

// otherPayerOf returns the credits of a match that its quota pays, or the reverse. It returns false if there is only one payer.
func otherPayerOf(m *match.Charge, r *matchResult) (_ record.Payer, exists bool) {
	if m.HasCredits() {
		return creditsOf(m), true
	}
	return r.quota, m.PaysFor != nil && r.quota.Rule != nil
}

func creditsOf(m *match.Charge) record.Payer {
	return record.Payer{Key: m.Credits.Key, Rule: m.Credits.Terms.Rule}
}

// creditsTakeDebt chooses the payer of an incurred cost that fits neither the quota nor the credits. The quota pays unless only
// the credits have a token left, because they have then admitted the work.
func (b *backendSet) creditsTakeDebt(now limit.Instant, s *scratch, quota *match.Charge) bool {
	return b.tokensLeft(now, s.rules, quota) <= 0 && b.creditsLeft(now, s, quota) > 0
}

// areOnlyHeld reports whether a settlement can make room in the credits, but not in the quota. The request then waits for
// returned tokens, or retries, as if the credits were its only limit.
func (b *backendSet) areOnlyHeld(now limit.Instant, s *scratch, quota, credits *match.Charge) bool {
	isUsedUp := func(m *match.Charge) bool {
		return deniesWithoutHolds(m, b.records.Balance(now, m.Key, s.rules.RuleFor(m)))
	}
	return s.reservesFor(quota) && isUsedUp(quota) && !isUsedUp(credits)
}

// setPayer replaces match i, and the matches of other descriptors that have the same counter.
func (s *scratch) setPayer(i int, payer *match.Charge) {
	for j := i + 1; j < len(s.matched); j++ {
		if joined := s.matched[j]; int(s.results[j].first) == i {
			s.matched[j] = *payer
			s.matched[j].Descriptor = joined.Descriptor
			s.matched[j].Awaited = joined.Awaited
			s.matched[j].Cost = 0
		}
	}
	s.matched[i] = *payer
	r := &s.results[i]
	r.ref = s.rules.Refs[payer.Meter]
	r.rule = s.rules.RuleFor(payer)
	r.tokens = payer.Cost
}

// lacksRoom reports whether a counter has denied the charge. An owner that does not answer may have room, so that is no reason to
// spend credits.
func (x *exactCharge) lacksRoom() bool { return x.Outcome == lease.Denied && !x.Unavailable }

// mayReturnWithin is the longest wait for credits that other nodes have leased. Any longer wait means that they are spent.
const mayReturnWithin = limit.Minute

// orCredits makes x the charge of the client's credits if its quota lacks room, and decides it by take.
func (b exactBackend) orCredits(now limit.Instant, s *scratch, x *exactCharge, take func(*exactCharge)) {
	m := &s.matched[x.match]
	if !x.lacksRoom() || !m.HasCredits() {
		return
	}
	if !b.hasRoomForCredits(now, m) {
		x.Unavailable = true
		return
	}
	var credits exactCharge
	quota := *m
	pays := b.tryCredits(now, s, x.match, x.Reading, func() bool {
		credits = s.exactChargeOf(x.match)
		credits.Hold = x.Hold
		credits.exempt = x.exempt
		take(&credits)
		if credits.incurred() {
			return credits.lacksRoom() && !b.creditsTakeDebt(now, s, &quota)
		}
		if credits.exempt && credits.Unavailable { // it may not ask the owner, so a look has the last word
			return b.creditsLeft(now, s, &quota) < s.neededTokens(&quota)
		}
		return credits.lacksRoom() && credits.Reading.RetryAfter > mayReturnWithin
	})
	if pays {
		*x = credits
	}
}

// choosePayer gives an incurred cost to the quota if it fits there, and otherwise to the credits. It takes the tokens of a cost that
// fits, so that no other cost gets the same room. It returns true if an owner must answer first.
func (b exactBackend) choosePayer(now limit.Instant, s *scratch, x *exactCharge, w lease.Waiter) (waits bool) {
	if !s.matched[x.match].HasCredits() {
		return false
	}
	takeIfItFits := func(x *exactCharge) {
		x.Reserve = true
		b.lease.Take(now, &x.Charge, w)
		x.Reserve = false
		x.fits = x.Outcome == lease.Admitted
	}
	takeIfItFits(x)
	b.orCredits(now, s, x, takeIfItFits)
	return x.Outcome == lease.Pending
}

// takeOrCredits takes the cost of c from its quota, or makes c the charge of the client's credits.
func (b recordBackend) takeOrCredits(now limit.Instant, s *scratch, c *recordedCharge) {
	try := b.records.Take
	if c.Incurred() { // Take would charge both
		try = b.peekAtRoom
		defer func() { b.records.Take(now, &c.Charge) }()
	}
	try(now, &c.Charge)
	if c.Admitted {
		return
	}
	quota := s.matched[c.match]
	if !b.hasRoomForCredits(now, &quota) {
		s.results[c.match].unavailable = true
		return
	}
	var credits recordedCharge
	pays := b.tryCredits(now, s, c.match, c.Reading, func() bool {
		credits = s.recordedChargeOf(c.match)
		credits.Hold = c.Hold
		if c.Cost == 0 { // another limit may have denied the request
			credits.Cost = 0
		}
		try(now, &credits.Charge)
		takesDebt := !credits.Admitted && c.Incurred() && b.creditsTakeDebt(now, s, &quota)
		return !credits.Admitted && !takesDebt
	})
	if pays {
		*c = credits
	}
}

// peekAtRoom checks whether the whole of an incurred cost fits.
func (b recordBackend) peekAtRoom(now limit.Instant, c *record.Charge) {
	c.Reserve = true
	b.records.Peek(now, c)
	c.Reserve = false
}

// describeCredits corrects the verdict of a match with credits. They never renew, so its times are those of the quota. A denial
// names the quota too.
func describeCredits(v *request.Verdict, m *match.Charge, r *matchResult) {
	switch {
	case m.Credits.From == nil:
	case m.PaysFor == nil && !v.Denied:
		if v.Remaining == 0 && m.HasCredits() { // a client that paces itself must not sleep until the next period
			v.NextAfter = limit.Second
		}
	case m.PaysFor == nil:
		if !v.Unavailable && v.RetryAfter > retryWhileHeld && (m.HasCredits() || m.Deny) {
			v.Shortfall = shortfallOf(m)
			v.ExcessiveCost = 0
		}
	case !v.Denied:
		v.ResetAfter = r.ofQuota.ResetAfter
		v.NextAfter = min(v.NextAfter, r.ofQuota.ResetAfter)
		if r.ofQuota.Remaining > 0 { // a smaller request still fits
			v.NextAfter = min(v.NextAfter, limit.Second)
		}
	default:
		v.Quota = m.PaysFor
		v.Remaining = r.ofQuota.Remaining
		v.ResetAfter = r.ofQuota.ResetAfter
		v.ExcessiveCost = 0
		if !v.Unavailable && v.RetryAfter > mayReturnWithin {
			v.RetryAfter = cmp.Or(r.ofQuota.RetryAfter, limit.Forever)
			v.Shortfall = shortfallOf(m)
		}
	}
}

func shortfallOf(m *match.Charge) request.Shortfall {
	if m.Cost > 1 && !m.Awaited && m.Credits.Bought() > 0 {
		return request.TooFewCredits
	}
	return request.CreditsUsedUp
}
