package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Nodes get a new policy at different times, and the level of a bucket does not say to which burst it belongs. So after a
// change, the owner's updates have a Window with these words in place of a state. Releases up to 0.5 ignore it.
const (
	markWord = iota
	burstWord
	asideWord // see decide.Params.AsideCode
)

// bucketMark is in no valid state of a window, so a node with another algorithm cannot confuse the two.
const bucketMark = math.MaxUint64

// policySpreadTime is how long after the owner other nodes may get a policy. Larger: more bytes after a change. Smaller: a late
// node denies a client once.
const policySpreadTime = 10 * limit.Second

// updateWindow returns the Window for an update.
func (l *Ledger) updateWindow() Window {
	p := l.params
	if p.Algorithm() != decide.Bucket {
		return windowOf(p, l.state, l.now)
	}
	aside := p.AsideCode(l.state, l.now)
	if aside == 0 && l.now >= l.resizingUntil {
		return Window{}
	}
	return Window{At: l.now, State: [3]uint64{markWord: bucketMark, burstWord: uint64(p.Burst()), asideWord: aside}}
}

// applyToBucket is Window.apply for the update of a bucket. The state gets the tokens that the owner has set aside.
//
// If this node still has a higher burst, the level rises by the difference. Otherwise that would count as usage when the node
// gets the policy. A client near the lower limit stays there, so that it runs up no debt at the owner.
func (w *Window) applyToBucket(p *decide.Params, s decide.State, level float64, now limit.Instant) (decide.State, float64) {
	if w.State[markWord] != bucketMark {
		return p.SetAside(s, now, 0), level
	}
	if burst := float64(w.State[burstWord]); level >= nearPart*burst {
		level += max(0, float64(p.Burst())-burst)
	}
	return p.SetAside(s, now, w.State[asideWord]), level
}
