package gossip

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// After a restart of the whole pool, its enforcers may return one by one. The counts and holds on the missing volumes
// have no owner yet. So the view for the other protocols says Minority until all are back.

const (
	// volumeWait is how long a node waits for missing volumes. Larger: a lost pod leaves exact limits to onUnreachable
	// for longer. Smaller: slow pods return to a pool that has granted their tokens and slots again.
	volumeWait = 30 * limit.Second
)

// volumes is this node's wait for the volumes of its pool.
type volumes struct {
	until     limit.Instant // 0 before the wait begins
	enforcers int           // that the pool had before its restart; 0: this node does not miss any
	outlived  bool          // the pool went on without this node, see AwaitVolumes
	loading   bool          // the pool lacks this node's own volume
	patient   bool          // that volume is a checkpoint, so the wait begins only when it is loaded
	missing   bool          // it waits, by its own knowledge or by that of a peer
	unsure    bool          // it has its seed from a node that could not tell whether the pool is running, such as a guest
}

// awaits reports whether this node tells its peers to wait.
func (v *volumes) awaits() bool { return v.enforcers > 0 || v.loading }

// reseed notes that the node has taken the seed of a hello frame. Unless the pool is running, the node loads its volume again.
func (n *Node) reseed(p *peer, f *frame) {
	n.volumes.loading = n.volumes.awaits()
	n.volumes.unsure = true
	n.notePool(p, f)
}

// notePool learns whether the pool with this node's new seed is running, from the first hello frame that tells. A running
// pool needs no volume.
func (n *Node) notePool(p *peer, f *frame) {
	v := &n.volumes
	if !v.unsure || v.patient && n.join.joined && p.isLeaving() { // see endsWait
		return
	}
	v.unsure = !f.joined && !f.awaits
	if f.joined && !f.awaits {
		v.enforcers = 0
		v.loading = false
	}
}

// endsWait reports whether a peer can spare this node the loading of its checkpoint. A leaving peer cannot, because it
// hands its records over only to nodes that have already joined.
func (p *peer) endsWait() bool {
	return p != nil && p.joined && !p.Guest && !p.awaits && !p.isLeaving() && p.State != Unreachable
}

// awaitCheckpointAgain is for a node that joins now. The running pool that it has found may have stopped meanwhile.
func (n *Node) awaitCheckpointAgain() {
	if n.volumes.patient && !n.volumes.loading && !slices.ContainsFunc(n.peers, (*peer).endsWait) {
		n.AwaitCheckpoint()
		n.volumes.unsure = true
	}
}

// AwaitVolumes tells a node without a view how many enforcers with volumes its pool had. Call VolumeLoaded afterwards.
//
// If the pool has outlived the node, the newest counts are on the volumes of enforcers that stopped later, and the node cannot
// know which those are. So it waits until a peer says that the pool is running.
func (n *Node) AwaitVolumes(enforcers int, outlived bool) {
	if enforcers > 0 { // even a single enforcer may be asked by guests before it has read its volume
		n.volumes = volumes{enforcers: enforcers, outlived: outlived, loading: true, missing: true}
		n.poolView = nil
	}
}

// AwaitCheckpoint tells a node without a view that its pool may have usage in a checkpoint. Unless it finds a running pool, the
// pool waits as for a volume, until VolumeLoaded.
func (n *Node) AwaitCheckpoint() {
	n.volumes = volumes{loading: true, patient: true, missing: true}
	n.poolView = nil
}

// AwaitedVolumes reports whether the pool waits for this node's own volume, and whether it waits for any.
func (n *Node) AwaitedVolumes() (own, some bool) { return n.volumes.loading, n.volumes.missing }

// VolumeLoaded says that the protocols have the content of this node's volume.
func (n *Node) VolumeLoaded(now limit.Instant) {
	n.checkVolumes(now, func(v *volumes) { v.loading = false })
}

// mayYieldTo reports whether the sender of a hello has a volume whose seed may replace this node's, once it has joined.
func (n *Node) mayYieldTo(f *frame) bool {
	return f.awaits && !n.established && !n.confirmed && n.beganApart(f.seed, n.seed) && n.precedes(f.seed, n.seed)
}

// noteAwaits applies the flag of a hello frame. A joined peer stops waiting only once, so a late frame changes nothing.
func (n *Node) noteAwaits(now limit.Instant, p *peer, f *frame) {
	stopped := p.awaits && !f.awaits
	p.awaitsNone = p.awaitsNone || f.joined && !f.awaits
	p.awaits = f.awaits && !p.awaitsNone
	n.checkVolumes(now, func(v *volumes) {
		n.notePool(p, f)
		if stopped { // it has seen all enforcers, or has given up
			v.enforcers = 0
		}
	})
}

// checkVolumes changes the wait, and updates the view and the peers. Change may be nil.
func (n *Node) checkVolumes(now limit.Instant, change func(*volumes)) {
	v, before := &n.volumes, n.volumes
	if change != nil {
		change(v)
	}
	if v.until == 0 && n.join.viewKnown && (!v.patient || !v.loading) {
		v.until = now.Add(volumeWait)
	}
	runs := func(p *peer) bool { return p != nil && p.awaitsNone }
	if n.otherOwners+1 >= v.enforcers && (!v.outlived || slices.ContainsFunc(n.peers, runs)) {
		v.enforcers = 0
	}
	peerAwaits := func(p *peer) bool { return p != nil && p.awaits && p.State != Unreachable }
	inRunningPool := v.patient && n.join.joined || n.guest && slices.ContainsFunc(n.peers, (*peer).endsWait)
	switch {
	case v.until != 0 && now >= v.until:
		*v = volumes{until: v.until, patient: v.patient}
	case inRunningPool && !v.missing: // a running pool needs no checkpoint of a new enforcer that has only met a guest
	default:
		v.missing = v.awaits() || slices.ContainsFunc(n.peers, peerAwaits)
	}
	if v.awaits() != before.awaits() {
		n.greetAll(now)
	}
	if v.missing != before.missing {
		n.poolView = nil
	}
}
