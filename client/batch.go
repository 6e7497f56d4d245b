package client

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	// While a batch is on its way, further requests form the next one. So a single request travels at
	// once, and many share the cost of a message. If the batch takes longer than slow, another one
	// leaves, up to maxSending.
	slow       = 2 * time.Millisecond
	maxSending = 8

	// maxBatch limits the requests of a batch, maxValues their headers and entries, and maxBytes their text. An enforcer
	// rejects messages above 16 MiB. No single request may be larger than a batch.
	maxBatch  = 500
	maxValues = 20_000
	maxBytes  = 4 << 20
)

var errNoDecision = errors.New("the call has ended without a decision")

func (s size) fitsBatch() bool { return s.values <= maxValues && s.bytes <= maxBytes }

// batcher sends the requests of concurrent calls together.
type batcher struct {
	pool    *pool
	discard func(*limitsv1.Decision) // gets the answers to requests for slots whose callers have given up
	unused  sync.Pool                // of *question

	mu       sync.Mutex
	queue    []*question
	queuedAt time.Time // when the queue was last empty
	sending  int       // batches without any answer
	sentAt   time.Time // when the last one left
}

// question is a request that waits for its answer.
type question struct {
	caller  context.Context
	request *limitsv1.Request
	size    size
	answer  chan *limitsv1.Decision // has room for one; nil means that the batch failed
	failure error                   // why it failed; read it after the answer
}

// Check implements Enforcer. The timeout belongs to the batch, so the time in the queue does not count.
func (b *batcher) Check(ctx context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	q, _ := b.unused.Get().(*question)
	if q == nil {
		q = &question{answer: make(chan *limitsv1.Decision, 1)}
	}
	q.caller = ctx
	q.request = r
	q.size = sizeOf(r)
	work := timePerCheck + q.size.work()
	b.pool.backlog.add(work)
	defer b.pool.backlog.add(-work)
	b.mu.Lock()
	b.queue = append(b.queue, q)
	if len(b.queue) == 1 {
		b.queuedAt = time.Now()
	}
	if b.sending == 0 || b.sending < maxSending && time.Since(b.sentAt) > slow {
		b.sending++
		go b.run()
	}
	b.mu.Unlock()
	select {
	case d := <-q.answer:
		err := q.failure
		*q = question{answer: q.answer}
		b.unused.Put(q)
		return d, err
	case <-ctx.Done():
		if r.GetTakeSlots() { // the answer may still arrive
			go func() { b.discard(<-q.answer) }()
		}
		return nil, ctx.Err()
	}
}

func (q *question) fail(err error) {
	q.failure = err
	q.answer <- nil
}

// run sends batches until no request waits. It takes a batch as late as possible, so that more
// callers join it.
func (b *batcher) run() {
	for {
		runtime.Gosched()
		b.mu.Lock()
		next := &batch{pool: b.pool, questions: b.takeLocked(), queuedAt: b.queuedAt}
		if len(next.questions) == 0 {
			b.sending--
			b.mu.Unlock()
			return
		}
		b.sentAt = time.Now()
		b.mu.Unlock()
		next.send()
	}
}

// takeLocked removes the next batch from the queue. It leaves out requests whose callers have left.
func (b *batcher) takeLocked() []*question {
	taken := b.queue[:0]
	total := size{}
	for ; len(b.queue) > 0 && len(taken) < maxBatch; b.queue = b.queue[1:] {
		q := b.queue[0]
		if err := q.caller.Err(); err != nil {
			q.fail(err)
			continue
		}
		total = (size{total.values + q.size.values, total.bytes + q.size.bytes})
		if len(taken) > 0 && !total.fitsBatch() {
			break
		}
		taken = append(taken, q)
	}
	if len(b.queue) == 0 {
		b.queue = nil
	}
	return taken
}

// batch is one call of Check.
type batch struct {
	pool      *pool
	questions []*question // an answered one is nil
	queuedAt  time.Time
	answered  int

	descriptions map[uint64]*limitsv1.Description // by digest; an enforcer sends each only once in a call

	// These belong to the current attempt.
	to       selection
	deadline *deadline
	stream   grpc.ServerStreamingClient[limitsv1.CheckResponse]
}

// send sends the batch, and distributes the answers. It returns after the first message with answers.
// Another goroutine waits for the others, which take longer.
//
// After a timeout it tries no other enforcer, because the first one may have charged the requests.
func (b *batch) send() {
	requests := make([]*limitsv1.Request, len(b.questions))
	for i, q := range b.questions {
		requests[i] = q.request
	}
	var tried []*member
	for {
		var err error
		if b.to, err = b.pool.pick(b.pool.ctx, tried, false); err != nil {
			b.fail(err)
			return
		}
		if err = b.begin(requests, tried); err == nil {
			break
		}
		err = b.end(err)
		tried = append(tried, b.to.member)
		if status.Code(err) != codes.Unavailable || len(tried) == maxAttempts || b.to.rank == failed {
			b.fail(err)
			return
		}
		time.Sleep(pauseAfter(len(tried)))
	}
	if b.answered < len(b.questions) {
		go b.finish()
	} else {
		b.finish()
	}
}

// begin starts an attempt, and receives its first message.
func (b *batch) begin(requests []*limitsv1.Request, tried []*member) (err error) {
	backlog := b.pool.backlog
	began := time.Now()
	within := backlog.timeout + backlog.extension()
	if b.to.rank == silent { // no enforcer answers, so the time in the queue was that of an outage
		began = b.queuedAt
	}
	b.deadline = backlog.newDeadline(context.Background(), began, b.to.extends())
	ctx := markRetry(b.deadline.Context, tried)
	b.to.calls.Add(1)
	if b.stream, err = b.to.limits.Check(ctx, &limitsv1.CheckRequest{Requests: requests, AnswerWithinUs: max(1, within.Microseconds())}); err != nil {
		return err
	}
	return b.receive()
}

func (b *batch) receive() error {
	answers, err := b.stream.Recv()
	if err != nil {
		return err
	}
	for _, d := range answers.GetDecisions() {
		b.completeDescription(d)
		if i := int(d.GetRequest()); i < len(b.questions) && b.questions[i] != nil {
			b.questions[i].answer <- d
			b.questions[i] = nil
			b.answered++
		}
	}
	return nil
}

// completeDescription replaces a description that has only its digest by the one that came earlier.
func (b *batch) completeDescription(d *limitsv1.Decision) {
	if d.GetDescription() == nil {
		return
	}
	if earlier := b.descriptions[d.GetDescription().GetDigest()]; earlier != nil {
		d.Description = earlier
		return
	}
	if b.descriptions == nil {
		b.descriptions = map[uint64]*limitsv1.Description{}
	}
	b.descriptions[d.GetDescription().GetDigest()] = d.GetDescription()
}

// finish receives the remaining messages.
func (b *batch) finish() {
	var err error
	for err == nil {
		err = b.receive()
	}
	b.fail(b.end(err))
}

// end ends an attempt, and returns the error for the requests without an answer.
func (b *batch) end(err error) error {
	timedOut := b.deadline.expired() || status.Code(err) == codes.DeadlineExceeded
	b.to.calls.Add(-1)
	b.deadline.stop()
	switch {
	case b.answered == len(b.questions), refused(err):
		return err
	case timedOut && b.answered > 0: // the enforcer is not silent: it waits for another
		err = errNoAnswer
	case timedOut:
		b.pool.avoid(b.to.member)
		err = errNoAnswer
	case errors.Is(err, io.EOF):
		err = errNoDecision
	}
	return b.to.failure(err)
}

func (b *batch) fail(err error) {
	for _, q := range b.questions {
		if q != nil {
			q.fail(err)
		}
	}
}
