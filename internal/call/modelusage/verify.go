package modelusage

import "github.com/sluice-dev/sluice/internal/request"

// Text contradicts a report if its estimate exceeds the reported tokens by a factor and by some slack. The factor leaves
// room for tokenizers that are better than the common ones. It is lower for several choices, because a client can ask for
// those in order to hide work.
const (
	textFactor    = 4
	choicesFactor = 2
	textSlack     = 32 // tokens; estimates of short texts are poor
)

// verified returns a final usage as it is, or an estimate if the usage cannot be the whole truth.
func (c *Call) verified(b *body, u request.Usage) request.Usage {
	switch {
	case b.counts.of(seconds) > 0 && u.Output == 0: // the duration pays for the text of a transcript too
		return u
	case b.counts.onlyTotal() && !c.lacksOutput(b):
		return withUnknownParts(u, c.prompt.input(c.model()))
	case b.choices.lackReports(u.Output, c.prompt.stated.tokens):
		return c.atLeastTheText(b, b.choices.extrapolate(u))
	case c.textContradicts(b, u):
		return c.atLeastTheText(b, u)
	}
	return u
}

// withUnknownParts is for a usage that has only a total, as its output. The estimated input is not deducted, or a client
// could pad its request to turn output into cheaper input. The total stays as reported.
func withUnknownParts(u request.Usage, estimatedInput int64) request.Usage {
	u.Input = min(estimatedInput, u.Output)
	u.Overlap = u.Input
	u.Final = false
	u.Estimated = true
	return u
}

func (c *Call) textContradicts(b *body, u request.Usage) bool {
	tokens := u.Output
	factor := int64(textFactor)
	if c.prompt.echo {
		tokens = u.Total()
	}
	if max(b.choices.listed, c.prompt.stated.answers()) > 1 {
		factor = choicesFactor
	}
	return !b.foreign && roundUp(b.passed) > factor*tokens+textSlack
}

// atLeastTheText raises a usage to the estimates for the text of the request and of the response.
func (c *Call) atLeastTheText(b *body, u request.Usage) request.Usage {
	u.Input = max(u.Input, c.prompt.input(c.model())-u.CachedInput-u.CacheWrite)
	u.Output = max(u.Output, roundUp(b.passed))
	u.Final = false
	u.Estimated = true
	return u
}
