package engine

import (
	"cmp"
	"math/bits"

	"github.com/sluice-dev/sluice/internal/engine/internal/ruleset"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// answer fills in ans with a verdict for each matched limit, and with the outcome of the whole request. admitted says whether
// the request as a whole may pass.
func (s *decision) answer(now limit.Instant, admitted bool, ans *request.Answer) {
	applied := s.applied(ans)
	for i := range applied {
		r := &s.results[s.results[i].first]
		v := &applied[i]
		m := &s.matched[i]
		setVerdict(now, v, m, &r.reading, r.admits)
		v.Unavailable = r.unavailable
		v.OnlyHeld = r.onlyHeld
		if v.Remaining == 0 && r.rule != nil {
			v.ResetAfter = renewalOf(now, &r.rule.Params, &r.reading)
		}
		if s.rules.Credits {
			describeCredits(v, m, r)
		}
		if v.Denied && m.Until != 0 { // a ban outlasts the override
			v.RetryAfter = max(v.RetryAfter, r.banLeft)
		}
	}
	s.summarize(admitted, ans)
	if !admitted {
		s.nameRefusedRefund(ans)
	}
}

// renewalOf returns when the quota of a reading resets. With a debt, a fixed window is whole only after a further period, but
// its client wants to know when it can work again.
func renewalOf(now limit.Instant, p *decide.Params, r *decide.Reading) limit.Span {
	if !p.IsFixed() || r.Remaining > 0 {
		return r.ResetAfter
	}
	return min(r.ResetAfter, max(r.RetryAfter, p.WindowEnd(now).Sub(now)))
}

// applied resizes ans.Applied to one verdict for each match, and returns it for the caller to fill in.
func (s *decision) applied(ans *request.Answer) []request.Verdict {
	if n := len(s.matched); cap(ans.Applied) < n {
		ans.Applied = make([]request.Verdict, n, max(n, typicalLimits)) // a multiple of cache lines
	} else {
		ans.Applied = ans.Applied[:n]
	}
	return ans.Applied
}

// summarize completes ans from the verdicts of its limits, ignoring shadow limits. It picks the strictest verdict for the
// request and for each descriptor. If an enforced limit applies, it also marks the request as admitted or denied.
func (s *decision) summarize(admitted bool, ans *request.Answer) {
	strictest := (*request.Verdict)(nil)
	ofAll := (*request.Verdict)(nil)
	for i := range s.matched {
		v := &ans.Applied[i]
		if s.matched[i].Quota.Shadow {
			continue
		}
		if strictest == nil || stricter(v, strictest) {
			strictest = v
		}
		if at := s.matched[i].Descriptor; at != match.AllDescriptors {
			updateStrictest(&ans.Descriptors[at], v)
		} else {
			ofAll = strictest // the matches of the whole request come first
		}
	}
	for d := 0; ofAll != nil && d < len(ans.Descriptors); d++ {
		if v := &ans.Descriptors[d]; v.Quota == nil || !stricter(v, ofAll) {
			copyVerdict(v, ofAll)
		}
	}
	switch {
	case strictest == nil:
		return
	case admitted:
		ans.Outcome = request.Admitted
	default:
		ans.Outcome = request.Denied
	}
	copyVerdict(&ans.Verdict, strictest)
}

// updateStrictest replaces the verdict of a descriptor by v if v is stricter.
func updateStrictest(old, v *request.Verdict) {
	if old.Quota == nil || stricter(v, old) {
		copyVerdict(old, v)
	}
}

// copyVerdict copies v field by field. The fields of v were written just before, and a processor
// stalls when it reads them with wider loads.
func copyVerdict(to, v *request.Verdict) {
	to.Quota = v.Quota
	to.Denied = v.Denied
	to.Unavailable = v.Unavailable
	to.OnlyHeld = v.OnlyHeld
	to.Shortfall = v.Shortfall
	to.Remaining = v.Remaining
	to.ResetAfter = v.ResetAfter
	to.NextAfter = v.NextAfter
	to.RetryAfter = v.RetryAfter
	to.ExcessiveCost = v.ExcessiveCost
	to.Doubt = v.Doubt
}

// setVerdict fills in v, one limit's part of an answer, from the reading of its counter. admits says whether that limit admits
// the request.
func setVerdict(now limit.Instant, v *request.Verdict, m *match.Charge, r *decide.Reading, admits bool) {
	v.Quota = m.Quota
	v.Doubt = m.Doubt
	v.Denied = !admits
	v.Unavailable = false
	v.OnlyHeld = false
	v.Shortfall = 0
	v.Remaining = r.Remaining
	v.ResetAfter = r.ResetAfter
	v.ExcessiveCost = 0
	if admits {
		v.NextAfter = r.RetryAfter
		v.RetryAfter = 0
	} else {
		v.NextAfter = 0
		v.RetryAfter = r.RetryAfter
		if m.Until != 0 {
			v.RetryAfter = min(r.RetryAfter, max(1, m.Until.Sub(now)))
		} else if r.RetryAfter == limit.Forever && m.Cost > m.Quota.Burst && m.Quota.Burst > 0 {
			v.ExcessiveCost = m.Cost
		}
	}
}

// stricter reports whether v matters more to the client than old. A denial outranks an admission. Next, a limit that was
// checked outranks one that was unavailable. Remaining ties go to the denial with the longer wait, or to the admission with the
// smaller fraction of its quota left.
func stricter(v, old *request.Verdict) bool {
	switch {
	case v.Denied != old.Denied:
		return v.Denied
	case v.Unavailable != old.Unavailable:
		return old.Unavailable
	case v.Denied:
		return v.RetryAfter > old.RetryAfter
	}
	return lessLeft(v, old)
}

// lessLeft reports whether a has a smaller part of its quota left than b.
func lessLeft(a, b *request.Verdict) bool {
	// It computes a.Remaining/a.Burst < b.Remaining/b.Burst without a division.
	ahi, alo := bits.Mul64(uint64(a.Remaining), uint64(b.Quota.Burst))
	bhi, blo := bits.Mul64(uint64(b.Remaining), uint64(a.Quota.Burst))
	if ahi != bhi {
		return ahi < bhi
	}
	return alo < blo
}

// nameRefusedRefund makes ans say that a refund was refused, if an enforced limit has refused one. That overrides any other
// reason for the denial, because no retry can succeed.
func (s *decision) nameRefusedRefund(ans *request.Answer) {
	for i, r := range s.counters {
		if q := cmp.Or(s.matched[i].PaysFor, s.matched[i].Quota); r.kind == ruleset.RefusedRefund && !q.Shadow {
			ans.RefundRefused = true
			ans.Verdict = request.Verdict{Quota: q, Denied: true, RetryAfter: limit.Forever}
			return
		}
	}
}
