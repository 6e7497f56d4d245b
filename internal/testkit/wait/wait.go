// Package wait lets a test wait for a condition. It works in real time, and in the virtual time of testing/synctest.
package wait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Patience is how long a test waits for something that should happen soon. It only keeps a broken test from hanging, so
// it is far longer than a busy machine needs.
const Patience = 2 * time.Minute

// The pause between two checks doubles from firstPause to maxPause.
const (
	firstPause = time.Millisecond
	maxPause   = 10 * time.Millisecond
)

// For calls check until it returns nil. After Patience, it fails the test with the last error.
func For(t testing.TB, what string, check func() error) {
	t.Helper()
	// Cleanup functions wait too, and the test's context has ended by then.
	if _, err := Within(context.WithoutCancel(t.Context()), what, Patience, check); err != nil {
		t.Fatal(err)
	}
}

// Until is For with a condition that has no error to report.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	For(t, what, func() error {
		if !holds() {
			return errors.New("it did not happen")
		}
		return nil
	})
}

// Within calls check until it returns nil, and returns how long that took. It gives up after the timeout, when the
// context ends, or when check returns an error from Final.
func Within(ctx context.Context, what string, timeout time.Duration, check func() error) (time.Duration, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		err := check()
		if err == nil {
			return time.Since(began), nil
		}
		if errors.As(err, &finalError{}) {
			return time.Since(began), fmt.Errorf("waiting for %s: %w", what, err)
		}
		select {
		case <-ctx.Done():
			return time.Since(began), fmt.Errorf("waiting up to %v for %s: %w", timeout, what, err)
		case <-time.After(pause):
		}
	}
}

// Final marks an error that more waiting cannot cure, such as the end of a process.
func Final(err error) error { return finalError{err} }

type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }
