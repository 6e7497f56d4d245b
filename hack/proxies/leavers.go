package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// checkLeavers checks that a GET does not run after its client has left. At each proxy, one request takes the token, the
// client of the second leaves while it waits, and a third one follows when the queue is empty.
func (s *stage) checkLeavers(pool program.Pool, waiters []waiter) error {
	const target, patience = "/counted/slow", 500 * time.Millisecond // a quarter of the time until the next token
	pass := func(w waiter) error {
		_, err := w.expect(s.Context, http.StatusOK, w.request(target))
		return err
	}
	leave := func(w waiter) error {
		impatient, cancel := context.WithTimeout(s.Context, patience)
		defer cancel()
		if _, err := w.send(impatient, w.request(target)); !errors.Is(err, context.DeadlineExceeded) {
			return errors.Join(err, errors.New("a request without a token does not wait"))
		}
		return nil
	}
	meter := stall.Start()
	before := s.app.counted.Load()
	miss := errors.Join(atEach(waiters, pass), atEach(waiters, leave), s.AwaitWaiting(pool, 0), atEach(waiters, pass))
	abandoned := s.app.counted.Load() - before - 2*int64(len(waiters))
	if miss != nil {
		return meter.Judge(os.Stdout, miss)
	}
	if abandoned > 0 {
		return fmt.Errorf("%d requests have run after their clients left", abandoned)
	}
	s.Say("waits: ✓ no GET runs after its client has left")
	return nil
}
