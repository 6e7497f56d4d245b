package record

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// This file has the two ways in which a record changes: in a cell of this process, and by entries that arrive.

// ownCell returns the cell to which this process should add new usage or a new hold. It starts a new cell if no current one
// has the same rule and room for another hold.
func (n *Node) ownCell(now limit.Instant, sh *shard, r *record, rule *Rule) *entry {
	covered := n.cellsBeginAt(r, rule)
	for i := len(r.entries) - 1; i >= 0 && r.entries[i].end > now; i-- {
		if c := &r.entries[i]; c.own && c.since >= covered && c.rule.equal(rule) && c.hasRoom() {
			if r.entries.hides(now, c) || r.entries.precedesRaise(now, c) {
				break
			}
			return c
		}
	}
	return n.newCell(now, sh, r, rule)
}

// cellsBeginAt returns the earliest start time that a cell may have to take new usage. An older cell is covered by a reset or
// a checkpoint, or was closed when a limit began to have records, so tokens added to it might not count.
func (n *Node) cellsBeginAt(r *record, rule *Rule) limit.Instant {
	if rule.OnlyBills() {
		return r.entries.resetAt()
	}
	return max(r.entries.coveredUntil(), limit.Instant(n.cellsFrom.Load()))
}

// newCell adds an empty cell of this process to a record.
func (n *Node) newCell(now limit.Instant, sh *shard, r *record, rule *Rule) *entry {
	rule = r.entries.shared(rule)
	sh.since = max(now, n.cellsBeginAt(r, rule), sh.since+1, imported+1)
	c := entry{kind: cell, rule: rule, end: rule.sliceEnd(now), since: sh.since, writer: n.writer, at: now, own: true, private: true}
	i, _ := r.entries.find(&c)
	r.entries = slices.Insert(r.entries, i, c)
	return &r.entries[i]
}

// changed stamps an entry that this process has just changed, and schedules it to be sent and stored. The argument tokens is
// the rough size of the change: a change that is large compared with the tokens left is sent sooner.
func (n *Node) changed(now limit.Instant, sh *shard, r *record, changed *entry, tokens limit.Amount) {
	sh.activate(r)
	sh.stamp++
	changed.stamp = sh.stamp
	changed.from = self
	n.noteChange(sh, r, changed)
	n.schedule(now, sh, r, changed.rule, tokens)
}

// noteChange marks a changed record to be written to the disk and the database. If the change may give the sweep work, it
// also makes the sweep check the record on its next pass.
func (n *Node) noteChange(sh *shard, r *record, changed *entry) {
	if !r.entries.onlyLastLonger(changed) {
		r.checkAt = 0
	}
	if n.saves && !r.unsaved {
		r.unsaved = true
		sh.unsaved = append(sh.unsaved, r)
	}
	n.listChange(sh, r)
	sh.trackHolds(r, changed)
}

// onlyLastLonger reports whether a change can only extend the life of the record: it is a plain charge to a small record,
// without holds, refunds or a new rule. The sweep then need not check the record earlier than planned.
func (rs entries) onlyLastLonger(changed *entry) bool {
	isUsage := changed.kind == cell && changed.details == nil && changed.refunded == 0
	return isUsage && len(rs) <= crowdedEntries && changed.rule.equal(rs[0].rule)
}

func (sh *shard) trackHolds(r *record, changed *entry) {
	if !r.holding && (len(changed.openHolds()) > 0 || changed.kind == receipt) {
		r.holding = true
		sh.holding = append(sh.holding, r)
	}
}

// merge adds entries to a record, schedules the new ones to be sent and stored, and reports whether any were new. The argument
// from is their source: the number of a peer, self or database.
func (n *Node) merge(now limit.Instant, sh *shard, r *record, in entries, from int32) (changed bool) {
	sum := limit.Amount(0)
	for i := range in {
		entry := &in[i]
		entry.stamp = sh.stamp + 1
		entry.from = from
		if entry.kind == sentGrant {
			changed = sh.receiveGrant(now, r, entry) || changed
			continue
		}
		entry.rule = r.entries.shared(entry.rule)
		n.keepVoided(sh, r, entry, from != database)
		later := r.entries.wronglyVoided(now, entry)
		tokens, isNew := r.entries.merge(entry)
		if from != self && r.entries.coverOpenCell(now, entry, isNew) {
			n.correctWriter(sh, r, entry, from)
		}
		if !isNew {
			continue
		}
		sh.activate(r)
		sh.stamp++
		changed = true
		sum = sum.Add(tokens)
		r.cached.rule = nil
		if entry.kind == reset {
			r.tellAll = true
			r.allowance.end()
			n.chargeAgain(now, sh, r, later)
		}
		n.noteChange(sh, r, entry)
		if entry.kind == receipt {
			n.receiveReceipt(now, sh, r, entry)
		}
	}
	if changed {
		n.applyRefund(now, sh, r, sum)
		rule := in[len(in)-1].rule
		if rule.OnlyBills() {
			rule = in.latestRule()
		}
		n.scheduleMerged(now, sh, r, rule, sum, from)
		if !rule.OnlyBills() {
			n.banAfterMerge(now, sh, r, in)
		}
	}
	return changed
}

// coverOpenCell reports whether the writer of cell c may still be adding to it, although c began before a reset or a checkpoint,
// so that new tokens in it do not count. isNew says whether merging c has just changed the record.
func (rs entries) coverOpenCell(now limit.Instant, c *entry, isNew bool) bool {
	if c.kind != cell || c.end <= now {
		return false
	}
	isVoid := c.since < rs.resetAt()
	growsUnseen := isNew && c.since < rs.coveredUntil() && !c.rule.OnlyBills()
	return isVoid || growsUnseen
}

// correctWriter sends a record to a peer that still writes to a cell from before a reset or checkpoint. Such a cell no longer
// adds to the level. c is that cell, and from is the number of the peer that sent it.
func (n *Node) correctWriter(sh *shard, r *record, c *entry, from int32) {
	if p := n.peer(from); p != nil && p.writer == c.writer {
		p.enqueue(sh, r, 0, false)
	}
}
