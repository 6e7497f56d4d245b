package record

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A level usually follows the rule of each new entry, because a new rule means that the policy has changed. But pools that
// share a Global limit may have different versions of it, for example during a staged rollout. A version that refills
// sooner must not return tokens in the other pool. So once a level has a rule of this pool, it keeps that rule, and
// counts the cells of other versions by it. Each pool also makes its own checkpoints.

// OwnRules has the rules of this pool's Global limits. It is immutable, and nil without such limits.
type OwnRules struct {
	limits  map[uint64]bool
	codes   map[string]bool
	refills map[refill]bool

	// perClient has the refills, without their start days, of the rules that give each client its own rate. Any quota and start
	// day with such a refill counts as a rule of this pool.
	perClient map[refill]bool
}

// refill describes when the tokens of a limit return. Rules with the same refill differ only in their quota.
type refill struct {
	limit     uint64
	algorithm decide.Algorithm
	requests  limit.Amount // only of a bucket
	per       limit.Span
	calendar  decide.Calendar
	startDay  int
	zone      string
}

func (r *Rule) refill() refill {
	p := &r.Params
	f := refill{limit: r.Limit, algorithm: p.Algorithm(), per: p.Per(), calendar: p.Calendar(), startDay: p.StartDay(), zone: p.Zone().Name()}
	if p.Algorithm() == decide.Bucket {
		f.requests = p.Requests()
	}
	return f
}

// NewOwnRules builds the set by which this pool tells its own versions of Global limits from those of other pools. Pass the
// rules of all Global limits and their overrides. It returns nil if there are none.
func NewOwnRules(rules []*Rule) *OwnRules {
	if len(rules) == 0 {
		return nil
	}
	o := &OwnRules{limits: map[uint64]bool{}, codes: map[string]bool{}, refills: map[refill]bool{}, perClient: map[refill]bool{}}
	for _, r := range rules {
		o.limits[r.Limit] = true
		o.codes[r.code] = true
		o.refills[r.refill()] = true
		if r.PerClient {
			o.perClient[r.refill().anyDay()] = true
		}
	}
	return o
}

func (f refill) anyDay() refill {
	f.startDay = 0
	return f
}

// has reports whether r is one of the rules that this pool has configured for its Global limits. Other pools on the same
// database may write entries under a different rate for the same limit. If each client has its own rate, the comparison
// ignores the quota and the start day.
func (o *OwnRules) has(r *Rule) bool { return o.codes[r.code] || o.perClient[r.refill().anyDay()] }

// SetOwnRules sets this pool's rules for its Global limits, so that the node can recognize entries that other pools have
// written under a different version of a limit.
func (n *Node) SetOwnRules(o *OwnRules) { n.own.Store(o) }

// keeps reports whether to stay with the rule current, which may be nil, when computing a level reaches an entry with the rule
// next. It stays with this pool's rule if next is another pool's version of the limit, because switching could refill tokens
// early. A version that only has a higher quota cannot do that, so the result is then false.
func (o *OwnRules) keeps(current, next *Rule) bool {
	if current == nil || current.Params == next.Params || o.has(next) {
		return false
	}
	f := current.refill()
	currentIsOwn := o.refills[f] || o.perClient[f.anyDay()]
	mayRefillEarly := next.refill() != f || next.Params.Burst() < current.Params.Burst()
	return currentIsOwn && mayRefillEarly
}

// versions is the state of reading a record of a Global limit with several rates. It is nil for all other records.
type versions struct {
	*OwnRules
	uncounted limit.Amount // tokens of other versions that were above the quota
}

// addCheckpoint merges checkpoint c into l, the state of the replay so far: the one with fewer tokens left wins. If one has this
// pool's rule, and that takes precedence, the other is first converted to it. With a nil v, that step is skipped.
func (v *versions) addCheckpoint(l *level, c *entry) {
	theirs := level{rule: c.rule, state: c.state, at: c.at}
	switch {
	case v == nil || l.rule == nil:
	case v.keeps(l.rule, c.rule):
		theirs.convert(l.rule, l.at)
	case v.keeps(c.rule, l.rule):
		l.convert(c.rule, c.at)
	}
	l.raise(theirs)
}

// prepare converts a level to the rule under which the cell uses[0] counts, and returns how many of its tokens to charge.
// Usage under another pool's version of the limit can use up the quota, but leaves no debt. The receiver may be nil.
func (v *versions) prepare(l *level, uses []use) limit.Amount {
	u := uses[0]
	if v != nil && !v.keeps(l.rule, u.rule) {
		v.beginOwnCell(l, u, uses[1:])
	}
	if v == nil || !v.keeps(l.rule, u.rule) {
		l.convert(u.rule, l.firstRequest(uses))
		return u.tokens
	}
	p := &l.rule.Params
	counted := min(u.tokens, max(0, p.Burst().Sub(p.Used(l.state, u.at))))
	if u.tokens < 0 {
		counted = min(0, u.tokens.Add(v.uncounted))
	}
	v.uncounted = v.uncounted.Add(u.tokens.Sub(counted))
	return counted
}

// beginOwnCell keeps another pool's version of a limit from refilling tokens while this pool's rule was in use. A replay counts
// cells in the order in which they end, so a cell in later may have begun before u ended. If such a cell has this pool's rule,
// and that rule takes precedence over u's, l switches to it. Call it before counting u.
func (v *versions) beginOwnCell(l *level, u use, later []use) {
	for _, own := range later {
		if own.since < u.at && v.has(own.rule) && v.keeps(own.rule, u.rule) {
			l.convert(own.rule, own.since)
			return
		}
	}
}
