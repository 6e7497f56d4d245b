package approval

import (
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

// peer has the messages between this node and another one. Its methods are safe for concurrent use, unless they end in Locked.
type peer struct {
	node    *Node
	history *history // nil until the peer asks; only the driver uses it

	mu         sync.Mutex
	outgoing   pool.Packer
	backoff    pool.Backoff
	open       map[uint64]openQuestion // by number
	returns    []unconfirmed           // the oldest first
	rejections map[limit.Key]rejection
}

// openQuestion is a question whose request has not collected the answer. The message has the verdict once it has arrived.
type openQuestion struct {
	message
	sentAt limit.Instant
	waiter Waiter
}

// unconfirmed is a withdrawal or a refund without a receipt.
type unconfirmed struct {
	message
	firstAt, sentAt limit.Instant
}

// rejection is an answer that also applies to equal questions, for a short time.
type rejection struct {
	rule    uint64
	tokens  limit.Amount
	reading decide.Reading
	askedAt limit.Instant
}

func newPeer(n *Node) *peer {
	return &peer{node: n, open: map[uint64]openQuestion{}, rejections: map[limit.Key]rejection{}}
}

// reuseRejection rejects a question if the owner has just rejected an equal one.
func (p *peer) reuseRejection(now limit.Instant, q *question) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.rejections[q.key]
	if r.rule == q.rule.id && r.tokens == q.tokens && now.Sub(r.askedAt) < min(rejectionTime, r.reading.RetryAfter) {
		q.verdict = Rejected
		q.reading = r.reading
	}
}

// ask sends a question, or gives it a verdict that says why not.
func (p *peer) ask(now limit.Instant, q *question, w Waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.backoff.Silence(now) > silentAfter: // the receipt for a withdrawal will end that
		q.verdict = NoOwner
	case p.node.open.Load() >= maxOpen:
		q.verdict = Flood
	default:
		q.number = p.node.number.Add(1)
		m := q.message(questionKind)
		p.open[q.number] = openQuestion{message: m, sentAt: now, waiter: w}
		p.node.open.Add(1)
		p.backoff.Sent(now)
		p.sendLocked(&m)
	}
}

// collect copies the answer to a question, if it has arrived. Otherwise it wakes w then. With a nil w it withdraws the question.
func (p *peer) collect(now limit.Instant, q *question, w Waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	open, found := p.open[q.number]
	switch {
	case !found:
		q.verdict = Late
	case open.verdict != Undecided:
		q.verdict = open.verdict
		q.reading = open.reading
		p.closeLocked(q.number)
	case w == nil:
		q.verdict = Late
		p.abandonLocked(now, open.message)
	default:
		open.waiter = w
		p.open[q.number] = open
	}
}

func (p *peer) closeLocked(number uint64) {
	delete(p.open, number)
	p.node.open.Add(-1)
}

// abandonLocked withdraws an open question, even if its request will be admitted. The owner might count it at the wrong time,
// or on top of a record that has it already.
func (p *peer) abandonLocked(now limit.Instant, m message) {
	p.closeLocked(m.number)
	m.kind = withdrawalKind
	p.giveBackLocked(now, m)
}

// giveBack sends a withdrawal or a refund.
func (p *peer) giveBack(now limit.Instant, m message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.giveBackLocked(now, m)
}

func (p *peer) giveBackLocked(now limit.Instant, m message) {
	delete(p.rejections, m.key)
	if len(p.returns) < maxReturns {
		p.returns = append(p.returns, unconfirmed{message: m, firstAt: now, sentAt: now})
	}
	p.backoff.Sent(now)
	p.sendLocked(&m)
	p.node.requestTick()
}

func (p *peer) forgetRejection(key limit.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.rejections, key)
}

// noteAnswer keeps an answer for its request, and returns whom to wake, or nil.
func (p *peer) noteAnswer(now limit.Instant, m *message) Waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	open, found := p.open[m.number]
	if !found || open.verdict != Undecided {
		return nil
	}
	p.backoff.Answered(now, open.sentAt)
	open.verdict = m.verdict
	open.reading = m.reading
	p.open[m.number] = open
	if m.verdict == Rejected {
		if len(p.rejections) == maxRejections {
			clear(p.rejections)
		}
		p.rejections[open.key] = rejection{rule: open.rule, tokens: open.tokens, reading: m.reading, askedAt: open.sentAt}
	}
	return open.waiter
}

func (p *peer) noteReceipt(now limit.Instant, number uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.returns, func(u unconfirmed) bool { return u.number == number }); i >= 0 {
		p.backoff.Answered(now, p.returns[i].sentAt)
		p.returns = slices.Delete(p.returns, i, i+1)
	}
}

// tick repeats lost withdrawals and refunds, and reports whether any are unconfirmed.
func (p *peer) tick(now limit.Instant) (waits bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, number := range p.abandonedLocked(now) {
		p.abandonLocked(now, p.open[number].message)
	}
	for len(p.returns) > 0 && now.Sub(p.returns[0].firstAt) > returnTime {
		p.returns = p.returns[1:]
	}
	if len(p.returns)+len(p.open) == 0 {
		p.backoff.Cancel()
	}
	timeout := p.backoff.Timeout(now, repeatAfter)
	for i := range min(len(p.returns), returnWindow) {
		if u := &p.returns[i]; now.Sub(u.sentAt) >= timeout {
			u.sentAt = now
			p.backoff.Sent(now)
			p.sendLocked(&u.message)
		}
	}
	return len(p.returns) > 0
}

// abandonedLocked returns the numbers of the questions whose requests are gone. They are sorted, so that simulations repeat.
func (p *peer) abandonedLocked(now limit.Instant) (numbers []uint64) {
	for number, open := range p.open {
		if now.Sub(open.sentAt) > abandonedAfter {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// reply queues an answer or a receipt for the Flush that follows each Receive.
func (p *peer) reply(m *message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.packLocked(m)
}

func (p *peer) sendLocked(m *message) {
	p.packLocked(m)
	p.node.requestFlush()
}

func (p *peer) packLocked(m *message) {
	var room [maxMessage]byte
	p.outgoing.Add([]byte{Version}, m.append(room[:0]))
	p.node.hasOutgoing.Store(true)
}

// swapOutgoing exchanges the queued frames for an empty Packer, so that no request waits for the lock while they are sent.
func (p *peer) swapOutgoing(empty *pool.Packer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.outgoing, *empty = *empty, p.outgoing
}
