package denials

import (
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

// This file keeps the members of a Roster that have used up a quota. An answer only suggests that. A reset, a refund or a new
// plan ends it, and this enforcer may never see the client again. So the Roster checks such members whenever it lists them.

const (
	// checkEvery is how long the result of a check counts. Smaller: an open console makes more messages.
	checkEvery = 10 * limit.Second

	// checkPart makes checks rarer if they are slow, as with a large table. They take at most one part in so many of the time.
	checkPart = 200

	// checkPatience is how long a list waits for its check. The console waits five times as long for the list.
	checkPatience = 100 * time.Millisecond

	// withoutCredits is how long a client is kept that gets no tokens by waiting.
	withoutCredits = 31 * 24 * limit.Hour
)

// longWait returns how long the client of a verdict has to wait for tokens, or 0 if that is less than a minute.
func longWait(v *request.Verdict) limit.Span {
	switch wait := max(v.RetryAfter, v.NextAfter); {
	case v.Quota.Shadow || wait < limit.Minute:
		return 0
	case v.Quota.Requests == 0 && v.Shortfall == 0: // it is blocked, though maybe not for good
		return 0
	case wait < limit.Forever:
		return wait
	case v.Shortfall != 0:
		return withoutCredits
	}
	return 0
}

// standingAt returns the result of the last check, if that still holds.
func (m *member) standingAt(now limit.Instant) inspect.Standing {
	if m.waitEnd <= now || !m.standing.UsedUp {
		return inspect.Standing{}
	}
	return m.standing
}

// checkDue checks those of the members whose last check is too old. If that takes too long, it goes on in the background.
func (ro *Roster) checkDue(now limit.Instant, members []*member) {
	if ro.Check == nil || !ro.checking.TryLock() {
		return
	}
	var due []*member
	var clients []inspect.RecentClient
	for i, m := range ro.copies(members) {
		if m.waitEnd <= now || m.checkAt > now {
			continue
		}
		if c, ok := ro.describe(now, &m); ok {
			c.Standing = inspect.Standing{}
			due = append(due, members[i])
			clients = append(clients, c)
		}
	}
	if len(due) == 0 {
		ro.checking.Unlock()
		return
	}
	done := make(chan struct{})
	go func() {
		defer panics.Recover()
		defer close(done)
		defer ro.checking.Unlock()
		ro.Check(clients)
		ro.noteChecks(now, due, clients)
	}()
	select {
	case <-done:
	case <-time.After(checkPatience):
	}
}

// noteChecks keeps the results of a check that began at some time.
func (ro *Roster) noteChecks(began limit.Instant, members []*member, clients []inspect.RecentClient) {
	now := ro.now()
	ro.mu.Lock()
	defer ro.mu.Unlock()
	for i, m := range members {
		m.standing = clients[i].Standing
		m.checkAt = now.Add(max(checkEvery, checkPart*now.Sub(began)))
		switch s := &m.standing; {
		case s.Unchecked:
			s.UsedUp = m.banEnd <= now // or the wait is that of the ban
			s.UsedUpUntil = m.waitEnd.Time().UTC()
			m.checkAt = now.Add(checkEvery)
		case !s.UsedUp:
			m.waitEnd = 0
		case !s.UsedUpUntil.IsZero():
			m.waitEnd = now.Add(limit.Span(s.UsedUpUntil.Sub(now.Time())))
		}
	}
}
