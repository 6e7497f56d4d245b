package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A ban is a second record of its client: a bucket with one token, which refills during the ban. A checkpoint
// empties it. So several nodes may begin the same ban, and it is stored, handed over and reset like any record.
// Its rule is never Exact, so all nodes have a copy, and no request waits for it.
//
// A node that has missed a reset may find a counter used up by entries that no longer count. So the checkpoint has the origin of
// the usage that has caused the ban, and the reset that has voided that usage voids the ban too, whichever arrives first.

// Bans has the rule of each ban, by the ID of its limit. It is immutable.
type Bans map[uint64]*Rule

// BanID derives from a limit's ID the ID under which its bans are recorded. A separate ID gives the bans their own memory
// quota, so a flood of new clients does not evict them.
func BanID(id uint64) uint64 { return id ^ 0x62616e5f62616e5f }

// NewBan returns the rule under which a limit's bans are recorded. It clamps a ban's length to [decide.MinPer, decide.MaxPer].
// trial is 0 for an enforced limit, and otherwise stands for the version of its trial. A trial's bans end with that version.
func NewBan(id uint64, length limit.Span, trial uint8) *Rule {
	p, _ := decide.TokenBucket(1, min(max(length, decide.MinPer), decide.MaxPer), 1)
	return NewRule(BanID(id), uint16(trial), p, false)
}

// BansAtLastToken reports whether a ban begins when a client takes the last token of a rate. At a limit of one request, that
// would ban everyone, so only a denial does.
func (r *Rule) BansAtLastToken(rate *decide.Params) bool { return r.HasCost || rate.Burst() > 1 }

// banKey returns the key of a counter's ban. It has the same shard and the same keepers.
func banKey(counter limit.Key) limit.Key { return limit.Key{Hi: counter.Hi, Lo: ^counter.Lo} }

// SetBans replaces the ban rules of all limits.
func (n *Node) SetBans(bans Bans) { n.bans.Store(&bans) }

// Pardon is a period during which a client is not banned for a used-up counter, because the usage may date from a time when the
// client was allowed more.
type Pardon struct {
	Until limit.Instant
	Ended *Rule // of the override whose former clients it covers; nil for all clients
}

// covers reports whether an entry with the rule written may date from the override that has ended. The override's position or
// its rate may have been edited since, so it is enough if either matches. But if the client still has an override with the
// entry's rate, the entry is from that other override. current is the client's present rule, or nil if that is unknown.
func (p Pardon) covers(written, current *Rule) bool {
	if written.Variant == 0 || written.OnlyBills() {
		return false
	}
	if current != nil && current.Variant != 0 && current.Params == written.Params {
		return false
	}
	return p.Ended.HasRateOf(written) || p.Ended.Variant == written.Variant
}

// Pardons has the pardons of each limit, keyed by limit ID. It is immutable.
type Pardons map[uint64][]Pardon

// SetPardons replaces the pardons of all limits.
func (n *Node) SetPardons(p Pardons) { n.pardons.Store(&p) }

// isPardoned reports whether a Pardon may cover a client. Only the keepers of its record can rule that out.
func (n *Node) isPardoned(now limit.Instant, sh *shard, counter limit.Key, current, ban *Rule) bool {
	return slices.ContainsFunc((*n.pardons.Load())[BanID(ban.Limit)], func(p Pardon) bool {
		switch {
		case now >= p.Until:
			return false
		case p.Ended == nil, !n.Keeps(counter):
			return true
		}
		r := sh.find(counter)
		return r != nil && slices.ContainsFunc(r.entries, func(c entry) bool { return p.covers(c.rule, current) })
	})
}

// MayBan reports whether a ban begins if the client of a counter has used it up.
func (n *Node) MayBan(now limit.Instant, counter limit.Key, rule, ban *Rule) bool {
	sh := n.shardOf(counter)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return !n.isPardoned(now, sh, counter, rule, ban)
}

// Banned returns how much longer the client of a counter is banned, or 0. Shortening the limit's ban length also shortens a
// running ban, but increasing the length does not extend one.
func (n *Node) Banned(now limit.Instant, counter limit.Key, ban *Rule) limit.Span {
	sh := n.shardOf(counter)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := sh.find(banKey(counter))
	left := n.banLeft(now, r, ban)
	if left == 0 {
		return 0
	}
	sh.activate(r)
	r.usedAt = now
	if now.Sub(r.askedAt) > refreshTime && !n.view.Load().keeps(r.key) { // it may have missed a reset
		r.asks = true
		n.markDirty(sh, r, r.dueAt(now, ban, false))
	}
	return left
}

// banLeft returns how much longer the ban in record r lasts. It returns 0 if the ban has ended, or if r is nil.
func (n *Node) banLeft(now limit.Instant, r *record, ban *Rule) limit.Span {
	if r == nil {
		return 0
	}
	l := n.read(now, r)
	if l.rule == nil {
		return 0
	}
	return leftOfBan(now, l.state, l.rule, ban)
}

// leftOfBan returns how much longer a ban lasts that began under one rule, now that its limit has another.
func leftOfBan(now limit.Instant, state decide.State, began, ban *Rule) limit.Span {
	if began.Variant != 0 && began.Variant != ban.Variant { // see NewBan
		return 0
	}
	shortened := max(0, began.Params.Per()-ban.Params.Per())
	return max(0, began.Params.IdleAt(state).Sub(now)-shortened)
}

// CountBans returns the number of running bans, by the ID of their limit.
func (n *Node) CountBans(now limit.Instant, bans Bans) map[uint64]int {
	if len(bans) == 0 {
		return nil // saves visiting all records
	}
	counts := map[uint64]int{}
	for s := range n.AllOf(now, func(id uint64) bool { return bans[BanID(id)] != nil }) { // BanID is its own inverse
		id := BanID(s.Rule.Limit)
		if ban := bans[id]; ban != nil && leftOfBan(now, s.State, s.Rule, ban) > 0 {
			counts[id]++
		}
	}
	return counts
}

// BanIfUsedUp bans a client if this node's copy of its record has fewer than cost tokens left, and returns the ban's remaining
// time. Otherwise it returns 0. Open holds do not count as usage, because their cost may still be 0.
func (n *Node) BanIfUsedUp(now limit.Instant, counter limit.Key, rule, ban *Rule, cost limit.Amount) (left limit.Span) {
	n.with(counter, func(sh *shard, r *record) {
		if n.usedUp(now, r, rule, cost) {
			left = n.beginBan(now, sh, counter, rule, ban, cause{at: now, origin: r.entries.firstUse()})
		}
	})
	return left
}

// BanDenied bans a client that the owner of its Exact counter has denied. BanIfUsedUp is not enough there: the record lacks
// the leased tokens, so a short limit may never look used up. BanDenied does nothing while the record has open holds, because
// their tokens may return. It returns how much longer the client is banned, or 0.
func (n *Node) BanDenied(now limit.Instant, counter limit.Key, rule, ban *Rule) limit.Span {
	sh := n.shardOf(counter)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if r := sh.look(counter); r != nil && n.read(now, r).validUntil != limit.Never {
		return 0
	}
	return n.beginBan(now, sh, counter, rule, ban, cause{at: now, origin: limit.Never}) // the owner has decided, not this copy
}

// LiftBan ends the ban of a counter's client, at all nodes.
func (n *Node) LiftBan(now limit.Instant, counter limit.Key, ban *Rule) {
	n.Reset(now, banKey(counter), ban)
}

// usedUp reports whether a record would have fewer than cost tokens left even if all its open holds were refunded.
func (n *Node) usedUp(now limit.Instant, r *record, rule *Rule, cost limit.Amount) bool {
	lacks := func(l reading) bool {
		l.convert(rule, now)
		return rule.Params.Burst().Sub(rule.Params.Used(l.state, now)) < cost
	}
	l := n.read(now, r)
	return lacks(l) && (l.validUntil == limit.Never || lacks(r.entries.withoutOpenHolds(now).read(now, limit.Never, n.own.Load())))
}

// banAfterMerge begins a ban if new entries have used up a counter. Parallel requests may each be settled at another
// node, and then only the keepers of the record see all of them.
func (n *Node) banAfterMerge(now limit.Instant, sh *shard, r *record, in entries) {
	ban := (*n.bans.Load())[in[len(in)-1].rule.Limit]
	if ban == nil {
		return
	}
	rule := n.read(now, r).rule
	if rule == nil || !ban.BansAtLastToken(&rule.Params) || !n.usedUp(now, r, rule, 1) {
		return
	}
	// The entries may be old ones from a hand-over, so the ban of a window runs from the last use, and not from now. The cells
	// of a bucket do not say when they last changed, so its ban runs from now, unless the entries are a whole record. A node
	// that sends a whole record has already begun the ban, and sends it separately.
	isWholeRecord := in[0].kind != receipt && len(in) >= len(r.entries)
	switch {
	case rule.Params.Algorithm() != decide.Bucket:
		n.beginBan(now, sh, r.key, nil, ban, cause{at: min(now, r.entries.lastUse()), origin: r.entries.firstUse()})
	case !isWholeRecord:
		n.beginBan(now, sh, r.key, nil, ban, cause{at: now, origin: r.entries.firstUse()})
	}
}

// lastUse returns the time of the latest request or settlement in the entries of a window.
func (rs entries) lastUse() (last limit.Instant) {
	for i := range rs {
		last = max(last, rs[i].at)
		if rs[i].kind == receipt && rs[i].version == settled {
			last = max(last, rs[i].time)
		}
	}
	return last
}

// firstUse returns the earliest origin of the entries that count for the level, or limit.Never.
func (rs entries) firstUse() limit.Instant {
	first := limit.Never
	for i := range rs {
		if c := &rs[i]; c.kind != reset && !c.rule.OnlyBills() {
			first = min(first, c.origin())
		}
	}
	return first
}

// cause is the usage for which a client is banned.
type cause struct {
	at     limit.Instant // the ban runs from here
	origin limit.Instant // a reset after this time voids the ban
}

// beginBan starts a ban, and sends it to all nodes. It does nothing if the client is already banned or pardoned, a ban was
// just lifted, a reset has voided the cause, or the new ban would be over by now. current is the rule of the client's request,
// or nil. It returns how much longer the client is banned, or 0.
func (n *Node) beginBan(now limit.Instant, sh *shard, counter limit.Key, current, ban *Rule, why cause) limit.Span {
	r := sh.find(banKey(counter))
	lifted := r != nil && (now.Sub(r.entries.resetAt()) < liftedTime || why.origin < r.entries.resetAt())
	if lifted && len(r.entries) > 0 && r.entries[0].isFutureReset(now) {
		lifted = false
		why.origin = limit.Never
	}
	if left := n.banLeft(now, r, ban); left > 0 || lifted || now.Sub(why.at) >= ban.Params.Per() {
		return left
	}
	if n.isPardoned(now, sh, counter, current, ban) {
		return 0
	}
	r = n.open(now, sh, banKey(counter), ban)
	sh.activate(r)
	r.usedAt = now
	r.tellAll = true
	after := max(now, r.entries.coveredUntil())
	empty := &details{state: ban.Params.Debit(decide.State{}, why.at, 1)}
	n.merge(now, sh, r, entries{{kind: checkpoint, rule: ban, since: after, time: min(after, why.origin), at: now, details: empty}}, self)
	return n.banLeft(now, r, ban)
}
