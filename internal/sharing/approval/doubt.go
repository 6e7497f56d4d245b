package approval

import (
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A settlement or a refund is confirmed before all nodes know of it. So the client's next request can overtake its returned
// tokens, and a copy that lacks tokens proves nothing. The request then doubts that copy: it looks again for a short time. That
// needs no message. This file bounds the doubts, so that a flood is denied at once.

// doubts is what a node knows of its recent doubts. The zero value is ready, and it is safe for concurrent use.
type doubts struct {
	spentUntil atomic.Int64 // an Instant; each doubt moves it by doubtEvery

	// refusals has the latest clients that were denied after a wait. A client takes the place of another one with the same position.
	refusals [pacePlaces]struct {
		client atomic.Uint64 // the other half of its key
		until  atomic.Int64  // an Instant
	}
}

// MayDoubt reports whether a request of a client can begin to wait for returned tokens.
func (n *Node) MayDoubt(now limit.Instant, client limit.Key) bool {
	refusal := &n.doubts.refusals[client.Lo%pacePlaces]
	isRefused := refusal.client.Load() == client.Hi && int64(now) < refusal.until.Load()
	return !isRefused && limit.Instant(n.doubts.spentUntil.Load()).Sub(now) < savedDoubts*doubtEvery
}

func (d *doubts) noteRefusal(now limit.Instant, client limit.Key) {
	refusal := &d.refusals[client.Lo%pacePlaces]
	refusal.until.Store(int64(now.Add(refusedTime)))
	refusal.client.Store(client.Hi)
}

// AwaitReturn reports whether a request should wait, because a client's counter lacks tokens that may be on their way back.
// It then withdraws the request's questions. Try again after the Timeout.
func (r *Request) AwaitReturn(now limit.Instant, n *Node, client limit.Key) (waits bool) {
	if r.doubtsFrom == 0 {
		if r.MaxDoubt < minDoubt || !n.MayDoubt(now, client) {
			return false
		}
		postpone(&n.doubts.spentUntil, now, doubtEvery)
		r.doubtsFrom = now
		r.doubtsUntil = now.Add(r.MaxDoubt)
	}
	if now >= r.doubtsUntil {
		n.doubts.noteRefusal(now, client)
		return false
	}
	r.Cancel(now)
	r.deadline = min(now.Add(max(doubtInterval, now.Sub(r.doubtsFrom)/2)), r.doubtsUntil)
	r.waitsFrom = now
	return true
}

// Denial is the answer of an Exact counter's owner that a request has doubted. It stands unless that owner answers again.
type Denial struct {
	Client  limit.Key
	At      limit.Instant
	Reading decide.Reading
}
