package record

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// level is the state of a counter after some entries. The zero value is a counter without usage.
type level struct {
	rule  *Rule
	state decide.State
	at    limit.Instant // of the last entry

	suspended *level // from before a shorter period, see period.go; immutable
}

// convert switches a level to another rule as of the given time, for example after a quota has changed. Used tokens stay used,
// see decide.Rescale.
func (l *level) convert(to *Rule, at limit.Instant) {
	if l.rule != nil && l.rule != to {
		changedAt := l.changeTime(to, at)
		l.suspend(to, changedAt)
		l.state = decide.Rescale(l.state, changedAt, &l.rule.Params, &to.Params)
	}
	l.at = max(l.at, at)
	l.rule = to
	if l.suspended != nil {
		l.resume()
	}
}

// idleAt returns when the usage of a level no longer counts, or 0 without any.
func (l *level) idleAt() limit.Instant {
	if l.rule == nil {
		return 0
	}
	return l.rule.Params.IdleAt(l.state)
}

// catchUp converts l to the rule and time of later, a newer level for the same usage. If the usage in l has expired by then,
// catchUp does not carry it over to the new rule. Only the later level knows whether that usage has moved into a longer period.
func (l *level) catchUp(later level) {
	if l.idleAt() <= later.at {
		l.at = max(l.at, later.at)
	}
	l.convert(later.rule, later.at)
}

// raise merges another level for the same usage into l, keeping the state with fewer tokens left. It returns true if the other
// level won.
func (l *level) raise(theirs level) bool {
	if l.rule != nil && l.at > theirs.at {
		theirs.catchUp(*l)
	} else {
		l.catchUp(theirs)
	}
	p := &l.rule.Params
	left := func(s decide.State) float64 { return p.Level(s, l.at) - float64(p.Aside(s, l.at)) }
	raised := left(theirs.state) < left(l.state)
	if p.Algorithm() == decide.Strict && left(theirs.state) == left(l.state) { // an older copy would return its tokens too soon
		raised = p.IdleAt(theirs.state) > p.IdleAt(l.state)
	}
	if raised {
		l.state = theirs.state
	}
	return raised
}

// use is the usage of one cell, including its holds.
type use struct {
	*entry
	tokens limit.Amount
}

// debit charges tokens of the cell to a state. A small sliding window needs the time of the first token too, which is when the
// cell began.
func (u use) debit(p *decide.Params, s decide.State, tokens limit.Amount) decide.State {
	hasEarlierToken := p.Algorithm() == decide.Sliding && tokens > 1 && u.since < u.at
	if hasEarlierToken && u.at < p.StepEnd(u.since) {
		s = p.Debit(s, u.since, 1)
		tokens--
	}
	return p.Debit(s, u.at, tokens)
}

// reading is what the entries of a record say at one instant.
type reading struct {
	level
	now        limit.Instant
	held       limit.Amount  // estimates of the open holds; they are part of the level
	open       int           // holds
	validUntil limit.Instant // when the next hold expires
	skipsUntil limit.Instant // when the next entry from the future begins to count; 0 without any
}

// isValid reports whether the same entries would still give this reading.
func (r *reading) isValid(now limit.Instant) bool {
	return now < r.validUntil && (r.skipsUntil == 0 || now < r.skipsUntil)
}

// read computes a counter's level from the entries that began before the given cutoff; pass limit.Never for all entries. The
// argument own has this pool's rules for Global limits, and may be nil.
func (rs entries) read(now, before limit.Instant, own *OwnRules) reading {
	return rs.replay(now, before, own, nil)
}

// replay computes a counter's level by applying, in order, the checkpoints and cells that began before an instant. If w is
// not nil, it leaves open holds out, and lets w check each intermediate level for usage thresholds.
func (rs entries) replay(now, before limit.Instant, own *OwnRules, w *Watch) reading {
	var v *versions
	if own != nil && !rs.haveOneRate() && own.limits[rs[0].rule.Limit] {
		v = &versions{OwnRules: own}
	}
	r := reading{now: now, validUntil: limit.Never}
	first := rs.firstCell()
	from := limit.Instant(0)
	for i := range first {
		if c := &rs[i]; c.kind == checkpoint && c.since <= before && !r.skips(c) {
			r.addCells(rs[first:], from, c.since, v, w)
			v.addCheckpoint(&r.level, c)
			if w != nil {
				w.observe(r.level, 0, nil)
			}
			from = c.since
		}
	}
	r.addCells(rs[first:], from, before, v, w)
	return r
}

// addCells charges to the level the cells and receipts that began in the interval [from, before), in the order of their use.
//
// That is the order of their slices, unless the rate has changed: a short slice of the new rate may end before the last slice
// of the old one.
func (r *reading) addCells(rs entries, from, before limit.Instant, v *versions, w *Watch) {
	var room [8]use
	uses := room[:0]
	oneRate := rs.haveOneRate()
	for len(rs) > 0 {
		n := 1
		for n < len(rs) && rs[n].sameCell(&rs[0]) {
			n++
		}
		c := &rs[0]
		if c.since >= from && c.since < before && !c.rule.OnlyBills() && !r.skips(c) {
			uses = append(uses, use{c, r.tokens(rs[:n], w == nil)})
		}
		rs = rs[n:]
		awaitsMoreCells := len(rs) > 0 && (!oneRate || rs[0].end == c.end)
		if !awaitsMoreCells {
			r.addUses(uses, v, w)
			uses = uses[:0]
		}
	}
}

func (rs entries) haveOneRate() bool {
	var first *Rule
	for i := range rs {
		switch rule := rs[i].rule; {
		case rule == first || rule.OnlyBills():
		case first == nil:
			first = rule
		case first.Params != rule.Params:
			return false
		}
	}
	return true
}

// tokens returns the usage of one cell and its receipts; receipts count even if the cell is missing. It includes expired holds
// that stay charged. If withOpenHolds is set, it also includes the estimates of open holds, and adds those holds to r's totals.
func (r *reading) tokens(rs entries, withOpenHolds bool) (sum limit.Amount) {
	for i := range rs {
		sum = sum.Add(rs[i].net())
	}
	for _, h := range rs[0].openHolds() {
		deadline, open := rs.deadline(&rs[0], &h)
		switch {
		case open && r.now < deadline && !withOpenHolds:
		case open && r.now < deadline:
			r.held = r.held.Add(h.estimate)
			r.open++
			r.validUntil = min(r.validUntil, deadline)
			sum = sum.Add(h.estimate)
		case open && h.keeps:
			sum = sum.Add(h.estimate)
		}
	}
	return sum
}

// deadline returns when a hold of a cell expires. The result open is false if the hold is settled.
func (rs entries) deadline(c *entry, h *hold) (deadline limit.Instant, open bool) {
	if len(rs) == 1 {
		return h.deadline, true
	}
	switch r := rs.sibling(c, h.number); {
	case r == nil:
		return h.deadline, true
	case r.version == renewed:
		return max(h.deadline, r.time), true
	}
	return 0, false
}

// addUses charges the usage of some cells to the level, in the order of their use. The refunds of a time slice come last,
// because they may refund tokens that another cell has charged.
func (r *reading) addUses(uses []use, v *versions, w *Watch) {
	slices.SortStableFunc(uses, func(a, b use) int { return cmp.Compare(a.at, b.at) })
	refunded := limit.Amount(0)
	var spilled spill
	for i, u := range uses {
		r.noteHiddenUses(uses[i:])
		if refunded < 0 && r.rule.sameWindows(u.rule) && u.rule.Params.Burst() < r.rule.Params.Burst() {
			refunded = r.refundEarly(refunded)
		}
		tokens := v.prepare(&r.level, uses[i:])
		// The level is from a checkpoint that is newer than this cell. Charge the tokens as of the cell's own time, or they
		// would leave the window too late.
		if p := &r.rule.Params; p.Algorithm() == decide.Sliding && u.at < r.at {
			r.state = p.DebitAll(r.state, r.at, u.debit(p, decide.State{}, tokens))
		} else if wide := widest(uses[:i+1]); wide != nil && r.rule == u.rule {
			aside := p.Aside(r.state, u.at)
			r.convert(wide, u.at)
			r.state = wide.Params.Debit(r.state, u.at, tokens)
			r.convert(u.rule, u.at)
			spilled = spill{wide, spilled.tokens + p.Aside(r.state, u.at) - aside}
		} else {
			r.state = u.debit(p, r.state, tokens)
			r.at = max(r.at, u.at)
		}
		refunded = refunded.Add(min(0, tokens))
		if w != nil {
			w.observe(r.level, refunded, uses[i+1:])
		}
		if i+1 == len(uses) || uses[i+1].end != u.end {
			r.finishSlice(u.end, r.refundSpill(spilled, refunded))
			refunded = 0
			spilled = spill{}
		}
	}
}

// spill has the tokens that the cells of one slice have set aside, because a higher quota was in force while they were charged.
type spill struct {
	wide   *Rule
	tokens limit.Amount
}

// refundSpill gives the refunds of a slice to the tokens that it has set aside, and returns the rest. Those tokens may exceed the
// lower quota only because refunds come last. Refunds are negative amounts.
func (r *reading) refundSpill(s spill, refunded limit.Amount) (rest limit.Amount) {
	if s.wide == nil {
		return refunded
	}
	rule := r.rule
	taken := min(-refunded, s.tokens, rule.Params.Aside(r.state, r.at))
	if taken <= 0 {
		return refunded
	}
	r.convert(s.wide, r.at)
	r.state = s.wide.Params.Move(r.state, r.at, -taken)
	r.convert(rule, r.at)
	return refunded + taken
}

// refundEarly applies refunds just before the quota is lowered; applied later, they would free tokens of the lower quota. It
// returns the part that exceeds the usage so far. Refunds are negative amounts.
func (r *reading) refundEarly(refunded limit.Amount) (rest limit.Amount) {
	p := &r.rule.Params
	taken := min(-refunded, p.Used(r.state, r.at))
	r.state = p.Move(r.state, r.at, -taken)
	return refunded + taken
}

// finishSlice applies the refunds of a time slice, which are negative, and caps the client's debt at what it must repay under
// its rule. The excess is set aside, not forgotten, and counts again under a larger quota: it may come from a settlement, or
// from a time when that quota was in force.
func (r *reading) finishSlice(end limit.Instant, refunded limit.Amount) {
	p := &r.rule.Params
	r.state = p.Move(r.state, r.at, refunded)
	at := max(r.at, min(r.now, end-1))
	if excess := p.Used(r.state, at).Sub(r.rule.mostUsed()); excess > 0 {
		r.state = p.Excuse(r.state, at, excess)
	}
}
