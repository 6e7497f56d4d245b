package record

import (
	"cmp"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// kind is the kind of an entry. The values are part of the format.
type kind uint8

const (
	reset kind = iota
	checkpoint
	cell
	receipt
	sentGrant // only in frames, see grant.asEntry
)

// imported is the start time that marks cells imported from the old file format 1, which has plain counts. It makes them
// older than any checkpoint.
const imported limit.Instant = 1

// entry is one part of a record. The package comment describes the kinds.
type entry struct {
	rule *Rule

	// End, since and writer identify a cell, and with number a receipt. Since, time and rule identify a checkpoint.
	end    limit.Instant // of the slice; 0 for a reset or checkpoint
	since  limit.Instant // when the cell began; a reset or checkpoint replaces the entries before it
	writer uint64        // identifies a process
	number uint32        // of the hold

	version uint32 // of a cell; a receipt has settled or renewed

	// at is when the tokens count as used, see add. A checkpoint has the level of that time.
	at                limit.Instant
	charged, refunded limit.Amount // without the open holds; a receipt has the cost in charged

	// time is when a hold was settled, or its new deadline. For a checkpoint, it is the earliest since of the
	// entries in it.
	time limit.Instant

	*details // nil unless it is a checkpoint, or a cell that has had holds

	stamp uint64 // orders the changes at this node, see shard.stamp
	from  int32  // peer that has sent this version, or self
	kind  kind
	own   bool // this process may change the cell

	private bool // no peer, file or database has seen the cell, so it may still be dropped; see private.go
}

// A receipt's version says whether it renews or settles its hold. The higher version wins, so a settlement beats a renewal.
const renewed, settled = 0, 1

// details has the fields that few entries need.
type details struct {
	holds []hold       // of a cell, ordered by number
	state decide.State // of a checkpoint
}

// hold is a reservation that the writer of its cell has not seen settled.
type hold struct {
	number   uint32 // version of the cell that added it
	keeps    bool   // the estimate stays charged after the deadline
	estimate limit.Amount
	deadline limit.Instant
}

func (r *entry) openHolds() []hold {
	if r.details == nil {
		return nil
	}
	return r.holds
}

// hold returns the hold with the given number in cell r, or nil if the cell does not list it.
func (r *entry) hold(number uint32) *hold {
	holds := r.openHolds()
	if i, ok := slices.BinarySearchFunc(holds, number, func(h hold, n uint32) int { return cmp.Compare(h.number, n) }); ok {
		return &holds[i]
	}
	return nil
}

// absorbed reports whether cell r has already replaced the hold with the given number by its real cost, so that the hold's
// receipt is no longer needed.
func (r *entry) absorbed(number uint32) bool { return number <= r.version && r.hold(number) == nil }

func (r *entry) net() limit.Amount { return r.charged.Sub(r.refunded) }

// hasRoom reports whether a cell can take another hold. Its totals must also be low enough to add the real costs later.
func (r *entry) hasRoom() bool {
	return len(r.openHolds()) < maxHolds && r.version < 1<<31 && max(r.charged, r.refunded) < r.rule.maxCount()/2
}

// origin returns the start of the period whose usage the entry covers. A reset after that time cancels the entry.
func (r *entry) origin() limit.Instant {
	if r.kind == checkpoint {
		return r.time
	}
	return r.since
}

func (r *entry) sameCell(o *entry) bool {
	return r.end == o.end && r.since == o.since && r.writer == o.writer
}

// compare orders entries: the reset, the checkpoints, and then each cell with its receipts, by slices. It
// returns 0 for two versions of one entry.
func (r *entry) compare(o *entry) int {
	switch {
	case r.end != o.end:
		return cmp.Compare(r.end, o.end)
	case r.kind == reset || o.kind == reset:
		return cmp.Compare(r.kind, o.kind)
	case r.since != o.since:
		return cmp.Compare(r.since, o.since)
	// Two checkpoints are different entries if their times differ, because a reset may void one and not the other. The same goes
	// for their rules, because each version of a limit needs its own checkpoint.
	case r.kind == checkpoint:
		return cmp.Or(cmp.Compare(r.time, o.time), cmp.Compare(r.rule.code, o.rule.code))
	}
	return cmp.Or(cmp.Compare(r.writer, o.writer), cmp.Compare(r.number, o.number))
}

// replaces reports whether r wins over another version of the same entry.
func (r *entry) replaces(old *entry) bool {
	switch {
	case r.kind == reset:
		return r.since > old.since
	case r.kind == checkpoint:
		l := level{rule: old.rule, state: old.state, at: old.at}
		return l.raise(level{rule: r.rule, state: r.state, at: r.at})
	case r.version != old.version:
		return r.version > old.version
	case r.kind == cell:
		return r.at > old.at // only imported cells differ
	case r.version == renewed:
		return r.time > old.time
	}
	return cmp.Or(cmp.Compare(r.time, old.time), cmp.Compare(old.charged, r.charged)) < 0
}

// add charges tokens to a cell. A negative number is a refund.
//
// A bucket refills between the requests of a slice. So at is not the time of the last request, but the time at
// which using all tokens at once gives the same level.
func (r *entry) add(now limit.Instant, tokens limit.Amount) {
	if r.rule.OnlyBills() {
		r.version++
		r.charge(tokens)
		return
	}
	p := &r.rule.Params
	if p.Algorithm() == decide.Bucket && r.net() > 0 {
		refill := float64(r.net()) * float64(p.Per()) / float64(p.Requests())
		now = now.Add(-limit.Span(min(refill, float64(maxSlice))))
	}
	r.version++
	if tokens < 0 {
		r.refunded = min(r.refunded.Sub(tokens), r.rule.maxCount())
	} else {
		r.charge(tokens)
	}
	r.at = max(r.at, now)
}

func (r *entry) charge(tokens limit.Amount) {
	r.charged = min(r.charged.Add(tokens), r.rule.maxCount())
	if r.rule.OnlyBills() {
		r.refunded = r.charged
	}
}

// entries is the content of a record, in the order of entry.compare.
type entries []entry

func (rs entries) find(r *entry) (int, bool) {
	lo := 0
	hi := len(rs)
	for lo < hi { // slices.BinarySearchFunc would copy each entry
		if mid := (lo + hi) / 2; rs[mid].compare(r) < 0 {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, lo < len(rs) && rs[lo].compare(r) == 0
}

// sibling looks up an entry related to r, a cell or one of its receipts. It returns the cell itself if number is 0, and
// otherwise the receipt for the cell's hold with that number. It returns nil if there is no such entry.
func (rs entries) sibling(r *entry, number uint32) *entry {
	if i, ok := rs.find(&entry{kind: cell, end: r.end, since: r.since, writer: r.writer, number: number}); ok {
		return &rs[i]
	}
	return nil
}

// resetAt returns the time of the last reset, or 0.
func (rs entries) resetAt() limit.Instant {
	if len(rs) > 0 && rs[0].kind == reset {
		return rs[0].since
	}
	return 0
}

// firstCell returns the index at which the cells and receipts begin, or len(rs) if there are none. The reset and the
// checkpoints are sorted before them.
func (rs entries) firstCell() (i int) {
	for i < len(rs) && rs[i].kind < cell {
		i++
	}
	return i
}

// coveredUntil returns the time of the latest reset or checkpoint. A new cell must not begin earlier, or its
// tokens would not add to the level.
func (rs entries) coveredUntil() (t limit.Instant) {
	for i := range rs.firstCell() {
		t = max(t, rs[i].since)
	}
	return t
}

// inCheckpoint reports whether a checkpoint has replaced the entries that began when r did.
func (rs entries) inCheckpoint(r *entry) bool {
	return slices.ContainsFunc(rs[:rs.firstCell()], func(c entry) bool { return c.kind == checkpoint && c.time <= r.since && r.since < c.since })
}

// latestRule returns the rule of the latest entry, preferably of one that affects the level. There must be an entry.
func (rs entries) latestRule() *Rule {
	latest := &rs[0]
	for i := range rs {
		isLaterUsage := !rs[i].rule.OnlyBills() && max(rs[i].at, rs[i].since) >= max(latest.at, latest.since)
		if isLaterUsage || latest.rule.OnlyBills() {
			latest = &rs[i]
		}
	}
	return latest.rule
}

// merge adds an entry, unless the record has it or a newer version. It returns roughly how many tokens the entry has
// added, and whether the record has changed.
func (rs *entries) merge(in *entry) (tokens limit.Amount, changed bool) {
	if isVoid := in.origin() < rs.resetAt(); isVoid {
		return 0, false
	}
	if in.since == imported && !rs.dropOlderImport(in) {
		return 0, false
	}
	if in.kind == receipt {
		if c := rs.sibling(in, 0); c != nil && c.absorbed(in.number) {
			return 0, false
		}
	}
	i, found := rs.find(in)
	if found && !in.replaces(&(*rs)[i]) {
		return 0, false
	}
	tokens = rs.weigh(in)
	if found {
		tokens = tokens.Sub(rs.weigh(&(*rs)[i]))
		(*rs)[i] = *in
	} else {
		*rs = slices.Insert(*rs, i, *in)
	}
	switch in.kind {
	case reset:
		*rs = slices.DeleteFunc(*rs, func(r entry) bool { return r.origin() < in.since })
	case cell:
		rs.dropAbsorbed(i)
	}
	return tokens, true
}

// weigh returns about how many tokens an entry adds to the level of its record.
func (rs entries) weigh(r *entry) limit.Amount {
	switch {
	case r.rule.OnlyBills():
		return 0
	case r.kind == checkpoint:
		return r.rule.Params.Used(r.state, r.at)
	case r.kind == receipt && r.version == settled:
		if c := rs.sibling(r, 0); c != nil && c.hold(r.number) != nil {
			return r.charged - c.hold(r.number).estimate
		}
	}
	tokens := r.net()
	for _, h := range r.openHolds() {
		tokens = tokens.Add(h.estimate)
	}
	return tokens
}

// dropAbsorbed removes the receipts of the cell at position i that are no longer needed, because the cell now includes their
// cost.
func (rs *entries) dropAbsorbed(i int) {
	for j := i + 1; j < len(*rs) && (*rs)[j].sameCell(&(*rs)[i]); {
		if (*rs)[i].absorbed((*rs)[j].number) {
			*rs = slices.Delete(*rs, j, j+1)
		} else {
			j++
		}
	}
}

// dropOlderImport keeps a file that is imported twice from counting twice: it removes the cell that an earlier import left in
// another slice. It returns false if that cell is at least as recent as the incoming one, which the caller must then discard.
func (rs *entries) dropOlderImport(in *entry) bool {
	i := slices.IndexFunc(*rs, func(r entry) bool { return r.since == imported && r.writer == in.writer && r.end != in.end })
	if i >= 0 && (*rs)[i].at >= in.at {
		return false
	}
	if i >= 0 {
		*rs = slices.Delete(*rs, i, i+1)
	}
	return true
}
