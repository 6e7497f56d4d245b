package engine

import (
	"github.com/sluice-dev/sluice/enforcer/internal/core/backend"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// scratch is the working memory of one Decide. It is kept in Answer.Work, so a caller that uses
// an Answer again finds it without a lock.
type scratch struct {
	matcher match.Matcher
	backend.Scratch
	expected *request.Usage // see Stage.Expected
}

func newScratch() *scratch {
	s := &scratch{}
	s.Init()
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
