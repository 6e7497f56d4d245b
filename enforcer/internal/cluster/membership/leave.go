package membership

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// Leave announces that this enforcer will stop, so the others see it as Leaving. It keeps
// taking part. Leave returns when enough enforcers have been notified to reach all, or when ctx
// ends. An error means that some may not know.
func (m *Membership) Leave(ctx context.Context) error {
	m.markLeaving()
	if err := m.broadcast(ctx, (*memberlist.Memberlist).UpdateNode); err != nil {
		return fmt.Errorf("other enforcers may not know yet that this one will stop: %w", err)
	}
	return nil
}

// Stop leaves the pool for good. The others remove this enforcer at once and need not detect
// that it no longer answers. Stop first announces that the enforcer is leaving, if Leave did
// not. It makes Run return, and waits for that or for ctx. An error means that some enforcers
// may not know.
//
// Before Run, Stop makes Run return at once. After Run, it does nothing.
func (m *Membership) Stop(ctx context.Context) error {
	var err error
	if !m.markLeaving() {
		err = m.broadcast(ctx, (*memberlist.Memberlist).UpdateNode)
	}
	if leaveErr := m.broadcast(ctx, (*memberlist.Memberlist).Leave); leaveErr != nil {
		err = leaveErr
	}
	m.cancel()
	m.mu.Lock()
	running := m.running
	m.mu.Unlock()
	if running {
		select {
		case <-m.done:
		case <-ctx.Done():
		}
	}
	if err != nil {
		return fmt.Errorf("other enforcers may not know yet that this one has stopped: %w", err)
	}
	return nil
}

// markLeaving records that this enforcer will stop, and reports whether that was already
// recorded.
func (m *Membership) markLeaving() (before bool) {
	m.mu.Lock()
	before = m.roster.self.leaving
	m.roster.self.leaving = true
	m.mu.Unlock()
	m.wake()
	return before
}

// broadcast calls a method of memberlist that returns when the others have been notified. It
// waits until ctx ends, and at most for broadcastTimeout. It does nothing while memberlist is
// not running, because enforcers that join later read the current state.
func (m *Membership) broadcast(ctx context.Context, send func(*memberlist.Memberlist, time.Duration) error) error {
	timeout := broadcastTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}
	if timeout <= 0 {
		return context.DeadlineExceeded
	}
	done := make(chan error, 1)
	go func() {
		defer panics.Recover()
		<-m.listToken
		defer signal(m.listToken)
		if m.list == nil {
			done <- nil
			return
		}
		done <- send(m.list, timeout)
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
