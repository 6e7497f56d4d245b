package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// A request whose body a limit needs has two reservations. The first one, at the headers, leaves such limits out, and
// is the only one that waits in a queue. The second one has only those limits. If it is denied, the caller undoes the first.
// A limit with a queue that reads the usage is decided at the headers, and revises its estimate at the body, see wait_estimates.go.
//
// A body that streams by can bring further values after that. The caller then repeats the second reservation, which charges
// only what the request has not paid yet.

// Stage splits the decision of a request into two reservations, for a caller that sees bodies. The first is made at the
// headers, and the second has the limits that need the body. The zero value decides all limits at once.
type Stage struct {
	// BodyFollows leaves the limits that need the body to a second reservation.
	BodyFollows bool

	// Expected is the usage to reserve. While it is nil, the limits that read the usage need the body.
	Expected *request.Usage

	// Unbounded means that the request states no maximum for its output, so it may use much more than Expected.
	Unbounded bool

	// Stored means that the request runs no model: it only asks a model server to count tokens, or reads what the server has
	// stored. Limits that count only a model's usage do not apply.
	Stored bool

	// Later has the limits for the second reservation, and Skipped the counters that Stored has left out. Reserve sets both.
	Later   []*policy.CompiledLimit
	Skipped []ResponseHold

	// Refusals says why shadow limits would refuse the body, by their IDs. The caller sets it for a second reservation.
	Refusals map[uint64]*request.Refusal

	first   *Stage            // nil unless this is a second reservation
	paid    []match.Charge    // of the second reservations so far; only the first Stage has them
	earlier []request.Verdict // of the first reservation
	counted []int32           // the limit groups whose statistics have already counted the request
	queued  []uint64          // the limits of Later that the first reservation has decided, because only that one can wait
}

// ReadsBodies reports whether any limit of the domain needs the request body. If so, callers with access to the body should use
// a Stage.
func (e *Engine) ReadsBodies(domain string) bool {
	s := e.meters.rules().Snapshot
	if s == nil || s.BodyReaders == nil {
		return false
	}
	d := s.Domain(domain)
	return d != nil && d.ReadsBodies()
}

// Second returns the Stage for deciding the limits that had to wait for the request's body. first is the answer so far. Its
// verdicts carry over. expected is the model usage predicted for the request, if known. The caller may remove limits from
// the result's Later, to decide them another time.
func (st *Stage) Second(first *request.Answer, expected *request.Usage) *Stage {
	later := slices.DeleteFunc(slices.Clone(st.Later), func(l *policy.CompiledLimit) bool { return st.revises(l.ID) })
	earlier := slices.DeleteFunc(slices.Clone(first.Applied), func(v request.Verdict) bool {
		isPaid := slices.ContainsFunc(st.paid, func(m match.Charge) bool { return sameLimit(m.Quota, v.Quota) })
		return !isPaid && slices.ContainsFunc(later, func(l *policy.CompiledLimit) bool { return sameLimit(l.Quota, v.Quota) })
	})
	return &Stage{Expected: expected, Unbounded: st.Unbounded, Later: later, first: st, earlier: earlier, counted: st.counted}
}

func (st *Stage) isSecond() bool { return st.first != nil }

func sameLimit(a, b *request.Quota) bool {
	return a.Limit == b.Limit && a.Policy == b.Policy && a.Namespace == b.Namespace
}

// defers reports whether this is the decision at the headers, and it has postponed some limits until the body arrives. st may be
// nil.
func (st *Stage) defers() bool { return st != nil && !st.isSecond() && len(st.Later) > 0 }

// selectMatches keeps the matches that are decided at this stage, either at the headers or with the body, and reports whether
// there are any.
func (e *core) selectMatches(now limit.Instant, s *scratch, st *Stage) bool {
	if !st.isSecond() { // forget the results of an earlier attempt
		st.Later = nil
		st.Skipped = nil
		st.counted = nil
		st.queued = nil
	}
	kept := s.matched[:0]
	for i := range s.matched {
		if m := &s.matched[i]; e.inStage(now, s, st, m) {
			kept = append(kept, *m)
		}
	}
	s.matched = kept
	for i := 0; st.defers() && i < len(kept); i++ {
		if kept[i].Cost > 0 {
			st.counted = append(st.counted, kept[i].Group)
		}
	}
	return len(kept) > 0
}

// inStage reports whether a match is decided at the stage st.
func (e *core) inStage(now limit.Instant, s *scratch, st *Stage, m *match.Charge) bool {
	if st.isSecond() {
		return st.inSecond(s, m)
	}
	return e.inFirst(now, s, st, m)
}

// inFirst reports whether a match is decided at the headers, and notes in st the limits that are postponed or skipped.
//
// A budget that seems used up is checked both at the headers and with the body. The first check only asks whether a token is
// left, so that a client without any neither waits nor sends its body. Checking every request in that way would lease single
// tokens to all nodes, and each of those could admit a request beyond the budget.
func (e *core) inFirst(now limit.Instant, s *scratch, st *Stage, m *match.Charge) bool {
	l := s.rules.Snapshot.BodyReaders[m.MatchedLimit()]
	switch {
	case l == nil, m.Doubt.Refuses():
	case st.Stored && l.Needs.Usage != "" && !l.Reads.Response && s.awaitsResponse(m):
		skipped := ResponseHold{LimitID: m.Limit, Limit: limitFor(l, m), Descriptor: m.Descriptor, charge: s.chargeOf(m)}
		if m.HasCredits() && !m.Unlimited { // they may have paid for the response that this request reads
			skipped.payers = newPayers(record.Payer{Key: m.Key, Rule: s.rules.RuleFor(m)}, creditsOf(m))
		}
		st.Skipped = append(st.Skipped, skipped)
		if !m.Unlimited && s.rules.BillRule(m) != nil {
			st.Skipped = append(st.Skipped, ResponseHold{LimitID: l.ID, Limit: l, Descriptor: m.Descriptor, charge: billCharge(m)})
		}
		return false
	case st.BodyFollows && (l.Reads.JSON || l.AnswersCalls()):
		st.Later = append(st.Later, l)
		return false
	case l.Needs.Usage == "" || !s.awaitsResponse(m):
	case st.BodyFollows && st.Expected == nil:
		st.Later = append(st.Later, limitFor(l, m))
		if hasQueue(s, m) && s.turn != nil {
			st.queued = append(st.queued, l.ID)
			return true
		}
		m.Awaited = false
		mayDeny := !l.OnlyCounts() || l.Quota.Trial != 0
		return mayDeny && e.backends.tokensLeft(now, s.rules, m) <= 0 && e.backends.creditsLeft(now, s, m) <= 0
	}
	return true
}

// inSecond reports whether a match is decided with the body. It lowers its cost by what the request has paid that counter.
func (st *Stage) inSecond(s *scratch, m *match.Charge) bool {
	if slices.Contains(st.counted, m.Group) {
		m.Group = 0
	}
	for i := range st.first.paid {
		paid := &st.first.paid[i]
		sameCounter := paid.Limit == m.Limit && paid.Key == m.Key && paid.Quota.Requests == m.Quota.Requests
		sameCounter = sameCounter || paid.PaysFor != nil && m.OffersCredits() && paid.Key == m.Credits.Key
		if !sameCounter || (m.Awaited && !paid.Awaited) {
			continue
		}
		m.Cost -= paid.Cost
		if m.Cost <= 0 || paid.Awaited || !s.rules.Snapshot.Meters[m.Meter].OwnCost {
			return false
		}
	}
	isLater := slices.ContainsFunc(st.Later, func(l *policy.CompiledLimit) bool { return l.ID == m.MatchedLimit() })
	return isLater || m.Doubt.Refuses() && st.first.revises(m.Limit)
}

// endSecond adds the verdicts made at the headers to the answer of the second reservation, so that it covers all limits. It
// also adds a denial to the statistics of the policies that had already counted the request at the headers.
func (e *core) endSecond(st *Stage, s *scratch, ans *request.Answer) {
	open := slices.Clone(st.counted)
	for i := range s.matched {
		l := s.rules.Snapshot.BodyReaders[s.matched[i].Limit]
		if v := &ans.Applied[i]; l != nil && v.Denied && !v.Unavailable && slices.Contains(open, l.Group) {
			open = slices.DeleteFunc(open, func(group int32) bool { return group == l.Group })
			e.store.TallyCall(s.rules.Refs[l.Meter], false, 0, true)
		}
		if l != nil {
			st.first.counted = append(st.first.counted, l.Group)
		}
	}
	st.first.paid = append(st.first.paid, s.matched...)
	ans.KnownDomain = true
	ans.Applied = slices.Insert(ans.Applied, 0, st.earlier...)
	for i := 0; ans.Outcome != request.Denied && i < len(st.earlier); i++ {
		if v := &st.earlier[i]; !v.Quota.Shadow {
			ans.Outcome = request.Admitted
			updateStrictest(&ans.Verdict, v)
		}
	}
}
