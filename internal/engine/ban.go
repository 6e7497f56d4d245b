package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file denies the clients that have used up a limit with a ban. Package record keeps the bans.

// addBanShortages adds the bans that were evicted for lack of memory to the shortage of their limit. Bans are recorded under
// a separate ID, which no policy has.
func addBanShortages(all map[uint64]memquota.Shortage, bans record.Bans) {
	for id, ban := range bans {
		if short, ok := all[ban.Limit]; ok {
			own := all[id]
			own.Lost += short.Lost
			own.Last = max(own.Last, short.Last)
			all[id] = own
		}
	}
}

// setBansLocked tells package record which bans may begin under the next rules. When a pause or an override ends, the usage from
// that time stays in the counters for up to one more period. A client is not banned for a used-up counter during that period.
func (e *core) setBansLocked(now limit.Instant, next *ruleset.Rules) {
	if next.Paused {
		e.records.SetBans(nil)
		return
	}
	old := e.meters.rules()
	next.ResumedAt = max(old.ResumedAt, limit.Instant(limit.Span(next.Snapshot.Document.ResumedAt)*limit.Second))
	if old.Paused {
		next.ResumedAt = now
	}
	pardons := record.Pardons{}
	for i := range next.Snapshot.Meters {
		m := &next.Snapshot.Meters[i]
		if next.Bans[m.Limit] == nil {
			continue
		}
		if m.Variant == 0 && next.ResumedAt > 0 {
			pardons[m.Limit] = append(pardons[m.Limit], record.Pardon{Until: next.ResumedAt.Add(m.Params.Period())})
		}
		if end := next.Snapshot.EndedAt(i); end > 0 {
			pardons[m.Limit] = append(pardons[m.Limit], record.Pardon{Until: end.Add(m.Params.Period()), Ended: ruleset.RuleOfMeter(m)})
		}
	}
	e.records.SetPardons(pardons)
	e.records.SetBans(next.Bans)
}

// checkBan reports whether the client of a match is banned, and stores the ban's remaining time in r. Refunds are exempt from
// bans. A banned client's counter is charged only for a cost that is already incurred.
func (e *core) checkBan(now limit.Instant, s *decision, m *match.Charge, r *matchResult) bool {
	ban := s.rules.Bans[m.Limit]
	if ban == nil || !r.kind.CountsTokens() || m.Cost < 0 {
		return false
	}
	r.banLeft = e.records.Banned(now, m.Key, ban)
	if r.banLeft == 0 {
		return false
	}
	if incurred := m.Cost > 0 && !s.reservesFor(m) && e.paramsOf(r).ChargesAlways(); !incurred {
		r.reading = e.refillDuringBan(now, m, r, ban)
		r.kind = ruleset.Banned
		r.rule = nil
	}
	return true
}

// refillDuringBan returns how long it takes until a banned client's counter has enough tokens for a request. The ban may end
// sooner than that, and a client that came back right then would be banned again. refillDuringBan does not wait for any other
// node, so that requests from banned clients stay cheap.
func (e *core) refillDuringBan(now limit.Instant, m *match.Charge, r *matchResult, ban *record.Rule) decide.Reading {
	p := e.paramsOf(r)
	cost := min(m.Cost, p.Burst())
	state := e.records.Look(now, m.Key, r.rule)
	hasAllUsage := r.kind == ruleset.Recorded || e.records.Keeps(m.Key)
	if !hasAllUsage { // at worst, the client has used all its tokens just before the ban
		began := now.Add(r.banLeft - ban.Params.Per())
		if empty := p.Debit(decide.State{}, began, p.Burst()); p.RetryAfter(empty, now, cost) > p.RetryAfter(state, now, cost) {
			state = empty
		}
	}
	wait := p.RetryAfter(state, now, cost)
	return decide.Reading{RetryAfter: wait, ResetAfter: wait}
}

// announceBans adds the ban to the wait of a client that the owner of a default limit has rejected. The request that took the last
// token has begun that ban, but this node does not know of it yet.
func (e *core) announceBans(now limit.Instant, s *decision) {
	for i, r := range s.counters {
		m := &s.matched[i]
		ban := s.rules.Bans[m.Limit]
		if ban == nil || !r.rejected || r.banLeft > 0 || r.reading.Remaining > 0 || s.reservesFor(m) {
			continue
		}
		if ban.BansAtLastToken(e.paramsOf(r)) && e.records.MayBan(now, m.Key, r.rule, ban) {
			r.banLeft = ban.Params.Per()
			showBan(r)
		}
	}
}

// beginBans bans the client at each limit that has a ban configured and is used up after a decision. Set allowed if the whole
// request was admitted, so that beginBans can tell which limits were charged.
func (e *core) beginBans(now limit.Instant, s *decision, allowed bool) {
	for i, r := range s.counters {
		m := &s.matched[i]
		ban := s.rules.Bans[m.Limit]
		if ban == nil || !r.kind.CountsTokens() || r.banLeft > 0 || r.unavailable || m.Cost < 0 {
			continue
		}
		switch charged := s.isCharged(m, r, allowed); {
		case r.admits && !ban.BansAtLastToken(e.paramsOf(r)):
		case charged && r.reading.Remaining == 0:
			r.banLeft = e.records.BanIfUsedUp(now, m.Key, r.rule, ban, 1)
		case charged, r.admits, r.reading.RetryAfter == limit.Forever: // a cost above the burst uses nothing up
		case r.rule.Params.ChargesAlways(): // its cost is an estimate
			r.banLeft = e.records.BanIfUsedUp(now, m.Key, r.rule, ban, 1)
		// This case excludes reservations: the tokens that a reservation lacks may only be tied up in other holds.
		case r.kind == ruleset.Exact && r.hold == nil && provesUsedUp(now, &r.rule.Params, r, m.Cost):
			r.banLeft = e.records.BanDenied(now, m.Key, r.rule, ban)
		default:
			r.banLeft = e.records.BanIfUsedUp(now, m.Key, r.rule, ban, max(1, m.Cost))
		}
		if !r.admits && r.kind == ruleset.Exact && !ban.BansAtLastToken(e.paramsOf(r)) {
			// At a limit of one request, only a denial begins a ban. The one token is leased to a node, which may use it. A
			// client that retried early would then be denied, and that denial would ban it. So tell the client to wait for the
			// reset.
			r.reading.RetryAfter = max(r.reading.RetryAfter, r.reading.ResetAfter)
		}
		showBan(r)
	}
}

// paramsOf returns the rate and burst under which a match was decided. The match's limit must count tokens, not slots.
func (e *core) paramsOf(r *matchResult) *decide.Params {
	if r.rule != nil {
		return &r.rule.Params
	}
	params, _ := e.store.Rule(r.ref)
	return params
}

// provesUsedUp reports whether the denial of an Exact limit is enough to ban the client. A wait of at most lease.Term usually
// is not: the missing tokens may only be leased to other nodes, and the record shows later whether they were used. But a
// limit that refills within that term never looks used up in its record, so its denial has to do.
func provesUsedUp(now limit.Instant, p *decide.Params, r *matchResult, cost limit.Amount) bool {
	empty := p.Debit(decide.State{}, now, p.Burst())
	return r.reading.RetryAfter > lease.Term || p.Per() <= lease.Term || p.RetryAfter(empty, now, cost) <= lease.Term
}

// applyBans makes each limit that has banned the client deny the request, whatever its counter has left. Call it after the
// backends have decided, because it overrides their results.
func applyBans(s *decision) {
	for _, r := range s.counters {
		if r.banLeft > 0 {
			r.admits = false
			r.unavailable = false
			showBan(r)
		}
	}
}

// showBan changes a banned client's reading to show no tokens left until the ban ends. It does nothing if the client is not
// banned.
func showBan(r *matchResult) {
	if r.banLeft > 0 {
		r.reading.Remaining = 0
		r.reading.RetryAfter, r.reading.ResetAfter = max(r.reading.RetryAfter, r.banLeft), max(r.reading.ResetAfter, r.banLeft)
	}
}
