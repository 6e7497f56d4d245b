package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	// maxPending and maxPendingBytes limit the settlements that wait for the pool.
	maxPending      = 10_000
	maxPendingBytes = 32 << 20

	// maxSettleTime is how long a settlement with a cost is repeated. One without a cost is repeated until its hold has
	// expired anyway.
	maxSettleTime = time.Hour

	// The pause after a failed attempt doubles from minSettlePause to maxSettlePause.
	minSettlePause = 50 * time.Millisecond
	maxSettlePause = time.Second

	// closeTimeout is how long Close waits for settlements.
	closeTimeout = 2 * time.Second
)

var (
	errTooManyPending = status.Error(codes.Unavailable, "no enforcer answers, and too many settlements are waiting for one: try again later")
	errSettleTimeout  = fmt.Errorf("no enforcer has accepted it within %v", maxSettleTime)
)

// settlement is the end of a hold, on its way to the pool.
type settlement struct {
	hold    string            // "" if the pool has no hold for the request
	request *limitsv1.Request // nil if no cost is at stake
	cost    int64             // Unknown keeps the estimate

	itemized *limitsv1.ItemizedSettlement // replaces cost unless it is nil; it has no hold

	expires time.Time // zero before its first failure
	bytes   int       // counted in settler.bytes
}

func (s *settlement) hasCost() bool { return s.itemized != nil || s.request != nil && s.cost != 0 }

// message returns the call for a settlement with a hold.
func (s *settlement) message() *limitsv1.SettleRequest {
	if s.itemized == nil {
		return &limitsv1.SettleRequest{Hold: s.hold, Cost: max(s.cost, 0), KeepEstimate: s.cost == Unknown}
	}
	itemized := proto.CloneOf(s.itemized)
	itemized.Hold = s.hold
	return &limitsv1.SettleRequest{Itemized: itemized}
}

// settler delivers settlements. Each gets one attempt at once. A single goroutine repeats those that fail, so a pool that
// returns is not flooded.
type settler struct {
	ctx      context.Context // ends when the client is closed
	enforcer Enforcer
	reporter *reporter

	mu        sync.Mutex
	open      int // settlements in an attempt, or in pending
	pending   []*settlement
	bytes     int           // of pending
	repeating bool          // repeat is running
	drained   chan struct{} // closed when open drops to 0; nil unless drain waits
}

// start delivers a settlement in the background.
func (t *settler) start(s *settlement) {
	t.addOpen(1)
	go func() {
		defer t.addOpen(-1)
		t.report(s, t.first(s))
	}()
}

// run is start, but waits for the first attempt until ctx ends. It returns nil if the settlement goes on.
func (t *settler) run(ctx context.Context, s *settlement) error {
	result := make(chan error)
	t.addOpen(1)
	go func() {
		defer t.addOpen(-1)
		err := t.first(s)
		select {
		case result <- err:
		case <-ctx.Done():
			t.report(s, err)
		}
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return nil
	}
}

// first makes the first attempt, and keeps the settlement if another one may succeed.
func (t *settler) first(s *settlement) error {
	again, err := t.attempt(s)
	if !again {
		return err
	}
	s.expires = time.Now().Add(holdTimeout)
	s.bytes = len(s.hold) + proto.Size(s.request) + proto.Size(s.itemized)
	if s.hasCost() {
		s.expires = time.Now().Add(maxSettleTime)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.ctx.Err() != nil:
		return errClosed
	case len(t.pending) >= maxPending || t.bytes+s.bytes > maxPendingBytes:
		return errTooManyPending
	}
	t.pending = append(t.pending, s)
	t.bytes += s.bytes
	t.open++
	if !t.repeating {
		t.repeating = true
		go t.repeat()
	}
	return nil
}

// repeat repeats the pending settlements in turn, until none is left or the client is closed.
func (t *settler) repeat() {
	pause := minSettlePause
	_ = sleep(t.ctx, pause)
	for s := t.peek(); s != nil && t.ctx.Err() == nil; s = t.peek() {
		again := false
		err := errSettleTimeout
		if time.Now().Before(s.expires) {
			again, err = t.attempt(s)
		}
		if again {
			t.pop(s)
			_ = sleep(t.ctx, pause/2+rand.N(pause/2))
			pause = min(2*pause, maxSettlePause)
			continue
		}
		t.report(s, err)
		t.pop(nil)
		t.addOpen(-1)
		pause = minSettlePause
	}
}

// peek returns the first pending settlement. After nil, repeat must end.
func (t *settler) peek() *settlement {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.pending) == 0 {
		t.pending = nil
		t.repeating = false
		return nil
	}
	return t.pending[0]
}

// pop removes the first pending settlement. If again is that settlement, it moves to the end instead.
func (t *settler) pop(again *settlement) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if again != nil {
		t.pending = append(t.pending, again)
	} else {
		t.bytes -= t.pending[0].bytes
	}
	t.pending[0] = nil
	t.pending = t.pending[1:]
}

func (t *settler) report(s *settlement, err error) {
	if err != nil {
		t.reporter.failedSettlement(s.hasCost(), err)
	}
}

func (t *settler) addOpen(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open += n
	if t.open == 0 && t.drained != nil {
		close(t.drained)
		t.drained = nil
	}
}

// pendingCosts returns the number of pending settlements with a cost.
func (t *settler) pendingCosts() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.pending {
		if s.hasCost() {
			n++
		}
	}
	return n
}

// drain waits until no settlement is open, at most for a timeout.
func (t *settler) drain(timeout time.Duration) {
	t.mu.Lock()
	if t.open == 0 {
		t.mu.Unlock()
		return
	}
	if t.drained == nil {
		t.drained = make(chan struct{})
	}
	drained := t.drained
	t.mu.Unlock()
	select {
	case <-drained:
	case <-time.After(timeout):
	}
}

// attempt tries to deliver a settlement. It reports whether to try again.
func (t *settler) attempt(s *settlement) (again bool, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, holdCallTimeout)
	defer cancel()
	if s.hold == "" {
		if again, err := t.reserve(ctx, s); s.hold == "" {
			return again, err
		}
	}
	_, err = t.enforcer.Settle(ctx, s.message())
	if status.Code(err) == codes.NotFound && s.request != nil && s.hasCost() { // the pool may have restarted without its holds
		s.hold = ""
		return true, err
	}
	return err != nil && !rejected(err) && !gone(err), markRefusal(err)
}

// reserve gets a hold for a settlement without one. A reservation of 0 and its settlement are safe to repeat, unlike
// a check. Only a client without any tokens gets no hold: then a check sends the cost, and limits with charge Always count it.
func (t *settler) reserve(ctx context.Context, s *settlement) (again bool, err error) {
	r := proto.CloneOf(s.request)
	r.Wait = nil // the work is done
	r.KnownDescription = nil
	r.Cost = new(int64)
	if s.cost == Unknown {
		r.Cost = nil
	}
	answer, err := t.enforcer.Reserve(ctx, &limitsv1.ReserveRequest{Request: r, Timeout: durationpb.New(holdTimeout)})
	s.hold = answer.GetHold()
	if err != nil || answer.GetDecision().GetUnavailable() {
		return !rejected(err), markRefusal(err)
	}
	if s.hold != "" || s.cost == Unknown {
		return false, nil
	}
	r = proto.CloneOf(r)
	r.Cost = &s.cost
	_, err = t.enforcer.Check(ctx, r)
	mayHaveCounted := errors.Is(err, errNoAnswer) || ctx.Err() != nil
	return err != nil && !rejected(err) && !mayHaveCounted, markRefusal(err)
}
