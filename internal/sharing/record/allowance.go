package record

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// An allowance lets an enforcer, the holder, add some tokens to its cell of an Exact quota without asking the owner. It is a
// few bytes in the record, so it can last until the slice ends, and needs neither a report nor a return. This file has the
// holder's side. grant.go has the owner's, and package lease carries the AllowanceRequest and the AllowanceGrant.
//
// For example, Alice has 9,600 tokens left, and calls node b once an hour. Node b is one of three enforcers, so the owner gives it
// a third of 1/64, which is 50 tokens. It admits her calls for the rest of the day, and sends each change of its cell as usual.
// The owner withholds 50 tokens all that time. If Alice suddenly needs them, it recalls the allowance, and b answers with its cell.
//
// Invariant: a holder's unsent usage and its unused tokens together never exceed its grant.
//
//	state      the holder        next state
//	none       asks the owner    requested, when a request waits
//	requested  waits, or leases  allowed, with the first grant for this AllowanceRequest; none, after a recall
//	allowed    admits by itself  requested, when its tokens do not cover a request; none, after a recall, a reset or a refund
//
// An allowance is void in another view, under another rule, and after a freeze. A holder may forget it at any time.

// allowance is the state of a holder. The zero value is the state "none".
type allowance struct {
	rule  *Rule  // of the AllowanceRequest
	epoch uint32 // of the view at the AllowanceRequest

	// serial is the Serial of the AllowanceRequest. Packing a record drops it, because no grant or undo that needs it can still
	// arrive by then.
	serial uint32

	tokens limit.Amount  // not used yet
	until  limit.Instant // 0 in the state "requested"

	// used is the client's usage according to the grant, which came at grantedAt, plus the tokens used here since. It is for
	// the headers: a holder may have no other cells than its own.
	used      limit.Amount
	grantedAt limit.Instant
}

// AllowanceRequest asks the owner for an allowance. After creating one, call AppendUndelivered, and send its result together
// with the AllowanceRequest.
type AllowanceRequest struct {
	Serial   uint32 // orders the AllowanceRequests of one process for one counter; 0 means no AllowanceRequest
	RuleHash uint32 // the owner grants only if it has the same rule
}

// AllowanceGrant is an allowance on its way from the owner.
type AllowanceGrant struct {
	Serial uint32        // of the AllowanceRequest
	Tokens limit.Amount  // 0: there is no grant
	Used   limit.Amount  // by the client, at all nodes
	Until  limit.Instant // a whole second
}

// HasAllowances reports whether the counters of a rule can have allowances. A sliding window has too many slices, and with
// charge: Always, a single cost may use up the quota.
func (r *Rule) HasAllowances() bool {
	return r.Exact && r.IsLong() && !r.Params.Slides() && !r.Params.ChargesAlways()
}

func (r *Rule) hash() uint32 { return uint32(ring.Hash(limit.NodeID(r.code))) }

// allowanceEnd returns the end of an allowance that begins now.
func (r *Rule) allowanceEnd(now limit.Instant) limit.Instant {
	end := max(r.sliceEnd(now), now.Add(minAllowanceTime))
	return startOf(secondOf(min(end, r.Params.WindowEnd(now))))
}

func (a *allowance) isFor(v *view, rule *Rule) bool { return a.epoch == v.epoch && rule.equal(a.rule) }

func (a *allowance) awaitsGrant() bool { return a.rule != nil && a.until == 0 }

// visibleState returns the state to show to the client, given that of this node's copy of the record.
func (a *allowance) visibleState(now limit.Instant, known decide.State) decide.State {
	p := &a.rule.Params
	used := a.used
	if p.Algorithm() == decide.Bucket {
		used = p.Used(p.Debit(decide.State{}, a.grantedAt, used), now)
	}
	if unseen := used - p.Used(known, now); unseen > 0 {
		return p.Debit(known, now, unseen)
	}
	return known
}

// nextSerial returns a number for an AllowanceRequest or a grant. It is never 0.
func (sh *shard) nextSerial() uint32 {
	sh.serial = max(1, sh.serial+1)
	return sh.serial
}

// RequestAllowance gives up the allowance of a counter, and returns the request for the next one. That stays the same until it
// is granted, so that the answer to any of its repetitions counts. The result is zero if the pool has no allowances at present.
func (n *Node) RequestAllowance(now limit.Instant, key limit.Key, rule *Rule) AllowanceRequest {
	v := n.view.Load()
	if v.sharers == 0 {
		return AllowanceRequest{}
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	sh.keepActive(now, r, pool.TakeoverTimeout) // no grant comes later, unless the AllowanceRequest is repeated
	if a := &r.allowance; !a.awaitsGrant() || !a.isFor(v, rule) {
		*a = allowance{rule: r.entries.shared(rule), epoch: v.epoch, serial: sh.nextSerial()}
	}
	return AllowanceRequest{Serial: r.allowance.serial, RuleHash: rule.hash()}
}

// Accept turns a grant into an allowance. It ignores a repeated grant, and one that a recall has overtaken.
func (n *Node) Accept(now limit.Instant, key limit.Key, o AllowanceGrant) {
	n.ifActive(key, func(_ *shard, r *record) {
		if a := &r.allowance; a.awaitsGrant() && a.serial == o.Serial {
			a.tokens = o.Tokens
			a.until = min(o.Until, a.rule.allowanceEnd(now))
			a.used = o.Used
			a.grantedAt = now
		}
	})
}

// EndAllowance gives up the allowance of a counter, so that the next request learns the level from the owner.
func (n *Node) EndAllowance(key limit.Key) {
	n.with(key, func(_ *shard, r *record) { r.allowance.end() })
}

// end gives up the tokens. An open AllowanceRequest stays, because requests wait for its grant.
func (a *allowance) end() {
	if !a.awaitsGrant() {
		*a = allowance{}
	}
}

// Allowed is a charge that an allowance has covered.
type Allowed struct {
	State  decide.State // to show to the client
	Serial uint32       // for UndoAllowed
}

// TakeAllowed charges a cost of 0 or more to the allowance of a counter, and reports whether that has covered it.
func (n *Node) TakeAllowed(now limit.Instant, key limit.Key, rule *Rule, cost limit.Amount) (_ Allowed, ok bool) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := sh.find(key)
	needed := max(1, cost)
	if r == nil || r.allowance.tokens < needed || !n.isAllowed(now, r, rule) {
		return Allowed{}, false
	}
	n.prepareBriefly(now, sh, r, rule)
	if rule.leftOf(r.cached.state, now) < needed { // a settlement has used the rest, and the recall is on its way
		return Allowed{}, false
	}
	n.add(now, sh, r, rule, cost)
	a := &r.allowance
	a.tokens -= cost
	a.used += cost
	return Allowed{a.visibleState(now, r.cached.state), a.serial}, true
}

// isAllowed reports whether this node has an allowance that is still valid.
func (n *Node) isAllowed(now limit.Instant, r *record, rule *Rule) bool {
	// The driver changes the view before it ends a freeze, so the freeze must be checked first.
	return now < r.allowance.until && !n.watchdog.Frozen(now) && r.allowance.isFor(n.view.Load(), rule)
}

// UndoAllowed gives the tokens of a charge back to the allowance that has covered it. Call Revert first.
func (n *Node) UndoAllowed(key limit.Key, serial uint32, tokens limit.Amount) {
	n.ifActive(key, func(_ *shard, r *record) {
		if a := &r.allowance; a.until != 0 && a.serial == serial {
			a.tokens += tokens
			a.used -= tokens
		}
	})
}

// LookAllowed is like Look, but includes the usage that this node knows only from a grant.
func (n *Node) LookAllowed(now limit.Instant, key limit.Key, rule *Rule) (s decide.State) {
	n.inspect(key, func(_ *shard, r *record) {
		s = n.stateUnder(now, r, rule)
		if n.isAllowed(now, r, rule) {
			s = r.allowance.visibleState(now, s)
		}
	})
	return s
}
