package gossip

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// join is this node's progress with joining and leaving.
type join struct {
	viewKnown, limitsKnown bool // after SetView and Start

	since  limit.Instant // the later of both calls
	joined bool

	flushing bool // the node shares counters with unreported usage
	foundAll bool // it has shared all of them, and reports them in the next Tick
	flushed  bool // a leaving node has reported everything
	outdated bool // the current pass over the counters may have missed usage, so another one follows
}

// restartFlush discards the results of earlier flushes when the node begins to leave. Counters
// that they have passed may have new usage.
func (j *join) restartFlush() {
	j.flushed = false
	j.foundAll = false
	j.outdated = j.flushing
}

// Joined reports whether the node has its peers' counts, or has waited long enough for them. It
// stays true when a peer goes or returns, since that is no reason to redirect requests.
func (n *Node) Joined() bool { return n.join.joined }

// Left reports whether a leaving node has reported everything that it admitted, if there is a
// node to report to. All its frames are acknowledged then.
func (n *Node) Left() bool {
	reportedAll := n.leaving && n.join.flushed
	if !reportedAll {
		return false
	}
	if n.otherOwners == 0 {
		return true
	}
	sentAll := len(n.ledgers.list) == 0 && n.backlog == 0
	owesAck := func(p *peer) bool { return p != nil && p.State != Unreachable && p.inFlight+p.out.entries > 0 }
	return sentAll && !slices.ContainsFunc(n.peers, owesAck)
}

// Start tells the node that its limits are known, so that it can apply counters of its peers.
// Call it again after each change of the limits: a joining node then repeats its requests.
func (n *Node) Start(now limit.Instant) {
	j := &n.join
	if !j.limitsKnown {
		j.limitsKnown = true
		j.since = now
	}
	if !j.joined {
		for _, p := range n.peers {
			if p != nil {
				p.pull = pull{number: p.pull.number}
			}
		}
	}
	n.checkJoined(now)
}

// checkJoined completes the join when all peers have answered, or after joinWait.
func (n *Node) checkJoined(now limit.Instant) {
	j := &n.join
	if j.joined || !j.viewKnown || !j.limitsKnown {
		return
	}
	incomplete := n.lacksCounters()
	if incomplete && now.Sub(j.since) < joinWait {
		return
	}
	j.joined = true
	n.awaitCheckpointAgain()
	n.stats.Incomplete = incomplete
	n.stats.Founded = !slices.ContainsFunc(n.peers, func(p *peer) bool { return p != nil && p.joined && !p.Guest })
	n.rebuildRing(now)
	n.greetAll(now)
}

// lacksCounters reports whether a peer that may answer has not sent its counters yet.
func (n *Node) lacksCounters() bool {
	if len(n.byAddr)+1 < n.expected {
		return true // some members are not known yet
	}
	return slices.ContainsFunc(n.peers, func(p *peer) bool { return p != nil && p.owesCounters() })
}

// owesCounters reports whether a joining node still expects counters from the peer.
func (p *peer) owesCounters() bool { return p.State != Unreachable && !p.pull.done }

// tickJoin requests counters from peers, answers such requests, and reports remaining usage.
func (n *Node) tickJoin(now limit.Instant, out Outbox) {
	for _, p := range n.peers {
		if p == nil {
			continue
		}
		pulling := n.join.limitsKnown && !n.join.joined
		if pulling && p.owesCounters() && now >= p.pull.repeatAt {
			n.requestPages(now, p, out)
		}
		n.serve(now, p, out)
	}
	n.checkJoined(now)
	n.flushUsage(now)
}

// flushUsage shares counters with unreported usage. That is due before this node leaves, and
// after the first peer appears.
func (n *Node) flushUsage(now limit.Instant) {
	j := &n.join
	if n.leaving && n.single {
		j.flushed = true // there is no node to report to
	}
	needsFinalFlush := n.leaving && !j.flushed
	j.flushing = j.flushing || needsFinalFlush
	if !j.flushing || n.single {
		return
	}
	j.foundAll = j.foundAll && n.unchanged // the next Tick reports what is found now
	if j.foundAll {
		j.flushing = false
		j.flushed = true
		j.foundAll = false
	} else if n.counters.Flush(now, flushKeys) {
		j.foundAll = !j.outdated
		j.outdated = false
	}
}
