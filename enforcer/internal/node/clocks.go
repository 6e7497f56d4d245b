package node

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
)

// This file holds an enforcer back until its clock fits its pool. Package clock has the rules.

// clockWatchInterval is how often an enforcer looks for wrong clocks to log.
const clockWatchInterval = 5 * time.Second

// hasAgreedTime reports whether the enforcer may decide requests and store counts by its clock.
func (e *Enforcer) hasAgreedTime() bool {
	if e.membership == nil {
		return true
	}
	select {
	case <-e.membership.TimeAgreed():
		return true
	default:
		return false
	}
}

// withAgreedTime waits until the clock fits the pool, and then calls work. It does not call it if ctx ends before that.
func (e *Enforcer) withAgreedTime(ctx context.Context, work func()) {
	if e.membership != nil {
		select {
		case <-e.membership.TimeAgreed():
		case <-ctx.Done():
		}
	}
	if e.hasAgreedTime() {
		work()
	}
}

// clockProblem returns why the enforcer has no agreed time yet.
func (e *Enforcer) clockProblem() error {
	return cmp.Or(e.membership.Refusal(), errors.New("comparing its clock with those of the peers"))
}

// stopStorage writes the last counts, unless the clock may be wrong. The next start would begin at the time of that write.
func (e *Enforcer) stopStorage() error {
	if !e.hasAgreedTime() {
		return e.storage.close()
	}
	return e.storage.stop(e.clock.Now())
}

// restarts reports whether a new enforcer replaces this one if Run fails. The module does that. A program that embeds a guest
// might exit instead.
func (e *Enforcer) restarts() bool { return !e.opts.PoliciesFromPeers || e.inline.Load() }

// keepTimeAlone makes the clock of an enforcer without peers follow that of its machine, until ctx ends.
func (e *Enforcer) keepTimeAlone(ctx context.Context) {
	_ = e.clocks.Join(nil) // no peer can object
	for tick := time.Tick(clock.Interval.Duration()); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			e.clocks.Steer(nil)
		}
	}
}

// watchClocks logs each clock that has become wrong, a large lead of the pool's time, and usage from the future, until ctx ends.
func (e *Enforcer) watchClocks(ctx context.Context) {
	var logged map[string]limit.Span
	wasAhead := false
	hadFutureUsage := false
	for tick := time.Tick(clockWatchInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if !e.hasAgreedTime() { // membership logs the refusal
			continue
		}
		wrong := e.clocks.Wrong()
		for name, ahead := range wrong {
			if _, known := logged[name]; !known {
				e.opts.Log.Warn("the clock of an enforcer is "+clock.Describe(ahead)+" the time of this pool: check NTP on all their machines", "enforcer", name)
			}
		}
		logged = wrong
		lead := e.clocks.Read().Lead
		isAhead := lead > clock.Tolerance
		if isAhead && !wasAhead {
			e.opts.Log.Warn("the time of this pool is " + clock.Describe(lead) + " the clocks of its machines, so it runs slower until they agree")
		}
		wasAhead = isAhead
		if !hadFutureUsage && e.engine.Records().HasFutureUsage() {
			hadFutureUsage = true
			e.opts.Log.Warn("some stored usage is dated in the future, so it does not count: " +
				"check the clock of this machine, and do nothing if it was ahead and is right now")
		}
	}
}
