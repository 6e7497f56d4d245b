package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// A grant is the owner's side of an allowance, see allowance.go. The owner withholds its tokens until the holder has answered
// a recall (see recall.go), has got its next allowance, or is gone (see holders.go). A grant also expires some time after its
// allowance.
//
// Grants travel with the entries, so the backup and each new owner have them too. A change of the owner ends all allowances, but
// a holder that is frozen or cut off may still have usage that no other node knows. So may the old owner, which therefore notes a
// grant to itself. That one is only an estimate, which a burst can exceed.
//
// Grants are never stored: after all enforcers have stopped, no such usage is left.

// grant bounds the tokens that one process may have used, or may still use, without the keepers knowing it.
type grant struct {
	writer uint64        // the holder
	tokens limit.Amount  // 0 after a recall
	until  limit.Instant // the end of the allowance, a whole second
	serial uint32        // of the AllowanceRequest

	// As in an entry.
	from  int32
	stamp uint64
}

// replaces reports whether g is a later version of the grant to one holder. Each AllowanceRequest has one grant, and then a recall.
func (g *grant) replaces(old *grant) bool {
	if g.serial != old.serial {
		return int32(g.serial-old.serial) > 0
	}
	return g.tokens == 0 && old.tokens > 0
}

// grantTo returns the grant to a process, or nil.
func (r *record) grantTo(writer uint64) *grant {
	for i := range r.grants {
		if r.grants[i].writer == writer {
			return &r.grants[i]
		}
	}
	return nil
}

// mergeGrant adds a grant to a record, unless that has it or a later version. It reports whether the record has changed.
func (sh *shard) mergeGrant(r *record, g grant) bool {
	old := r.grantTo(g.writer)
	if old != nil && !g.replaces(old) {
		return false
	}
	sh.activate(r)
	sh.stamp++
	g.stamp = sh.stamp
	if old != nil {
		*old = g
	} else {
		r.grants = append(r.grants, g)
	}
	return true
}

// setGrant changes a grant at the owner, and schedules that change to be sent.
func (n *Node) setGrant(now limit.Instant, sh *shard, r *record, rule *Rule, g grant) {
	if len(r.grants) == 0 { // the first grant is based on the present level
		r.untold = 0
	}
	g.from = self
	if sh.mergeGrant(r, g) {
		n.schedule(now, sh, r, rule, 0)
	}
}

// granted returns the tokens that the owner must withhold. The record must be prepared for a request.
func (n *Node) granted(now limit.Instant, v *view, r *record) limit.Amount {
	recallable, stranded := n.grantedUnder(now, v, r, r.cached.rule)
	return recallable.Add(stranded)
}

// grantedUnder returns the tokens that are granted to reachable holders (recallable), and to missing holders (stranded). A
// stranded grant counts for at most 1/allowedPart of the rule's burst. Otherwise, after a quota is lowered a lot, that grant
// alone could use it up. The client still stays below the quota for which the grant was made.
func (n *Node) grantedUnder(now limit.Instant, v *view, r *record, rule *Rule) (recallable, stranded limit.Amount) {
	for i := range r.grants {
		switch g := &r.grants[i]; {
		case g.writer == n.writer:
		case v.holders.isReachable(g.writer):
			recallable = recallable.Add(g.tokens)
		case rule.Params.IsFixed() && g.until <= rule.Params.WindowStart(now): // its usage belongs to a past window
		case v.holders.isMissing(g.writer):
			stranded += min(g.tokens, rule.Params.Burst()/allowedPart)
		}
	}
	return recallable, stranded
}

// shareOf returns one enforcer's part of the tokens that may be granted, given those that are left.
func (v *view) shareOf(left limit.Amount) limit.Amount {
	if v.sharers == 0 {
		return 0
	}
	return max(0, left) / (allowedPart * limit.Amount(v.sharers))
}

// grantSize returns the tokens of a new grant for requests of some cost, or 0 if too few are left. leased are the tokens that
// package lease withholds. The record must be prepared for a request.
func (n *Node) grantSize(now limit.Instant, v *view, r *record, cost, leased limit.Amount) limit.Amount {
	left := r.cached.rule.leftOf(r.cached.state, now).Sub(leased).Sub(n.granted(now, v, r))
	calls := min(v.shareOf(left)/cost, maxAllowedCalls)
	if calls < minAllowedCalls {
		return 0
	}
	return calls * cost
}

// Demand describes the requests behind an AllowanceRequest.
type Demand struct {
	AllowanceRequest
	From       int32        // number of the holder
	Least, All limit.Amount // cost of the cheapest request, and of all
}

// GrantAllowance answers an AllowanceRequest at the owner, which must have merged the cells that came with it. It returns the zero grant if the
// requests need a lease instead. leased are the tokens that package lease withholds. Only the driver may call it.
func (n *Node) GrantAllowance(now limit.Instant, key limit.Key, rule *Rule, d Demand, leased limit.Amount) AllowanceGrant {
	p := n.peer(d.From)
	until := rule.allowanceEnd(now)
	if p == nil || !p.mayGetAllowances() || d.RuleHash != rule.hash() || until <= now {
		return AllowanceGrant{}
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	n.prepareBriefly(now, sh, r, rule)
	// A first request may be the only one. Also, a grant needs entries to travel with.
	isFirst := len(r.entries) == 0 || r.entries.latestRule().OnlyBills()
	tokens := n.grantSize(now, n.view.Load(), r, max(1, d.Least), leased)
	if isFirst || r.recall != nil || tokens < max(1, d.All) {
		return AllowanceGrant{}
	}
	n.setGrant(now, sh, r, rule, grant{writer: p.writer, serial: d.Serial, tokens: tokens, until: until})
	g := r.grantTo(p.writer) // an earlier one, if the AllowanceRequest is repeated or late
	if g.serial != d.Serial || g.tokens == 0 {
		return AllowanceGrant{}
	}
	return AllowanceGrant{Serial: g.serial, Tokens: g.tokens, Until: g.until, Used: rule.Params.Used(r.cached.state, now)}
}

// TakeOwned charges a cost above 0 at the owner if plenty is left, and returns the new state. leased are the tokens that package
// lease withholds.
func (n *Node) TakeOwned(now limit.Instant, key limit.Key, rule *Rule, cost, leased limit.Amount) (_ decide.State, ok bool) {
	v := n.view.Load()
	if v.shareOf(rule.Params.Burst())/minAllowedCalls < cost {
		return decide.State{}, false
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	n.prepareBriefly(now, sh, r, rule)
	tokens := n.grantSize(now, v, r, cost, leased)
	if tokens == 0 {
		return decide.State{}, false
	}
	if own := r.grantTo(n.writer); own == nil || own.tokens < cost || own.until <= now {
		n.setGrant(now, sh, r, rule, grant{writer: n.writer, serial: sh.nextSerial(), tokens: tokens, until: rule.allowanceEnd(now)})
	}
	n.add(now, sh, r, rule, cost)
	return r.cached.state, true
}

// Owned returns the state of a counter at its owner, and the tokens to withhold for its grants.
func (n *Node) Owned(now limit.Instant, key limit.Key, rule *Rule) (_ decide.State, granted limit.Amount) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, rule)
	return r.cached.state, n.granted(now, n.view.Load(), r)
}

// Granted returns how many tokens of a counter are granted to reachable holders, and how many to missing ones.
func (n *Node) Granted(now limit.Instant, key limit.Key) (recallable, stranded limit.Amount) {
	v := n.view.Load()
	n.inspect(key, func(_ *shard, r *record) {
		if len(r.entries) > 0 {
			recallable, stranded = n.grantedUnder(now, v, r, r.entries.latestRule())
		}
	})
	return recallable, stranded
}

// dropEndedGrants removes the grants whose usage must have arrived by now. It returns the time until which the record must be
// kept for the remaining grants.
func (n *Node) dropEndedGrants(now limit.Instant, v *view, r *record) (neededUntil limit.Instant) {
	r.grants = slices.DeleteFunc(r.grants, func(g grant) bool {
		end := g.until.Add(grantGrace)
		if g.writer != n.writer && v.holders.isMissing(g.writer) {
			end = g.until.Add(missingGrantGrace)
		}
		neededUntil = max(neededUntil, end)
		return end <= now
	})
	return neededUntil
}

// withGrants returns the entries of a record for a peer that has all changes up to a stamp, followed by the grants that it may
// lack. The result is valid until the next call.
func (n *Node) withGrants(r *record, p *peer, after uint64) entries {
	isNews := func(g grant) bool { return after == 0 || g.stamp > after }
	if p.Guest || len(r.entries) == 0 || !slices.ContainsFunc(r.grants, isNews) {
		return r.entries
	}
	rule := r.entries.latestRule()
	r.entries.share()
	n.outgoing = append(n.outgoing[:0], r.entries...)
	for _, g := range r.grants {
		if g.writer == n.writer || n.view.Load().holders.mayRun(g.writer) { // a new peer cannot know who has left
			n.outgoing = append(n.outgoing, g.asEntry(rule))
		}
	}
	return n.outgoing
}

// receiveGrant merges a grant that a peer has sent in the form of an entry, and reports whether it was new.
func (sh *shard) receiveGrant(now limit.Instant, r *record, in *entry) bool {
	isNew := sh.mergeGrant(r, in.asGrant())
	if isNew && len(r.entries) == 0 { // an empty record would be removed before its entries arrive
		r.usedAt = now
	}
	return isNew
}
