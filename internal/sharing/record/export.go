package record

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// This file describes entries for a database, which merges them and sums them up without the code of this package.

// RowID is the same for all versions of an entry. A database cannot compare the levels of two checkpoints, so
// different checkpoints and resets have different IDs.
type RowID struct {
	Key        limit.Key
	End, Since limit.Instant // End is 0 for a reset or checkpoint
	Writer     uint64
	Hold       uint32 // 0 unless it is a receipt
}

// Compare orders IDs like the primary key of the database.
func (a *RowID) Compare(b *RowID) int {
	if a.Key != b.Key { // nearly always, and cmp.Or would compare all fields first
		return CompareKeys(a.Key, b.Key)
	}
	return cmp.Or(cmp.Compare(a.End, b.End), cmp.Compare(a.Since, b.Since), cmp.Compare(int64(a.Writer), int64(b.Writer)), cmp.Compare(a.Hold, b.Hold))
}

// CompareKeys orders keys like their binary form.
func CompareKeys(a, b limit.Key) int { return cmp.Or(cmp.Compare(a.Hi, b.Hi), cmp.Compare(a.Lo, b.Lo)) }

// LastKeyOf returns the highest possible key in the shard with the given index.
func LastKeyOf(part int) limit.Key {
	return limit.Key{Hi: uint64(part+1)<<(64-partBits) - 1, Lo: math.MaxUint64}
}

// Row is a copy of an entry for a database.
type Row struct {
	RowID
	Limit uint64
	Long  bool // see Rule.IsLong

	// Of two versions of an entry, the one with the higher Rank wins, as bytes.Compare orders them.
	Rank []byte

	// Data is the whole entry, for AppendData.
	Data []byte

	// Expires is the time after which the entry affects no level.
	Expires limit.Instant

	// CoversFrom is the earliest Since of the entries that a reset or checkpoint replaces.
	CoversFrom limit.Instant

	// PeriodStart and PeriodEnd say where the usage of a cell or receipt is billed. They are 0 for other entries, and for
	// limits that refill within a minute.
	PeriodStart, PeriodEnd limit.Instant

	Tokens  limit.Amount // without the open holds
	Version uint32
	Holds   []OpenHold
}

// OpenHold is a hold that the writer of its cell has not seen settled.
type OpenHold struct {
	Number uint32
	Kept   limit.Amount // stays charged if it is never settled
}

// AppendData appends a database row's key and encoded entry (Row.Data) to b, in the format that Load and MergeStored read.
func AppendData(b []byte, key limit.Key, data []byte) []byte {
	return append(wire.AppendKey(b, key), data...)
}

// IsLong reports whether a limit takes more than a minute to refill. A database bills only such limits.
func (r *Rule) IsLong() bool { return r.Params.Period() > limit.Minute }

func (r *entry) export(key limit.Key) Row {
	data := appendEntry(append(make([]byte, 0, 64), 1), r, nil)
	out := Row{
		RowID: RowID{Key: key, End: r.end, Since: r.since, Writer: r.writer, Hold: r.number},
		Limit: r.rule.Limit, Long: r.rule.IsLong(), Rank: r.rank(), Data: data, Expires: r.expires(), Tokens: r.billedTokens(), Version: r.version,
	}
	if r.kind < cell {
		h := fnv.New64a()
		h.Write(data)
		out.Writer = h.Sum64()
		out.CoversFrom = r.time
		return out
	}
	if r.rule.IsLong() && r.since != imported { // an import does not say when its tokens were used
		out.PeriodStart, out.PeriodEnd = r.rule.billingPeriod(r.end - 1)
	}
	for _, h := range r.openHolds() {
		open := OpenHold{Number: h.number}
		if h.keeps {
			open.Kept = h.estimate
		}
		out.Holds = append(out.Holds, open)
	}
	return out
}

// rank returns bytes that sort higher for the version of an entry that wins a merge. So a database can choose between two
// versions without decoding them. The order must agree with entry.replaces.
func (r *entry) rank() []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 12), r.version)
	switch {
	case r.kind < cell:
		return b
	case r.kind == cell && r.rule.OnlyBills(): // wins over the copy from a node of release 0.3, which has no tokens
		return append(binary.BigEndian.AppendUint64(b, uint64(r.at)), 1)
	case r.kind == cell:
		return binary.BigEndian.AppendUint64(b, uint64(r.at))
	case r.version == renewed:
		return binary.BigEndian.AppendUint64(b, uint64(r.time))
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, ^uint64(r.time)), uint64(r.charged))
}

// expires returns when an entry can no longer affect its counter's level. A busy bucket refills older usage first, so the
// result leaves enough time for a checkpoint to replace the entry.
func (r *entry) expires() limit.Instant {
	p := &r.rule.Params
	end := max(r.since, r.end, r.rule.refilledAt(r.at))
	switch tokens := entries(nil).weigh(r); {
	case r.rule.OnlyBills():
		end = r.end
	case r.kind == checkpoint:
		end = max(end, p.IdleAt(r.state))
	case tokens > 0:
		end = max(end, r.rule.refillOf(r.at, tokens))
	}
	for _, h := range r.openHolds() {
		end = max(end, h.deadline)
	}
	if r.rule.IsLong() {
		end = end.Add(repairTime)
	}
	return min(end.Add(r.rule.keptFor()+settledTime), maxTime)
}

// billingPeriod returns the window that contains an instant, if the limit has fixed windows of at least an hour.
// Otherwise, and for credits, it returns the day in UTC.
func (r *Rule) billingPeriod(at limit.Instant) (start, end limit.Instant) {
	if p := &r.Params; p.WindowEnd(at) != limit.Never && p.Per() >= limit.Hour {
		return p.WindowStart(at), p.WindowEnd(at)
	}
	end = nextMultiple(at, limit.Day)
	return end.Add(-limit.Day), end
}
