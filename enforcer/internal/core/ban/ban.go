// Package ban denies the clients that have used up a limit with a ban. Package record keeps the bans.
package ban

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/internal/core/ruleset"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/record"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/room"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
)

// Keeper begins and enforces bans. It is safe for concurrent use.
type Keeper struct {
	Records *record.Node
	Store   *account.Store
}

// AddShortages counts bans without room as a shortage of their limits.
func AddShortages(all map[uint64]room.Shortage, bans record.Bans) {
	for id, ban := range bans {
		if short, ok := all[ban.Limit]; ok {
			own := all[id]
			own.Lost, own.Last = own.Lost+short.Lost, max(own.Last, short.Last)
			all[id] = own
		}
	}
}

// Check notes whether the client of a counter is banned, and reports that. A ban refuses no refund, and a cost that is
// already incurred still counts.
func (k *Keeper) Check(now limit.Instant, s *decision.State, m *match.Charge, r *decision.Result) bool {
	ban := s.Rules.Bans[m.Limit]
	if ban == nil || !r.Kind.CountsTokens() || m.Cost < 0 {
		return false
	}
	if r.BanLeft = k.Records.Banned(now, m.Key, ban); r.BanLeft == 0 {
		return false
	}
	if incurred := m.Cost > 0 && !s.ReservesFor(m) && k.paramsOf(r).ChargesAlways(); !incurred {
		r.Kind, r.Rule = ruleset.Banned, nil
	}
	return true
}

// Begin bans the client of each limit that a decided request has used up, or found used up.
func (k *Keeper) Begin(now limit.Instant, s *decision.State, allowed bool) {
	for i, r := range s.Counters {
		m := &s.Matched[i]
		ban := s.Rules.Bans[m.Limit]
		if ban == nil || !r.Kind.CountsTokens() || r.BanLeft > 0 || r.Unavailable || m.Cost < 0 {
			continue
		}
		switch charged := r.Incurred || r.Admits && (allowed || m.Quota.Shadow); {
		case r.Rule == nil:
			if k.looksUsedUp(now, s, m, r, charged) {
				r.BanLeft = k.Records.BanDenied(now, m.Key, ban)
			}
		case charged && r.Reading.Remaining == 0:
			r.BanLeft = k.Records.BanIfUsedUp(now, m.Key, r.Rule, ban, 1)
		case charged, r.Admits, r.Reading.RetryAfter == limit.Forever: // a cost above the burst uses nothing up
		case r.Rule.Params.ChargesAlways(): // its cost is an estimate
			r.BanLeft = k.Records.BanIfUsedUp(now, m.Key, r.Rule, ban, 1)
		case r.Kind == ruleset.Exact && r.Hold == nil && provesUsedUp(now, &r.Rule.Params, r, m.Cost): // other holds may have the tokens of a reservation
			r.BanLeft = k.Records.BanDenied(now, m.Key, ban)
		default:
			r.BanLeft = k.Records.BanIfUsedUp(now, m.Key, r.Rule, ban, max(1, m.Cost))
		}
		showBan(r)
	}
}

// looksUsedUp reports whether a decision begins a ban while a node of an earlier release keeps the limit from having records.
// A counter without a record does not know its holds, so a denial counts even if they have caused it.
func (k *Keeper) looksUsedUp(now limit.Instant, s *decision.State, m *match.Charge, r *decision.Result, charged bool) bool {
	if charged {
		return r.Reading.Remaining == 0 && r.Kind == ruleset.InStore && !s.ReservesFor(m)
	}
	return !r.Admits && r.Reading.RetryAfter != limit.Forever && (r.Kind != ruleset.Exact || provesUsedUp(now, k.paramsOf(r), r, m.Cost))
}

// paramsOf returns the rate of a result that counts tokens.
func (k *Keeper) paramsOf(r *decision.Result) *decide.Params {
	params, _ := k.Store.Rule(r.Ref)
	return params
}

// provesUsedUp reports whether the denial of an Exact limit may begin a ban. If leases have the missing tokens, the wait is at
// most their term, and the record shows later whether they were used. A limit that refills that fast never looks used up there.
func provesUsedUp(now limit.Instant, p *decide.Params, r *decision.Result, cost limit.Amount) bool {
	empty := p.Debit(decide.State{}, now, p.Burst())
	return r.Reading.RetryAfter > lease.Term || p.Per() <= lease.Term || p.RetryAfter(empty, now, cost) <= lease.Term
}

// Apply denies the matches that Check has found banned. Call it after the backends.
func Apply(s *decision.State) {
	for _, r := range s.Counters {
		if r.BanLeft > 0 {
			r.Admits, r.Unavailable = false, false
			showBan(r)
		}
	}
}

// showBan makes the reading say that no token is left until the ban ends.
func showBan(r *decision.Result) {
	if r.BanLeft > 0 {
		r.Reading.Remaining = 0
		r.Reading.RetryAfter, r.Reading.ResetAfter = max(r.Reading.RetryAfter, r.BanLeft), max(r.Reading.ResetAfter, r.BanLeft)
	}
}
