package record

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// A loan is the owner's side of an allowance, see allowance.go. The owner withholds its tokens until the borrower has answered
// a recall (see recall.go), has got its next allowance, or is gone (see borrowers.go). A loan also expires some time after its
// allowance.
//
// Loans travel with the entries, so the backup and each new owner have them too. A change of the owner ends all allowances, but
// a borrower that is paused or cut off may still have usage that no other node knows. So may the old owner, which therefore notes a
// loan to itself. That one is only an estimate, which a burst can exceed.
//
// Loans are never stored: after all enforcers have stopped, no such usage is left.

// loan bounds the tokens that one process may have used, or may still use, without the keepers knowing it.
type loan struct {
	writer uint64        // the borrower
	tokens limit.Amount  // 0 after a recall
	until  limit.Instant // the end of the allowance, a whole second
	serial uint32        // of the Application

	// As in an entry.
	from  int32
	stamp uint64
}

// replaces reports whether l is a later version of the loan to one borrower. Each Application has one Offer, and then a recall.
func (l *loan) replaces(old *loan) bool {
	if l.serial != old.serial {
		return int32(l.serial-old.serial) > 0
	}
	return l.tokens == 0 && old.tokens > 0
}

// loanTo returns the loan to a process, or nil.
func (r *record) loanTo(writer uint64) *loan {
	for i := range r.loans {
		if r.loans[i].writer == writer {
			return &r.loans[i]
		}
	}
	return nil
}

// mergeLoan adds a loan to a record, unless that has it or a later version. It reports whether the record has changed.
func (sh *shard) mergeLoan(r *record, l loan) bool {
	old := r.loanTo(l.writer)
	if old != nil && !l.replaces(old) {
		return false
	}
	sh.activate(r)
	sh.stamp++
	l.stamp = sh.stamp
	if old != nil {
		*old = l
	} else {
		r.loans = append(r.loans, l)
	}
	return true
}

// setLoan changes a loan at the owner, and schedules that change to be sent.
func (n *Node) setLoan(now limit.Instant, sh *shard, r *record, rule *Rule, l loan) {
	if len(r.loans) == 0 { // the first loan is based on the present level
		r.untold = 0
	}
	l.from = self
	if sh.mergeLoan(r, l) {
		n.schedule(now, sh, r, rule, 0)
	}
}

// lent returns the tokens that the owner must withhold. The record must be prepared for a request.
func (n *Node) lent(now limit.Instant, v *view, r *record) limit.Amount {
	recallable, stranded := n.lentUnder(now, v, r, r.cached.rule)
	return recallable.Add(stranded)
}

// lentUnder returns the tokens of reachable borrowers, and those of missing ones. A stranded loan shrinks with a much lower
// quota, which it could otherwise use up. The client still stays below the quota that the loan was for.
func (n *Node) lentUnder(now limit.Instant, v *view, r *record, rule *Rule) (recallable, stranded limit.Amount) {
	for i := range r.loans {
		switch l := &r.loans[i]; {
		case l.writer == n.writer:
		case v.borrowers.isReachable(l.writer):
			recallable = recallable.Add(l.tokens)
		case rule.Params.IsFixed() && l.until <= rule.Params.WindowStart(now): // its usage belongs to a past window
		case v.borrowers.isMissing(l.writer):
			stranded += min(l.tokens, rule.Params.Burst()/allowedPart)
		}
	}
	return recallable, stranded
}

// shareOf returns one enforcer's part of the tokens that may be lent, given those that are left.
func (v *view) shareOf(left limit.Amount) limit.Amount {
	if v.sharers == 0 {
		return 0
	}
	return max(0, left) / (allowedPart * limit.Amount(v.sharers))
}

// loanSize returns the tokens of a new loan for requests of some cost, or 0 if too few are left. leased are the tokens that
// package lease withholds. The record must be prepared for a request.
func (n *Node) loanSize(now limit.Instant, v *view, r *record, cost, leased limit.Amount) limit.Amount {
	left := r.cached.rule.leftOf(r.cached.state, now).Sub(leased).Sub(n.lent(now, v, r))
	calls := min(v.shareOf(left)/cost, maxAllowedCalls)
	if calls < minAllowedCalls {
		return 0
	}
	return calls * cost
}

// Demand describes the requests behind an Application.
type Demand struct {
	Application
	From       int32        // number of the borrower
	Least, All limit.Amount // cost of the cheapest request, and of all
}

// Lend answers an Application at the owner, which must have merged the cells that came with it. It returns the zero Offer if the
// requests need a lease instead. leased are the tokens that package lease withholds. Only the driver may call it.
func (n *Node) Lend(now limit.Instant, key limit.Key, rule *Rule, d Demand, leased limit.Amount) Offer {
	p := n.peer(d.From)
	until := rule.allowanceEnd(now)
	if p == nil || !p.mayBorrow() || d.RuleHash != rule.hash() || until <= now {
		return Offer{}
	}
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.open(now, sh, key, rule)
	n.prepareBriefly(now, sh, r, rule)
	// A first request may be the only one. Also, a loan needs entries to travel with.
	isFirst := len(r.entries) == 0 || r.entries.latestRule().OnlyBills()
	tokens := n.loanSize(now, n.view.Load(), r, max(1, d.Least), leased)
	if isFirst || r.recall != nil || tokens < max(1, d.All) {
		return Offer{}
	}
	n.setLoan(now, sh, r, rule, loan{writer: p.writer, serial: d.Serial, tokens: tokens, until: until})
	l := r.loanTo(p.writer) // an earlier one, if the Application is repeated or late
	if l.serial != d.Serial || l.tokens == 0 {
		return Offer{}
	}
	return Offer{Serial: l.serial, Tokens: l.tokens, Until: l.until, Used: rule.Params.Used(r.cached.state, now)}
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
	tokens := n.loanSize(now, v, r, cost, leased)
	if tokens == 0 {
		return decide.State{}, false
	}
	if own := r.loanTo(n.writer); own == nil || own.tokens < cost || own.until <= now {
		n.setLoan(now, sh, r, rule, loan{writer: n.writer, serial: sh.nextSerial(), tokens: tokens, until: rule.allowanceEnd(now)})
	}
	n.add(now, sh, r, rule, cost)
	return r.cached.state, true
}

// Owned returns the state of a counter at its owner, and the tokens to withhold for its loans.
func (n *Node) Owned(now limit.Instant, key limit.Key, rule *Rule) (_ decide.State, lent limit.Amount) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, rule)
	return r.cached.state, n.lent(now, n.view.Load(), r)
}

// Lent returns how many tokens of a counter are lent to reachable borrowers, and how many to missing ones.
func (n *Node) Lent(now limit.Instant, key limit.Key) (recallable, stranded limit.Amount) {
	v := n.view.Load()
	n.inspect(key, func(_ *shard, r *record) {
		if len(r.entries) > 0 {
			recallable, stranded = n.lentUnder(now, v, r, r.entries.latestRule())
		}
	})
	return recallable, stranded
}

// dropEndedLoans removes the loans whose usage must have arrived by now, and returns until when the others need the record.
func (n *Node) dropEndedLoans(now limit.Instant, v *view, r *record) (neededUntil limit.Instant) {
	r.loans = slices.DeleteFunc(r.loans, func(l loan) bool {
		end := l.until.Add(loanGrace)
		if l.writer != n.writer && v.borrowers.isMissing(l.writer) {
			end = l.until.Add(missingLoanGrace)
		}
		neededUntil = max(neededUntil, end)
		return end <= now
	})
	return neededUntil
}

// withLoans returns the entries of a record for a peer that has all changes up to a stamp, followed by the loans that it may
// lack. The result is valid until the next call.
func (n *Node) withLoans(r *record, p *peer, after uint64) entries {
	isNews := func(l loan) bool { return after == 0 || l.stamp > after }
	if p.Guest || p.Revision < allowanceRevision || len(r.entries) == 0 || !slices.ContainsFunc(r.loans, isNews) {
		return r.entries
	}
	rule := r.entries.latestRule()
	n.outgoing = append(n.outgoing[:0], r.entries...)
	for _, l := range r.loans {
		if l.writer == n.writer || n.view.Load().borrowers.mayRun(l.writer) { // a new peer cannot know who has left
			n.outgoing = append(n.outgoing, l.asEntry(rule))
		}
	}
	return n.outgoing
}

// receiveLoan merges a loan that a peer has sent in the form of an entry, and reports whether it was new.
func (sh *shard) receiveLoan(now limit.Instant, r *record, in *entry) bool {
	isNew := sh.mergeLoan(r, in.asLoan())
	if isNew && len(r.entries) == 0 { // an empty record would be removed before its entries arrive
		r.usedAt = now
	}
	return isNew
}
