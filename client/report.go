package client

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// logInterval is the shortest time between two messages of one kind.
const logInterval = time.Minute

// OnFallback makes the client call f for each request that no enforcer has decided, for example to count them in a
// metric. Decision.Cause says why. F runs in the goroutine of the request, so it must be quick and safe for
// concurrent use. It replaces the function of an earlier call.
func (c *Client) OnFallback(f func(domain string, d Decision)) { c.reporter.onFallback.Store(&f) }

// reporter tells the program about failures that no function can return.
type reporter struct {
	log        *slog.Logger // nil means slog.Default at the time of the message
	onFallback atomic.Pointer[func(string, Decision)]

	fallbacks, refusals, invalid, lostCosts, forgotten throttle
}

// throttle limits one kind of message.
type throttle struct {
	mu     sync.Mutex
	next   time.Time
	events int // since the last message
}

// write logs a message, unless one of its kind is recent. The message has the number of events since the last one.
func (r *reporter) write(t *throttle, level slog.Level, message string, args ...any) {
	t.mu.Lock()
	t.events++
	events := t.events
	now := time.Now()
	due := !now.Before(t.next)
	if due {
		t.events = 0
		t.next = now.Add(logInterval)
	}
	t.mu.Unlock()
	if due {
		r.logger().Log(context.Background(), level, message, append(args, "count", events)...)
	}
}

func (r *reporter) logger() *slog.Logger { return cmp.Or(r.log, slog.Default()) }

func (r *reporter) fallback(domain string, d Decision) {
	r.write(&r.fallbacks, slog.LevelWarn, "no enforcer answers, so the fallback decides", "domain", domain, "error", d.Cause)
	if f := r.onFallback.Load(); f != nil && *f != nil {
		(*f)(domain, d)
	}
}

func (r *reporter) refusal(err error) {
	r.write(&r.refusals, slog.LevelError, "the rate limits cannot be checked: correct the client's domain or credentials", "error", err)
}

func (r *reporter) invalidRequest(err error) {
	r.write(&r.invalid, slog.LevelWarn, "a request is refused, because the rate limits cannot read it", "error", err)
}

// failedSettlement reports a settlement that will not be repeated. Without a cost little is lost: the hold expires.
func (r *reporter) failedSettlement(hasCost bool, err error) {
	switch {
	case refused(err):
		r.refusal(err)
	case hasCost:
		r.write(&r.lostCosts, slog.LevelError, "the cost of a hold may not count, because its settlement has failed", "error", err)
	}
}

func (r *reporter) closedWithCosts(n int) {
	r.logger().Error("the client is closed while no enforcer answers, so the costs of some holds are lost", "count", n)
}

func (r *reporter) forgottenHold() {
	r.write(&r.forgotten, slog.LevelWarn, "a hold was dropped, and will expire: call Settle or Release for each hold")
}
