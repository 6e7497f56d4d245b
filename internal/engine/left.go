package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// CallerLeft handles the slots that a check names by their IDs, if its caller has left before the decision.
//
// The node stops asking for a slot that the check takes. Otherwise the owner could grant it after the caller has returned it.
// A slot that is already granted stays, because the caller may have repeated the check at another node. A slot that the check
// returns does return, because that is safe to repeat.
func (e *Engine) CallerLeft(now limit.Instant, req *request.Request) {
	if !e.DomainHasSlots(req.Domain) {
		return
	}
	s := newScratch()
	domain := s.domainOf(e.meters.rules(), req)
	if domain == nil {
		return
	}
	s.matcher.Now = now
	matched, _ := s.matcher.Match(domain, s.rules.Seed, req, nil)
	holds := e.backends.holds
	holds.Lock()
	defer holds.close()
	for i := range matched {
		m := &matched[i]
		if m.Slot == 0 {
			continue
		}
		if a := namedSlotAsk(m, &s.rules.Snapshot.Meters[m.Meter]); a.Op == hold.Take {
			holds.Drop(a.Number)
		} else if a.Op == hold.Settle {
			holds.Do(now, a, nil)
		}
	}
}
