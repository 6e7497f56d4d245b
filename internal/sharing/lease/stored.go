package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// noteLevel marks a ledger as changed, so that the next TakeLevels passes it to storage. It skips counters that have a
// record, or that refill too quickly to be worth storing.
func (n *Node) noteLevel(sh *shard, l *ledger) {
	if n.keepsLevels && l.rule == nil && !l.unsaved && estimate.IsStored(l.params) {
		l.unsaved = true
		sh.unsaved = append(sh.unsaved, l.id.Key)
	}
}

// TakeLevels calls f with the state of each ledger that should be saved to storage, including copies. Unless all is set, it
// visits only those that have changed since its last call. It skips counters that have a record or refill within a minute.
// Leased tokens count as used. It needs Options.KeepLevels, and any goroutine may call it.
func (n *Node) TakeLevels(now limit.Instant, all bool, f func(estimate.ID, *decide.Params, decide.State)) {
	for i := range n.shards {
		sh := &n.shards[i]
		sh.mu.Lock()
		if all {
			sh.ledgers.each(0, sh.ledgers.slots, func(l *ledger) { n.noteLevel(sh, l) })
		}
		for _, k := range sh.unsaved {
			if l := sh.ledgers.find(k); l != nil {
				l.unsaved = false
				if l.rule == nil {
					f(l.id, l.params, l.leasedState(now))
				}
			}
		}
		sh.unsaved = sh.unsaved[:0]
		sh.mu.Unlock()
	}
}

// Raise restores a counter without a record from storage. The ledger takes the state s if s has fewer tokens left, and is
// handed over if another node owns the counter. So several nodes can safely restore the same counter. In a minority
// partition the state reaches no owner, so call Raise again afterwards.
func (n *Node) Raise(now limit.Instant, id estimate.ID, p *decide.Params, s decide.State) {
	sh := n.shardOf(id.Key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	l := n.ledger(now, sh, id, p, nil)
	if l == nil {
		return
	}
	if p.Level(s, now) < p.Level(l.leasedState(now), now) {
		l.state = p.Move(s, now, -l.leased)
		l.pureCopy = false
	}
	v := n.view.Load()
	partition := ring.Partition(id.Key)
	if !v.minority && n.ownership(v, partition) == foreign {
		n.startHandover(partition)
	}
	n.resend(sh, l)
}
