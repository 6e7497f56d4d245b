package estimate

import (
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Window says when the usage behind a level happened, for a fixed or a sliding window. A level alone
// does not say when its tokens return. The receiver would count them all as just used, and deny a
// steady client while they stay in its window.
//
// The zero Window says nothing. Messages of earlier releases have it, and so have token buckets, except after a
// change of their limit, see resized.go.
type Window struct {
	At    limit.Instant // by the sender's clock
	State [3]uint64     // of the counter at that time, see decide.State.TimedWords
}

// windowOf returns the Window of a state.
func windowOf(p *decide.Params, s decide.State, now limit.Instant) Window {
	if p.Algorithm() == decide.Bucket {
		return Window{}
	}
	return Window{At: now, State: s.TimedWords()}
}

// isRecent reports whether the Window has a time that fits this node's clock.
func (w *Window) isRecent(p *decide.Params, now limit.Instant) bool {
	most := p.Per() / windowSkewParts
	return w.At != 0 && w.At >= now.Add(-most) && w.At <= now.Add(most)
}

// usedAt returns the time at which to charge the tokens of a report. If they count from its arrival,
// some move into the next window, and the client seems to have used too much there.
func (w *Window) usedAt(p *decide.Params, now limit.Instant) limit.Instant {
	if w.isRecent(p, now) {
		return min(w.At, now)
	}
	return now
}

// timeOfUse is Window.usedAt for a node that has reported before. If its clock is right, an old time means that the report
// has waited, for example while this node was frozen.
func (l *Ledger) timeOfUse(rec *record, w *Window) limit.Instant {
	if rec.clockAgrees && w.At != 0 {
		return min(w.At, l.now)
	}
	return w.usedAt(l.params, l.now)
}

// chargeEarlier is chargeWhole for tokens that were used at an earlier time.
func (l *Ledger) chargeEarlier(usedAt limit.Instant) {
	p := l.params
	isLate := l.now.Sub(usedAt) > p.Per()/windowSkewParts
	windowMayHaveMoved := isLate && p.Algorithm() != decide.Bucket
	timeMatters := p.Algorithm() == decide.Sliding || windowMayHaveMoved
	if timeMatters && l.uncharged >= 1 {
		l.state = p.DebitAll(l.state, l.now, chargeWhole(p, decide.State{}, usedAt, &l.uncharged))
		return
	}
	l.state = chargeWhole(l.params, l.state, usedAt, &l.uncharged)
}

// state returns the sender's state, if the Window has one that this node can use.
func (w *Window) state(p *decide.Params, now limit.Instant) (decide.State, bool) {
	if !w.isRecent(p, now) || p.Algorithm() == decide.Bucket {
		return decide.State{}, false
	}
	s, ok := p.StateOf(w.State)
	return s, ok && p.Used(s, w.At) > 0 && p.IdleAt(s) <= w.At.Add(2*p.Per())
}

// apply returns what has become of a level since it was sent. For a sliding window, it also returns the
// sender's state in place of s. It changes nothing if the clocks differ too much. If the sender
// has another period or algorithm, its level holds until this node's fixed window ends.
func (w *Window) apply(p *decide.Params, s decide.State, level float64, now limit.Instant) (decide.State, float64) {
	if sent, ok := w.state(p, now); ok {
		return w.advance(p, sent, s, level, now)
	}
	if w.isRecent(p, now) && w.At < p.WindowStart(now) {
		return s, float64(p.Burst())
	}
	return s, level
}

// advance is apply for a sender's state that this node can use.
func (w *Window) advance(p *decide.Params, sent, s decide.State, level float64, now limit.Instant) (decide.State, float64) {
	missing := p.Level(sent, w.At) - level // in the sent state; usually a part of a token
	if math.Abs(missing) > 1 {
		// One of the nodes does not know yet that the limit has changed. The higher limit counts the set-aside tokens too.
		missing = min(float64(p.Aside(sent, now)), max(0, p.Level(sent, now)))
	}
	if p.Algorithm() == decide.Sliding {
		s = sent
	}
	return s, p.Level(sent, now) - missing
}

// applyWindow is Window.apply for an update. An old time means that the update has waited, for example while its sender was
// frozen, if the sender's clock was right shortly before. That trust lasts only for a period, because a clock can step back.
func (e *Estimate) applyWindow(p *decide.Params, s decide.State, u *Update, now limit.Instant) (decide.State, float64) {
	w := &u.Window
	if p.Algorithm() == decide.Bucket {
		return w.applyToBucket(p, s, u.Level, now)
	}
	if w.isRecent(p, now) {
		e.timelyAt = w.At
		return w.apply(p, s, u.Level, now)
	}
	hasWaited := e.timelyAt != 0 && e.timelyAt <= w.At && w.At < min(now, e.timelyAt.Add(p.Per()))
	if !hasWaited {
		e.timelyAt = 0
		return s, u.Level
	}
	sent, ok := w.state(p, w.At)
	if !ok {
		return s, u.Level
	}
	return w.advance(p, sent, s, u.Level, now)
}

// timedTokens returns the new tokens of a report, each at its time, if the report says when they were used and Window.At
// is not enough. Tokens that have left the window are missing.
func (l *Ledger) timedTokens(rec *record, rep *Report) (decide.State, bool) {
	own, ok := rep.Window.state(l.params, l.now)
	tokens := rep.Used - rec.Used
	awaitsHandOver := rec.usedAtHandOver != 0 && l.now.Sub(l.createdAt) <= acceptHandOverTime
	if !ok || tokens < 1 || rep.Register || rec.active() || awaitsHandOver {
		return decide.State{}, false
	}
	p := l.params
	at := rep.Window.At
	used := p.Newest(own, at, limit.Amount(tokens))
	isOlder := p.IdleAt(used) < p.IdleAt(p.Debit(decide.State{}, at, 1)) // a repeated report has the time of the repetition
	return used, tokens > 1 || isOlder
}

// chargeTimed charges the tokens of a state, each at its time.
func (l *Ledger) chargeTimed(used decide.State) {
	before := l.level()
	l.state = l.params.DebitAll(l.state, l.now, used)
	l.totalUsed += before - l.level()
}

// chargeAbsence charges a window with the usage of a node that has reported to another owner for some
// time, as in a network split or while this node was frozen. It assumes that the node has used its tokens evenly, so the older ones
// no longer count. If they were recent after all, the node's own level shows that.
func (l *Ledger) chargeAbsence(rec *record, next Forecast, rep *Report, absence limit.Span) {
	p := l.params
	tokens := float64(next.Used - rec.Used)
	if rec.unreachable {
		rec.unreachable = false
		tokens = l.nodeReturned(tokens, &next)
	}
	var used decide.State
	step := min(absence, 2*p.Per()) / absenceSteps
	rest := halfToken // so that each token is in the middle of its part of the time, and not at the end
	for ago := limit.Span(absenceSteps); ago > 0; ago-- {
		rest += max(0, tokens) * float64(step) / float64(absence)
		used = chargeWhole(p, used, l.now.Add(step/2-ago*step), &rest)
	}
	adopted := l.takeAdopted(float64(p.Used(used, l.now) - limit.Amount(rep.Unreported)))
	used = p.Move(used, l.now, -limit.Amount(adopted))
	l.charge(min(0, tokens)) // a refund
	before := l.level()
	l.state = p.DebitAll(l.state, l.now, used)
	if state, level := rep.Window.apply(p, l.state, rep.Level, l.now); level < l.level() {
		l.adopt(state, level)
	}
	l.totalUsed += before - l.level()
	l.setForecast(rec, next)
}
