package modelusage

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/request"
)

// noWork is the usage of a call for which no model has worked.
func noWork() request.Usage { return request.Usage{Final: true} }

// Describe completes a response that has Status, Aborted and NeverSent. It sets Usage, RequestedModel and Background, and may
// set Aborted. The usage stays zero for an error that reports none.
//
// For a Socket, the usage is only what Budget.Charge has not seen. A final usage with a Background
// belongs to the earlier request that has the same Background.
func (c *Call) Describe(r *request.Response) {
	r.Usage = request.Usage{}
	r.Background = ""
	r.RequestedModel = c.RequestedModel()
	if c.upgraded() {
		r.Usage = c.socket.rest()
		return
	}
	b := c.body.plain()
	u := c.reported(b, r.Aborted)
	failed := r.Status >= 300 && !u.Seen
	if r.NeverSent || failed && !c.reply.gaveUp(r.Status, r.Aborted) && !c.failedAfterWork(b) {
		return
	}
	r.Aborted = r.Aborted || failed
	switch {
	case c.revisits && u.Final && c.readsOne && c.verified(b, u).Final:
		r.Usage = u
		r.Background = b.id
	case c.revisits, c.onlyStores() && b.id == c.target:
		r.Usage = noWork()
	case u.Final:
		r.Usage = c.verified(b, u)
	case !u.Seen && c.isNative(b):
		r.Usage = c.nativeUsage(b, r.Aborted)
		r.RequestedModel = cmp.Or(c.pathModel, c.deployment) // the model in the body may be ignored
		if c.failedAfterWork(b) {
			r.Usage = c.withMaxOutput(b, r.Usage)
		}
	case c.hidesText(b):
		c.estimate(r, b, u)
		r.Usage = c.withMaxOutput(b, r.Usage)
	case !u.Seen && (!c.hasPrompt() || b.onlyLoads || b.isOnlyAnError() && !r.Aborted) && !b.generates():
		r.Usage = noWork()
	default:
		c.estimate(r, b, u)
	}
	if c.failedAfterWork(b) && b.model == "" { // llama.cpp can ignore the model of a request, so a client could name a cheaper one
		r.Usage.Model = ""
		r.RequestedModel = ""
	}
}

// lacksOutput reports whether the model has generated nothing, so that a lone total is input.
func (c *Call) lacksOutput(b *body) bool {
	return c.noOutput || c.anyTask && !b.stream && !b.shape.hasChoices && b.passed == 0
}

// reported returns the usage according to the server.
func (c *Call) reported(b *body, aborted bool) request.Usage {
	u := b.reported()
	stream := b.stream || c.prompt.stream
	if b.choices.reportSeparately(c.prompt.stated.answers()) {
		u = b.choices.sum
	}
	u.Final = u.Seen && b.covers() && (b.ended || !stream || !aborted && !b.truncated)
	switch {
	case u.Output == 0 && !stream && c.inHeaders.Seen:
		u = c.inHeaders
		u.Final = true
	case b.counts.onlyTotal() && c.lacksOutput(b):
		u.Input = u.Output
		u.Output = 0
	}
	u.Model = cmp.Or(b.model, c.model())
	return u
}

// hasPrompt reports whether the request may have given a model something to work on.
func (c *Call) hasPrompt() bool {
	return (c.kind == Work || c.kind == Socket) && (c.prompt.size > 0 || c.announced) && !c.onlyStores()
}

// hidesText reports whether the generated text cannot be read, for a reason that a client can bring about: an error after the
// work, or a signature that has kept compression on.
func (c *Call) hidesText(b *body) bool {
	return c.failedAfterWork(b) || c.signed && b.isCompressed && b.isUnreadable()
}

func (c *Call) failedAfterWork(b *body) bool { return c.hasPrompt() && b.failure.followsWork() }

// withMaxOutput raises an estimate to the maximum of the request. An error may quote more text than that, if the request
// states no maximum.
func (c *Call) withMaxOutput(b *body, u request.Usage) request.Usage {
	u.Output = max(u.Output, roundUp(b.failure.text.units), c.expectedOutput())
	return u
}

// estimate adds to the reported usage what the model has probably processed.
func (c *Call) estimate(r *request.Response, b *body, u request.Usage) {
	u.Estimated = true
	if u.Total() == u.Output {
		u.Input = c.prompt.input(c.model())
	}
	u.Output += b.unreported()
	if b.choices.listed > 1 || c.textContradicts(b, u) { // the reports so far may describe only some choices
		u = c.atLeastTheText(b, u)
	}

	// Every stream of the Responses API begins as pending, but only one in the background outlives its client.
	inBackground := c.prompt.background || b.background || b.pending && !b.stream && !r.Aborted
	if inBackground {
		r.Background = b.id
	}
	var unseen bool // the model may have generated more than has arrived
	switch {
	case inBackground || b.truncated:
		unseen = true
	case c.asksForUsage && c.prompt.unreadable > 0 && b.stream && !u.Seen: // the client has kept the usage from being asked for
		unseen = true
	case c.prompt.selectsFields && !b.framed && !u.Seen: // the client has removed the counts, and can choose text that looks short
		unseen = true
	case r.Aborted:
		unseen = (!b.stream || b.isList) && !c.prompt.stream
	default:
		unseen = u.Output == 0 && !u.Seen && !b.failed
	}
	if unseen {
		u.Output = max(u.Output, c.expectedOutput())
	}
	if !u.Seen && !c.noOutput {
		u.Output = max(u.Output, b.listedTokens())
	}
	if b.isUnreadable() && !c.noOutput {
		u.Output = max(u.Output, b.tokensBySize())
	}
	r.Usage = u
}
