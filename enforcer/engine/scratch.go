package engine

import (
	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/internal/core/decision"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// scratch is the working memory of one Decide. It is kept in Answer.Work, so a caller that uses
// an Answer again finds it without a lock.
type scratch struct {
	matcher match.Matcher
	decision.State

	charges      []account.Charge
	exact        []exactCharge
	recorded     []recordedCharge
	recordDenies bool // one of them denies the request
	slots        []slotCharge
	priced       []pricedCharge
	room         [decision.TypicalLimits]account.Charge

	// See turn.go.
	mayWaitAgain  bool       // for tokens
	slotsReturned bool       // so the next attempt needs other IDs for them
	refused       int        // the match whose line has no place for the request
	refusedFor    limit.Span // until it may have one; 0: there is no such match

	expected *request.Usage // see Stage.Expected
}

func newScratch() *scratch {
	s := &scratch{}
	s.Init()
	s.charges = s.room[:0]
	return s
}

// usedOnce is the Work of an Answer that has been used for one request.
type usedOnce struct{}

// scratchFor returns the scratch for an Answer without one. At the first use of the Answer, it is
// a pooled one. At the second use, the Answer keeps its own.
func (e *Engine) scratchFor(ans *request.Answer) (s *scratch, kept bool) {
	if ans.Work != nil {
		s = newScratch()
		ans.Work = s
		return s, true
	}
	ans.Work = usedOnce{}
	return e.scratches.Get().(*scratch), false
}
