package call

import "github.com/sluice-dev/sluice/internal/limit"

// Renew renews the holds once, and returns the time until the next renewal is due. Simulations call it instead of KeepAlive,
// which needs real timers. It does not wait for other enforcers.
func (x *Exchange) Renew() (pause limit.Span) {
	pause = limit.Forever
	if x.second != nil {
		pause = x.second.Renew()
	}
	renew := func(holds Holds, timeout limit.Span) {
		if !holds.IsZero() {
			NewRenew(x.frontend.Engine, holds, timeout, random()).Send(x.frontend.Runner.now())
			pause = min(pause, max(timeout/renewalsPerTimeout, limit.Span(minRenewalPause)))
		}
	}
	slots, tokens := x.holds.split()
	renew(slots, x.slotTimeout)
	renew(tokens, x.tokenTimeout)
	return pause
}
