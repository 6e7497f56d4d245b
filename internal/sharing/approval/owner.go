package approval

import "github.com/sluice-dev/sluice/internal/limit"

// This file has the owner's side: it answers the messages of a peer.

// history has the latest numbers of a peer's messages, each at the position number % rememberedNumbers.
type history [rememberedNumbers]struct {
	number  uint64
	charged bool // the owner has approved that question, and it is not withdrawn
}

// serve handles a question, a withdrawal or a refund.
func (n *Node) serve(now limit.Instant, p *peer, m *message) {
	if p.history == nil {
		p.history = new(history)
	}
	known := &p.history[m.number%rememberedNumbers]
	isNew := m.number > known.number
	if isNew {
		known.number = m.number
		known.charged = false
	}
	rule := (*n.rules.Load())[m.rule]
	if m.kind == questionKind {
		if isNew {
			known.charged = n.answer(now, p, rule, m) == Approved
		}
		return
	}
	switch {
	case rule == nil, m.number < known.number: // the owner cannot tell what to give back
		n.counters.forget(m.key)
	case m.kind == refundKind && isNew, known.charged:
		known.charged = false
		n.counters.giveBack(now, rule, m.key, m.tokens)
	}
	p.reply(&message{kind: receiptKind, number: m.number})
}

// answer decides a question, and sends the verdict. The rule is nil if this node does not have it.
func (n *Node) answer(now limit.Instant, p *peer, rule *Rule, m *message) Verdict {
	reply := message{kind: answerKind, number: m.number, verdict: NoOwner}
	if rule != nil && n.view.Load().table != nil {
		reply.verdict, reply.reading = n.counters.take(now, rule, m.key, m.tokens, m.known)
	}
	p.reply(&reply)
	return reply.verdict
}
