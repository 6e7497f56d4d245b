package client

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"google.golang.org/grpc"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	// While a batch is on its way, further requests form the next one. So a single request travels at
	// once, and many share the cost of a message. If the batch takes longer than slow, another one
	// leaves, up to maxSending.
	slow       = 2 * time.Millisecond
	maxSending = 8

	// maxBatch and maxBytes limit a batch. An enforcer rejects messages above 16 MiB, and then
	// Options.Fallback would decide. So the callers of a server must not be able to exceed that with
	// long headers.
	maxBatch = 500
	maxBytes = 4 << 20
)

// batcher sends the requests of concurrent calls together. It is the Enforcer for a pool.
type batcher struct {
	limitsv1.LimitsClient
	balances limitsv1.BalancesClient
	timeout  time.Duration            // of a batch, and so of each request
	discard  func(*limitsv1.Decision) // gets the answers to requests for slots whose callers have given up

	mu      sync.Mutex
	queue   []*question
	sending int       // batches without any answer
	sentAt  time.Time // when the last one left
}

// question is a request that waits for its answer.
type question struct {
	request *limitsv1.Request
	answer  chan *limitsv1.Decision // has room for one; nil means that the batch failed
	failure error                   // why it failed; read it after the answer
	timeout *time.Timer
}

var questions = sync.Pool{New: func() any {
	return &question{answer: make(chan *limitsv1.Decision, 1), timeout: time.NewTimer(time.Hour)}
}}

var errNoAnswer = errors.New("no enforcer answered")

func newBatcher(conn *grpc.ClientConn, timeout time.Duration, discard func(*limitsv1.Decision)) *batcher {
	return &batcher{LimitsClient: limitsv1.NewLimitsClient(conn), balances: limitsv1.NewBalancesClient(conn), timeout: timeout, discard: discard}
}

// Check implements Enforcer.
func (b *batcher) Check(ctx context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	q := questions.Get().(*question)
	q.request = r
	q.timeout.Reset(b.timeout)
	b.mu.Lock()
	b.queue = append(b.queue, q)
	if b.sending == 0 || b.sending < maxSending && time.Since(b.sentAt) > slow {
		b.sending++
		go b.run()
	}
	b.mu.Unlock()
	select {
	case d := <-q.answer:
		q.timeout.Stop()
		defer questions.Put(q)
		if d == nil {
			return nil, q.failure
		}
		return d, nil
	case <-q.timeout.C:
		b.abandon(q)
		return nil, errNoAnswer
	case <-ctx.Done():
		b.abandon(q)
		return nil, ctx.Err()
	}
}

// abandon leaves a question to its batch. The answer may still arrive, and its slots are then returned.
func (b *batcher) abandon(q *question) {
	if q.request.GetTakeSlots() {
		go func() { b.discard(<-q.answer) }()
	}
}

// run sends batches until no request waits. It takes a batch as late as possible, so that more
// callers join it.
func (b *batcher) run() {
	for {
		runtime.Gosched()
		b.mu.Lock()
		n := b.nextSize()
		if n == 0 {
			b.sending--
			b.mu.Unlock()
			return
		}
		batch := b.queue[:n:n]
		if b.queue = b.queue[n:]; len(b.queue) == 0 {
			b.queue = nil
		}
		b.sentAt = time.Now()
		b.mu.Unlock()
		b.send(batch)
	}
}

// nextSize returns the number of requests in the next batch. The caller has locked b.
func (b *batcher) nextSize() int {
	size := 0
	for i, q := range b.queue {
		if size += textIn(q.request); i == maxBatch || i > 0 && size > maxBytes {
			return i
		}
	}
	return len(b.queue)
}

// textIn returns the size of the texts in a request that its client may choose.
func textIn(r *limitsv1.Request) int {
	size := len(r.GetPath()) + len(r.GetHost())
	for name, value := range r.GetHeaders() {
		size += len(name) + len(value)
	}
	for _, d := range r.GetDescriptors() {
		for _, e := range d.GetEntries() {
			size += len(e.GetValue())
		}
	}
	return size
}

// send sends a batch, and distributes the answers. It returns after the first message with answers.
// Another goroutine waits for the others, which take longer.
func (b *batcher) send(batch []*question) {
	ctx, cancel := context.WithTimeout(context.Background(), b.timeout)
	call := &limitsv1.CheckRequest{Requests: make([]*limitsv1.Request, len(batch))}
	for i, q := range batch {
		call.Requests[i] = q.request
	}
	stream, err := b.LimitsClient.Check(ctx, call)
	left := len(batch)
	receive := func() {
		var answers *limitsv1.CheckResponse
		if answers, err = stream.Recv(); err != nil {
			return
		}
		for _, d := range answers.GetDecisions() {
			if i := d.GetRequest(); int(i) < len(batch) && batch[i] != nil {
				batch[i].answer <- d
				batch[i] = nil
				left--
			}
		}
	}
	finish := func() {
		defer cancel()
		for err == nil {
			receive()
		}
		for _, q := range batch {
			if q != nil {
				q.failure = err
				q.answer <- nil
			}
		}
	}
	if err == nil {
		receive()
	}
	if err == nil && left > 0 {
		go finish()
	} else {
		finish()
	}
}

// Reserve implements Enforcer.
func (b *batcher) Reserve(ctx context.Context, r *limitsv1.ReserveRequest) (*limitsv1.ReserveResponse, error) {
	return b.LimitsClient.Reserve(ctx, r)
}

// Settle implements Enforcer. It waits for an enforcer: to settle twice changes nothing.
func (b *batcher) Settle(ctx context.Context, r *limitsv1.SettleRequest) (*limitsv1.SettleResponse, error) {
	return b.LimitsClient.Settle(ctx, r, grpc.WaitForReady(true))
}

// Renew implements Enforcer.
func (b *batcher) Renew(ctx context.Context, r *limitsv1.RenewRequest) (*limitsv1.RenewResponse, error) {
	return b.LimitsClient.Renew(ctx, r, grpc.WaitForReady(true))
}

// Balance implements BalanceReader.
func (b *batcher) Balance(ctx context.Context, r *limitsv1.BalanceRequest) (*limitsv1.BalanceResponse, error) {
	return b.balances.Balance(ctx, r, grpc.WaitForReady(true))
}
