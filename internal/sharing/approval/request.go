package approval

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Verdict is what has become of a question. Frames contain the values up to NoOwner.
type Verdict uint8

// The verdicts. With the last three, the node decides by its own copy.
const (
	Undecided Verdict = iota
	Approved
	Rejected
	NoOwner // the owner is silent or has another policy, or the pool is split
	Late    // no answer has come in time
	Flood   // the node has too many questions
)

// Waiter is woken when an answer has arrived.
type Waiter interface{ Wake() }

// question asks whether a request may take tokens from one counter.
type question struct {
	verdict Verdict
	reading decide.Reading // of the owner's counter, if it is Approved or Rejected

	rule   *Rule
	client limit.Key
	key    limit.Key // see Rule.counterKey
	tokens limit.Amount
	known  Copy
	owner  *peer  // nil for this node
	number uint64 // 0 until it is sent
}

func (q *question) message(k kind) message {
	return message{kind: k, number: q.number, key: q.key, rule: q.rule.id, tokens: q.tokens, known: q.known}
}

// Request has the questions of one request, between the attempts to decide it. Call Begin and Add once, Ask in each attempt,
// and then End or Cancel. The zero value is ready. Do not copy it after Begin.
type Request struct {
	// MaxWait is how long the request can wait for its owners, from Begin on.
	MaxWait limit.Span

	// MaxDoubt is how long it can wait for returned tokens before that, see AwaitReturn.
	MaxDoubt limit.Span

	// Doubted is nil unless the request has waited for returned tokens after a denial by an Exact limit.
	Doubted *Denial

	// Waited is how long it has waited for both.
	Waited limit.Span

	node      *Node // nil before Begin
	deadline  limit.Instant
	waitsFrom limit.Instant // the last attempt, or 0 unless it has left the request waiting

	doubtsFrom, doubtsUntil limit.Instant // 0 unless it has waited for returned tokens

	questions []question
	buffer    [2]question
}

// Begin starts the list of questions.
func (r *Request) Begin(now limit.Instant, n *Node) {
	r.node = n
	r.deadline = now.Add(r.MaxWait)
	r.questions = r.buffer[:0]
}

// HasBegun reports whether the request has its list of questions.
func (r *Request) HasBegun() bool { return r.node != nil }

// Copy describes a counter as the asking node knows it, before the request.
type Copy struct {
	Left      limit.Amount // tokens now
	Expected  limit.Amount // tokens after the Horizon, if no others are used
	NextAfter limit.Span   // until the next token, if the request takes the last one
}

// Horizon returns the time for Copy.Expected, counted from the question.
func Horizon(p *decide.Params) limit.Span { return MaxWait + burstTime + Lag(p) }

// Add plans a question.
func (r *Request) Add(now limit.Instant, rule *Rule, u Use, known Copy) {
	owner, ok := r.node.ownerOf(u.Key)
	q := question{rule: rule, client: u.Key, key: rule.counterKey(u), tokens: u.Tokens, known: known, owner: owner}
	switch {
	case !ok:
		q.verdict = NoOwner
	case !rule.mayAsk(now, known.Left >= rule.params.Burst()):
		q.verdict = Flood
	case owner != nil:
		owner.reuseRejection(now, &q)
	}
	at := len(r.questions)
	for at > 0 && r.questions[at-1].rule.params.Burst() > rule.params.Burst() {
		at--
	}
	r.questions = slices.Insert(r.questions, at, q)
}

// NeedsPeer reports whether Ask may have to wait for another node.
func (r *Request) NeedsPeer() bool {
	return !r.isRejected() && slices.ContainsFunc(r.questions, func(q question) bool { return q.verdict == Undecided && q.owner != nil })
}

func (r *Request) isRejected() bool {
	return slices.ContainsFunc(r.questions, func(q question) bool { return q.verdict == Rejected })
}

// Ask asks the owners, and reports whether the request has to wait. Call it again when w is woken, and after the Timeout. With
// a nil w, it waits no longer.
//
// It asks one owner after another, the smallest limit first, and stops at a rejection. If it asked all at once, parallel
// requests could each get the token of another limit, and all be denied.
func (r *Request) Ask(now limit.Instant, w Waiter) (waits bool) {
	r.Resume(now)
	if now >= r.deadline {
		w = nil
	}
	rejected := r.isRejected()
	for i := 0; i < len(r.questions) && !rejected; i++ {
		q := &r.questions[i]
		r.advance(now, q, w)
		if q.verdict == Undecided {
			r.waitsFrom = now
			return true
		}
		rejected = q.verdict == Rejected
	}
	return false
}

// advance takes the next step with a question.
func (r *Request) advance(now limit.Instant, q *question, w Waiter) {
	switch {
	case q.verdict != Undecided:
	case q.owner == nil:
		q.verdict, q.reading = r.node.counters.take(now, q.rule, q.key, q.tokens, q.known)
	case q.number != 0:
		q.owner.collect(now, q, w)
	case w == nil:
		q.verdict = Late
	default:
		q.owner.ask(now, q, w)
	}
}

// Resume notes that another attempt begins. The request no longer waits for an owner, unless that attempt gets as far as Ask.
func (r *Request) Resume(now limit.Instant) {
	if r.Waits() {
		r.Waited += now.Sub(r.waitsFrom)
		r.waitsFrom = 0
	}
}

// Waits reports whether the last attempt has left the request waiting for an owner, or for returned tokens.
func (r *Request) Waits() bool { return r.waitsFrom != 0 }

// Timeout returns the time until the next attempt of a waiting request, unless an answer wakes it.
func (r *Request) Timeout(now limit.Instant) limit.Span { return max(0, r.deadline.Sub(now)) }

// About returns the verdict on a counter, and the owner's reading. The verdict is Undecided if no owner was asked.
func (r *Request) About(key limit.Key) (Verdict, decide.Reading) {
	for i := range r.questions {
		if q := &r.questions[i]; q.client == key {
			return q.verdict, q.reading
		}
	}
	return Undecided, decide.Reading{}
}

// Lower gives back what the owner has approved beyond the tokens that an admitted request has taken. An estimate may shrink
// while its request waits.
func (r *Request) Lower(now limit.Instant, key limit.Key, taken limit.Amount) {
	for i := range r.questions {
		if q := &r.questions[i]; q.client == key && q.tokens > taken {
			r.node.Refund(now, q.rule, Use{Key: key, Tokens: q.tokens - taken})
		}
	}
}

// End counts the verdicts of a decided request. Unless it is admitted, the owners get their tokens back.
func (r *Request) End(now limit.Instant, admitted bool) {
	for i := range r.questions {
		q := &r.questions[i]
		r.node.verdicts[q.verdict].Add(1)
		if admitted && q.verdict == Approved {
			q.rule.spend(now)
		}
	}
	if admitted {
		r.questions = nil
	}
	r.Cancel(now)
}

// Cancel withdraws all questions, so that the request can begin again. It does nothing after End.
func (r *Request) Cancel(now limit.Instant) {
	for i := range r.questions {
		q := &r.questions[i]
		if q.verdict == Undecided && q.number != 0 {
			q.owner.collect(now, q, nil)
		}
		switch {
		case q.verdict != Approved:
		case q.owner == nil:
			r.node.counters.giveBack(now, q.rule, q.key, q.tokens)
		default:
			q.owner.giveBack(now, q.message(withdrawalKind))
		}
	}
	r.Resume(now)
	r.node = nil
	r.questions = nil
}
