package record

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// This file has the two ways in which a record changes: in a cell of this process, and by rows that arrive.

// ownCell returns the cell to which this process adds usage now. It has room for another hold.
func (n *Node) ownCell(now limit.Instant, sh *shard, r *record, rule *Rule) *row {
	covered := n.cellsBeginAt(r, rule)
	for i := len(r.rows) - 1; i >= 0 && r.rows[i].end > now; i-- {
		if c := &r.rows[i]; c.own && c.since >= covered && c.rule.equal(rule) && c.hasRoom() {
			if r.rows.hides(now, c) {
				break
			}
			return c
		}
	}
	return n.newCell(now, sh, r, rule)
}

// cellsBeginAt returns the earliest beginning of a cell that can still take usage.
func (n *Node) cellsBeginAt(r *record, rule *Rule) limit.Instant {
	if rule.OnlyBills() {
		return r.rows.resetAt()
	}
	return max(r.rows.coveredUntil(), limit.Instant(n.cellsFrom.Load()))
}

// newCell adds an empty cell of this process to a record.
func (n *Node) newCell(now limit.Instant, sh *shard, r *record, rule *Rule) *row {
	rule = r.rows.shared(rule)
	sh.since = max(now, n.cellsBeginAt(r, rule), sh.since+1, imported+1)
	c := row{kind: cell, rule: rule, end: rule.sliceEnd(now), since: sh.since, writer: n.writer, at: now, own: true}
	i, _ := r.rows.find(&c)
	r.rows = slices.Insert(r.rows, i, c)
	return &r.rows[i]
}

// changed notes that this process has changed a row. Tokens is the rough size of the change, for its urgency.
func (n *Node) changed(now limit.Instant, sh *shard, r *record, changed *row, tokens limit.Amount) {
	sh.activate(r)
	sh.stamp++
	changed.stamp, changed.from = sh.stamp, self
	r.endPause(now)
	n.noteChange(sh, r, changed)
	n.schedule(now, sh, r, changed.rule, tokens)
}

// noteChange lists a record for the disk, the database and the sweep.
func (n *Node) noteChange(sh *shard, r *record, changed *row) {
	if !r.rows.onlyLastLonger(changed) {
		r.checkAt = 0
	}
	if n.saves && !r.unsaved {
		r.unsaved, sh.unsaved = true, append(sh.unsaved, r)
	}
	n.listChange(sh, r)
	sh.trackHolds(r, changed)
}

// onlyLastLonger reports whether a changed row is ordinary usage, which gives the sweep nothing to do before its next check.
func (rs rows) onlyLastLonger(changed *row) bool {
	isUsage := changed.kind == cell && changed.details == nil && changed.refunded == 0
	return isUsage && len(rs) <= crowdedRows && changed.rule.equal(rs[0].rule)
}

func (sh *shard) trackHolds(r *record, changed *row) {
	if !r.holding && (len(changed.openHolds()) > 0 || changed.kind == receipt) {
		r.holding, sh.holding = true, append(sh.holding, r)
	}
}

// merge adds rows of another node, or receipts and resets of this one. It passes on what has changed.
func (n *Node) merge(now limit.Instant, sh *shard, r *record, in rows, from int32) (changed bool) {
	sum := limit.Amount(0)
	for i := range in {
		row := &in[i]
		row.stamp, row.from, row.rule = sh.stamp+1, from, r.rows.shared(row.rule)
		n.keepVoided(sh, r, row, from != database)
		tokens, isNew := r.rows.merge(row)
		if from != self && row.kind == cell && row.end > now && (isNew && row.since < r.rows.coveredUntil() && !row.rule.OnlyBills() || row.since < r.rows.resetAt()) {
			n.correctWriter(sh, r, row, from)
		}
		if !isNew {
			continue
		}
		sh.activate(r)
		sh.stamp++
		changed, sum, r.cached.rule = true, sum.Add(tokens), nil
		r.tellAll = r.tellAll || row.kind == reset
		n.noteChange(sh, r, row)
		if row.kind == receipt && !n.awaitsOtherPools(now, r, row) {
			n.absorb(now, sh, r, row, 0)
		}
	}
	if changed {
		r.endPause(now)
		n.applyRefund(now, sh, r, sum)
		rule := in[len(in)-1].rule
		if rule.OnlyBills() {
			rule = in.latestRule()
		}
		if n.scheduleMerged(now, sh, r, rule, sum, from); !rule.OnlyBills() {
			n.banAfterMerge(now, sh, r, in)
		}
	}
	return changed
}

// correctWriter sends a record to a peer that still writes to a cell from before a reset or checkpoint. Such a cell
// no longer adds to the level.
func (n *Node) correctWriter(sh *shard, r *record, c *row, from int32) {
	if p := n.peer(from); p != nil && p.writer == c.writer {
		p.enqueue(sh, r, 0, false)
	}
}
