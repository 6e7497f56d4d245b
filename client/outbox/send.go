package outbox

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/client"
)

const (
	// minPause and maxPause are the pauses after an error. Each is up to twice as long as the one before,
	// and random.
	minPause, maxPause = 100 * time.Millisecond, time.Minute

	// shrinkTime is how long batches stay small for a limit. Then the outbox tries Options.Batch again,
	// because the limit may have been raised.
	shrinkTime = time.Minute
)

// Run sends the items until ctx ends, and then returns nil. It logs errors of the service and of the
// disk, and tries again. Its only error is os.ErrClosed, after Close. A second call of Run waits until
// the first has returned.
func (b *Outbox) Run(ctx context.Context) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(b.closed, stop)()
	select {
	case b.running <- struct{}{}:
		defer func() { <-b.running }()
		(&sender{Outbox: b, longestPause: minPause}).run(running)
	case <-running.Done():
	}
	if ctx.Err() == nil {
		return b.inFolder(os.ErrClosed)
	}
	return nil
}

// sender is the state of one call of Run.
type sender struct {
	*Outbox
	longestPause time.Duration // after the next error

	smallBatch int // replaces Options.Batch until smallUntil
	smallUntil time.Time
}

func (s *sender) run(ctx context.Context) {
	for ctx.Err() == nil {
		batch, err := s.queue.peek(s.batchSize())
		switch {
		case err != nil:
			s.pause(ctx, slog.LevelError, "the outbox could not read its items, and tries again", err)
		case len(batch) > 0:
			s.deliver(ctx, batch, 0)
		default:
			select {
			case <-s.queue.added:
			case <-ctx.Done():
			}
		}
	}
}

func (s *sender) batchSize() int {
	if time.Now().Before(s.smallUntil) {
		return s.smallBatch
	}
	return s.options.Batch
}

// deliver sends items until each has arrived or is a dead letter, or until ctx ends. Failures is the
// number of calls of Send that have failed with these items.
func (s *sender) deliver(ctx context.Context, items []Item, failures int) {
	for len(items) > 0 && ctx.Err() == nil {
		if n := s.batchSize(); len(items) > n {
			s.deliver(ctx, items[:n], failures)
			items = items[n:]
			continue
		}
		if err := s.wait(ctx, len(items)); err != nil {
			s.shrinkOrPause(ctx, len(items), err)
			continue
		}
		err := s.options.Send(ctx, slices.Clone(items))
		partial, isPartial := errors.AsType[ItemErrors](err)
		if isPartial {
			err = partial.check(items)
		}
		_, denied := retryAfter(err)
		switch {
		case err == nil:
			items, failures = s.finish(ctx, items, partial, failures)
		case ctx.Err() != nil: // the error says nothing about the items
		case denied && !isPermanent(err):
			s.shrinkOrPause(ctx, len(items), err)
		default:
			failures++
			items = s.fail(ctx, items, err, failures)
		}
	}
}

func (s *sender) wait(ctx context.Context, n int) error {
	if s.options.Wait == nil {
		return nil
	}
	return s.options.Wait(ctx, n)
}

// shrinkOrPause handles a limit that does not admit n items. If the limit names no time, n may be above
// its burst, so the next batches have half the size.
func (s *sender) shrinkOrPause(ctx context.Context, n int, err error) {
	if after, denied := retryAfter(err); n > 1 && (!denied || after == client.Never) {
		s.smallBatch = n / 2
		s.smallUntil = time.Now().Add(shrinkTime)
		return
	}
	s.pause(ctx, slog.LevelWarn, sendFailed, err)
}

const sendFailed = "the outbox could not send items, and tries again"

// fail handles an error of a whole batch, and returns the items that are still to send.
func (s *sender) fail(ctx context.Context, items []Item, err error, failures int) []Item {
	if !isPermanent(err) {
		// This pause also follows the last attempt. Otherwise an outage would quickly empty the outbox.
		s.pause(ctx, slog.LevelWarn, sendFailed, err)
	}
	switch {
	case !s.givesUp(err, failures):
		return items
	case len(items) == 1:
		s.moveToDeadLetters(ctx, items[0], err)
		return nil
	}
	half := len(items) / 2
	s.deliver(ctx, items[:half], failures)
	return items[half:]
}

// givesUp reports whether an error is permanent, or is that of the last attempt.
func (s *sender) givesUp(err error, failures int) bool {
	_, denied := retryAfter(err)
	return isPermanent(err) || !denied && s.options.MaxAttempts > 0 && failures >= s.options.MaxAttempts
}

// finish removes the items of a batch that have no error. It returns the items that are still to send,
// and their new number of failures.
func (s *sender) finish(ctx context.Context, items []Item, errs ItemErrors, failures int) ([]Item, int) {
	arrived := slices.DeleteFunc(slices.Clone(items), func(item Item) bool { return errs[item.ID] != nil })
	if len(arrived) > 0 {
		s.longestPause = minPause
		s.queue.remove(arrived)
	}
	var again []Item
	var slowest error // the error that asks for the longest pause
	counted := failures
	for _, item := range items {
		switch err := errs[item.ID]; {
		case err == nil || ctx.Err() != nil:
		case s.givesUp(err, failures+1):
			s.moveToDeadLetters(ctx, item, err)
		default:
			again = append(again, item)
			if slowest == nil || requestedPause(err) > requestedPause(slowest) {
				slowest = err
			}
			if _, denied := retryAfter(err); !denied {
				counted = failures + 1
			}
		}
	}
	if slowest != nil {
		s.pause(ctx, slog.LevelWarn, sendFailed, slowest)
	}
	return again, counted
}

// moveToDeadLetters waits until an item is stored as a dead letter, or until ctx ends.
func (s *sender) moveToDeadLetters(ctx context.Context, item Item, reason error) {
	for ctx.Err() == nil {
		switch err := s.dead.add(item, reason); {
		case err == nil:
			s.queue.remove([]Item{item})
			s.options.Log.Error("the outbox gives up an item, and keeps it as a dead letter", "id", item.ID, "error", reason)
			return
		case errors.Is(err, errNoRoom):
			s.options.Log.Error("the outbox stops sending, because it has no room for a dead letter: requeue or discard some, or raise Options.MaxDeadBytes",
				"id", item.ID, "error", reason, "waiting", s.Len())
			select {
			case <-s.dead.removed:
			case <-ctx.Done():
			}
		default:
			s.pause(ctx, slog.LevelError, "the outbox could not store a dead letter, and tries again", err)
		}
	}
}

// requestedPause returns the time in a denial, or 0 if an error names none.
func requestedPause(err error) time.Duration {
	if after, _ := retryAfter(err); after != client.Never {
		return after
	}
	return 0
}

// pause logs an error, and waits as long as a limit says, and a random time more.
func (s *sender) pause(ctx context.Context, level slog.Level, message string, err error) {
	if ctx.Err() != nil {
		return
	}
	pause := requestedPause(err) + rand.N(s.longestPause)
	s.longestPause = min(2*s.longestPause, maxPause)
	s.options.Log.Log(ctx, level, message, "error", err, "after", pause, "waiting", s.Len())
	select {
	case <-time.After(pause):
	case <-ctx.Done():
	}
}
