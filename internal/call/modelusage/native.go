package modelusage

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/request"
)

// isNative reports whether a response has the native format of SGLang, TGI or llama.cpp. Text without counts may be stored
// text, so it needs a prompt.
func (c *Call) isNative(b *body) bool {
	return b.answers.hasCounts() || b.answers.isTGI && c.hasPrompt()
}

// nativeUsage returns the usage of such a response. It estimates whatever the counts leave out.
func (c *Call) nativeUsage(b *body, aborted bool) request.Usage {
	a := &b.answers
	u := a.usage()
	u.Model = cmp.Or(b.model, c.pathModel) // these routes ignore the model of a request, so a client could name a cheaper one

	cut := b.truncated || b.event.open || b.failure.followsWork() || aborted && b.stream && !b.ended
	uncounted := max(0, b.unreported()-a.covered)
	onlyBest := a.isTGI && c.prompt.stated.choices > 1
	allInput := a.hasInput && a.begun >= c.prompt.list.documents // a reranker omits the documents beyond top_n, with their counts
	if u.Seen && allInput && a.hasOutput && a.untracked == 0 && uncounted == 0 && !cut && !onlyBest {
		u.Final = true
		return u
	}

	u.Estimated = true
	u.Output += uncounted
	if !allInput || cut && a.begun < c.prompt.stated.answers() {
		u.Input = max(u.Input, c.prompt.input(c.model())-u.CachedInput)
	}
	if onlyBest {
		u = c.withHiddenAnswers(u)
	}
	// Without a stream, the model has finished its work before the response begins.
	if !b.framed && (cut || !a.hasOutput && (u.Output == 0 || c.prompt.selectsFields)) {
		u.Output = max(u.Output, c.expectedOutput())
	}
	if !a.hasOutput {
		u.Output = max(u.Output, b.listedTokens())
	}
	return u
}

// withHiddenAnswers adds the answers that TGI has generated for best_of and then dropped. Each may have reached the maximum.
func (c *Call) withHiddenAnswers(u request.Usage) request.Usage {
	stated := c.prompt.stated
	each := max(cmp.Or(stated.tokens, defaultOutput), u.Output)
	u.Input = product(u.Input, stated.choices)
	u.Output = min(u.Output+product(each, stated.choices-1), maxCount)
	return u
}
