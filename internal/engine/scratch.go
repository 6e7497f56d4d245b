package engine

import (
	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
)

// scratch is the working memory of one decision. It is kept in Answer.Work, so a caller that uses
// an Answer again finds it without a lock. Do not copy it.
type scratch struct {
	matcher match.Matcher
	charges []account.Charge // of the store; it begins in chargeBuffer
	decision

	// Each other backend has its own list of charges too.
	chargeBuffer [typicalLimits]account.Charge
	priced       []pricedCharge
	recorded     []recordedCharge
	exact        []exactCharge
	slots        []slotCharge

	questions      *approval.Request // nil unless the request may ask owners for approval
	waiting        *approval.Request // the same, but also set if no limit needs an approval; see returns.go
	localQuestions approval.Request  // for DecideAtOnce, which asks no other node
	waitedForSlot  limit.Span        // see request.Answer
	rejected       bool              // by the owner of a limit that applies in this attempt

	failed int         // expressions that have failed in this attempt
	names  names.Draft // of this attempt

	stage *Stage // of the reservation, or nil

	isDryRun bool // nothing is charged or counted, see Inspector.Try
}

func newScratch() *scratch {
	s := &scratch{}
	s.init()
	s.matcher.NoteName = s.names.Note
	s.charges = s.chargeBuffer[:0]
	return s
}

// reset clears the decisions and the charges for each backend that an earlier request or attempt has left in s. It keeps the
// matches.
func (s *scratch) reset() {
	s.decision.reset()
	s.charges = s.charges[:0]
	s.exact = s.exact[:0]
	s.slots = s.slots[:0]
	s.recorded = s.recorded[:0]
	s.rejected = false
	s.waitedForSlot = 0
}

// usedOnce marks, in Answer.Work, an Answer that has served one request. Only an Answer that is reused gets its own scratch.
type usedOnce struct{}

// scratchFor returns working memory for an Answer that has none. At the Answer's first use it comes from e.scratches, and the
// caller must put it back. At the second use, the Answer gets its own, and kept is true.
func (e *core) scratchFor(ans *request.Answer) (s *scratch, kept bool) {
	if ans.Work != nil {
		s = newScratch()
		ans.Work = s
		return s, true
	}
	ans.Work = usedOnce{}
	return e.scratches.Get().(*scratch), false
}
