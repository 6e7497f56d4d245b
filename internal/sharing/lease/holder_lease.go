package lease

import "github.com/sluice-dev/sluice/internal/limit"

// lease has the tokens that the owner has granted to this node. The owner's side of it is a balance.
//
// Invariant: settled + returned <= granted. The difference is what the node holds, and it holds nothing from expiresAt on.
type lease struct {
	owner      int32  // node with which the lease is registered
	generation uint32 // see Ask; 0 before it is registered

	// Cumulative counts of this generation, as in Ask.
	carried, granted, settled, returned, refunded, owed uint64

	confirmed   uint64 // of settled: the owner has answered an Ask that reports them
	unconfirmed uint64 // of owed: costs of finished work (see chargeDone) without such an answer

	expiresAt limit.Instant // not before the generation began
	long      bool          // see long.go
	unsent    uint8         // tokens that requests of cost 0 have returned since the last Ask
}

// held returns how many leased tokens this node has neither used nor returned.
func (l *lease) held() limit.Amount {
	return limit.Amount(l.granted - l.settled - l.returned)
}

// expire gives up unused tokens when the lease has ended. The owner need not know: it
// counts them as used.
func (l *lease) expire(now limit.Instant) {
	if now >= l.expiresAt {
		l.settled += uint64(l.held())
		l.carried = 0
	}
}

// covers reports whether the node holds enough tokens for a cost.
func (l *lease) covers(now limit.Instant, cost limit.Amount) bool {
	l.expire(now)
	return l.held() >= max(1, cost)
}

// begin starts a new generation, which carries the unused tokens and the unconfirmed costs over.
func (l *lease) begin(now limit.Instant, owner int32, generation uint32) {
	l.expire(now)
	held := uint64(l.held())
	*l = lease{
		owner: owner, generation: generation, expiresAt: max(l.expiresAt, now), long: l.long,
		carried: held, granted: held, owed: l.unconfirmed, unconfirmed: l.unconfirmed,
	}
}

// returnAll gives the unused tokens back with the next Ask.
func (l *lease) returnAll() { l.returned += uint64(l.held()) }
