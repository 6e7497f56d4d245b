package record

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// Evicting a record of credits would refill them for good. So no node evicts it while its limit exists. To bound their
// memory, a node that has too many such records lets no client begin to spend another pack.

// NeverRenews reports whether the rule counts credits.
func (r *Rule) NeverRenews() bool { return r.Params.Calendar() == decide.Never }

// Credits returns the number of records that count credits.
func (n *Node) Credits() int { return int(n.credits.Load()) }

// countCredits follows the number of records of a limit, if that counts credits.
func (n *Node) countCredits(part *memquota.Limit, by int) {
	if part.IsPinned() {
		n.credits.Add(int64(by))
		n.creditRoom.Of(part.ID(), 0).Add(by)
	}
}

// AdmitsCredits reports whether there is room for the record of some credits. If not, it counts a refusal, and asks the owner
// whether the record exists already.
func (n *Node) AdmitsCredits(now limit.Instant, key limit.Key, rule *Rule) bool {
	if n.credits.Load() < n.maxRecords {
		return true
	}
	part := n.creditRoom.Of(rule.Limit, 0)
	if n.HasEntries(key) || n.creditRoom.Admits(now, part, n.Credits(), int(n.maxRecords)) {
		return true
	}
	part.NoteRefused(now)
	n.Take(now, &Charge{Key: key, Rule: rule})
	return false
}
