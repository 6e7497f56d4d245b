package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// The limits of a policy in mode Shadow are a trial. They decide together, as they would if they were enforced: a request uses
// none of their tokens or slots if one of them denies it, or if an enforced limit does. Only the request itself goes on.
//
// A paused limit is no trial. It decides alone, because it must bill each request that passes.

// trialDenial notes that a limit of a trial denies the request.
type trialDenial struct {
	trial  uint64
	isVeto bool // see outcomeVetoed
}

// decidesAlone reports whether a limit is charged whatever the other limits say.
func decidesAlone(q *request.Quota) bool { return q.Shadow && q.Trial == 0 }

// noteDenial notes that the limit of a match denies the request. It does nothing unless the limit belongs to a trial.
func (s *decision) noteDenial(m *match.Charge) { s.noteTrialDenial(m, false) }

// noteVeto is noteDenial for a Gossip limit with records.
func (s *decision) noteVeto(m *match.Charge) { s.noteTrialDenial(m, true) }

func (s *decision) noteTrialDenial(m *match.Charge, isVeto bool) {
	if m.Quota.Trial != 0 && s.denialOf(m.Quota.Trial) == nil {
		s.deniedTrials = append(s.deniedTrials, trialDenial{m.Quota.Trial, isVeto})
	}
}

// denialOf returns the first denial of a trial, or nil.
func (s *decision) denialOf(trial uint64) *trialDenial {
	for i := range s.deniedTrials {
		if d := &s.deniedTrials[i]; d.trial == trial {
			return d
		}
	}
	return nil
}

// stands reports whether the other limits let the limit of a match take its cost, as far as they have decided. allowed says
// whether the enforced ones admit the request.
func (s *decision) stands(m *match.Charge, allowed bool) bool {
	if m.Quota.Trial == 0 {
		return allowed || m.Quota.Shadow
	}
	return allowed && s.denialOf(m.Quota.Trial) == nil
}

// isVetoed reports whether a Gossip limit with records was the first to deny the trial of a match.
func (s *decision) isVetoed(m *match.Charge) bool {
	d := s.denialOf(m.Quota.Trial)
	return d != nil && d.isVeto
}

// keepOnlyRefusals leaves a trial that refuses the request only the matches that do so. Enforced, a refusal would end the
// decision before any other limit counts.
func (s *decision) keepOnlyRefusals() {
	var refusing []uint64
	for i := range s.matched {
		if m := &s.matched[i]; m.Quota.Trial != 0 && m.Doubt.Refuses() {
			refusing = append(refusing, m.Quota.Trial)
		}
	}
	if refusing != nil {
		s.matched = slices.DeleteFunc(s.matched, func(m match.Charge) bool {
			return !m.Doubt.Refuses() && slices.Contains(refusing, m.Quota.Trial)
		})
	}
}

// endDeniedTrials keeps the trials that have denied a request out of its later decisions. st may be nil.
func (st *Stage) endDeniedTrials(s *decision) {
	if st == nil || len(s.deniedTrials) == 0 {
		return
	}
	if st.isSecond() {
		st = st.first
	}
	st.Later = slices.DeleteFunc(st.Later, func(l *policy.CompiledLimit) bool { return s.denialOf(l.Quota.Trial) != nil })
}

// RefundTrials gives back what the first reservation of a request has taken for the trials that its second one has denied.
// Their response costs become 0, and their slots return with the others.
func (e *Engine) RefundTrials(now limit.Instant, first *Reservation, second *request.Answer) {
	for i := range second.Applied {
		if v := &second.Applied[i]; v.Denied && v.Quota.Trial != 0 {
			e.refundTrial(now, &first.grant, v.Quota.Trial)
		}
	}
}

func (e *Engine) refundTrial(now limit.Instant, g *grant, trial uint64) {
	for i := range g.responses {
		if h := &g.responses[i]; h.Limit.Quota.Trial == trial {
			h.isWaived = true
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var kept []charge
	for _, c := range g.final {
		if c.trial == trial {
			e.refundLocked(now, c)
		} else {
			kept = append(kept, c)
		}
	}
	g.final = kept
}
