package pool

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// maxFreeze is the longest time for which a node may have run nothing, and still trust its view. Larger
	// than 600 ms: membership may have declared it dead meanwhile. Smaller: a busy machine makes owners
	// interrupt their work more often.
	maxFreeze = 450 * limit.Millisecond

	// TakeoverTimeout is how long a new owner waits for peers that neither confirm it nor hand anything over.
	// Larger: requests are refused for longer when one node does not answer. Smaller: two nodes may own a
	// key for a moment, when one learns of the change later than this.
	TakeoverTimeout = limit.Second

	// maxTakeover bounds the wait while hand-overs keep arriving. Larger: nodes with different views can
	// block a takeover for longer. Smaller: the owner of very many keys decides without some of them.
	maxTakeover = 10 * limit.Second
)

// TakeoverDeadline returns when a new owner stops waiting for confirmations. HandedOverAt is the time of the
// last hand-over that has arrived.
func TakeoverDeadline(began, handedOverAt limit.Instant) limit.Instant {
	return min(max(began, handedOverAt).Add(TakeoverTimeout), began.Add(maxTakeover))
}

// AfterFreeze returns a time to use as handedOverAt after a freeze, so that the owner waits as long as possible.
// Other nodes have probably taken its keys over, and they confirm nothing until they see it again.
func AfterFreeze(now limit.Instant) limit.Instant { return now.Add(maxTakeover) }

// Watchdog notices that the process was frozen. Other nodes may have taken over its keys then, so it has
// to claim them again. The zero value is ready, and Frozen is safe for concurrent use.
type Watchdog struct{ expires atomic.Int64 }

// Feed notes that the driver runs. A node without peers has nothing to lose, so its watchdog never expires.
func (w *Watchdog) Feed(now limit.Instant, hasPeers bool) {
	if hasPeers {
		w.expires.Store(int64(now.Add(maxFreeze)))
	} else {
		w.expires.Store(0)
	}
}

// Frozen reports whether the last Feed is too long ago.
func (w *Watchdog) Frozen(now limit.Instant) bool {
	expires := w.expires.Load()
	return expires != 0 && int64(now) > expires
}
