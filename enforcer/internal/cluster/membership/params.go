package membership

import (
	"time"

	"github.com/hashicorp/memberlist"
)

// How long it takes to detect a crash. P is probeInterval, M is suspicionMult, and N is the
// number of enforcers. Each enforcer probes one other every P, in random order.
//
//	first probe of the crashed one   P/2 for N = 2, about 1.6 P for many, rarely 5 P
//	until it is suspect              P
//	until it is declared dead        S = M · max(1, log10 N) · P
//	until all know                   2 to 4 times gossipInterval
//
// That is 0.75 s for up to ten enforcers and 1.3 s for a hundred. The worst of many runs stayed
// under 2 s (docs/decisions/0006-membership.md).
//
// A garbage collection or a CPU limit may pause a process. It is not declared dead if it
// contradicts the suspicion in time. A suspicion that begins with the pause ends after P + S,
// which is at least 600 ms. The contradiction takes a few gossipIntervals. So pauses of 300 ms,
// the goal, and even of 400 ms go unnoticed.
const (
	probeInterval = 150 * time.Millisecond
	suspicionMult = 3

	// probeTimeout is when a probe without an answer counts as late. Then three other enforcers
	// probe the same target. Twice this time must fit into probeInterval, so that they can
	// report a failure in time. Otherwise memberlist assumes that this enforcer itself is slow.
	probeTimeout = 60 * time.Millisecond

	// An enforcer sends its updates to gossipNodes others once in each gossipInterval.
	gossipInterval = 75 * time.Millisecond
	gossipNodes    = 4

	// An enforcer repeats each update retransmitMult · ceil(log10(N+1)) times. With k repeats,
	// a fraction of about exp(-k) of the enforcers never receives it. A live enforcer is
	// declared dead if its contradiction is lost, so this is twice memberlist's default. It
	// costs nothing while nothing changes.
	retransmitMult = 8

	// resyncInterval is how often two enforcers exchange their whole state, to repair updates
	// that were lost.
	resyncInterval = 10 * time.Second

	// streamTimeout limits opening a stream, and each use of it.
	streamTimeout = 2 * time.Second

	// rememberDead is how long memberlist remembers a dead enforcer. Without it, an enforcer
	// that missed the death would add the dead one again.
	rememberDead = 30 * time.Second

	// maxPad limits the padding of an enforcer's metadata, in bytes.
	//
	// memberlist's queue of updates can drop an entry when another one of the same length
	// arrives (hashicorp/memberlist#263 and #322). Enforcers with names of the same length send
	// updates of the same length, and lost contradictions in about one of a hundred pauses of
	// 400 ms. Random padding makes the lengths differ.
	maxPad = 127
)

// pauseAfter returns how long the next view waits after one that took some time to apply. An enforcer answers no probes during that
// time. Without pauses, a large pool with little CPU never settles: each view causes suspicions, and those cause further views.
func pauseAfter(applying time.Duration, members int) time.Duration {
	const smallPool = 6 // its views are too few to feed each other
	if applying < probeTimeout || members < smallPool {
		return 0
	}
	return min(8*applying, 2*time.Second)
}

// config returns the configuration of memberlist.
func config(o Options, port uint16, t memberlist.Transport, d *delegate) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = o.Name
	c.Transport = t
	c.BindPort = int(port)
	c.AdvertisePort = int(port)
	c.Delegate = d
	c.Events = d
	c.Conflict = d
	c.Alive = d
	c.Logger = debugLogger(o.Log)

	c.ProbeInterval = probeInterval
	c.ProbeTimeout = probeTimeout
	c.SuspicionMult = suspicionMult
	// Do not extend a suspicion until others confirm it: in a pool of three, hardly any
	// enforcer is left to do so.
	c.SuspicionMaxTimeoutMult = 1
	// An enforcer that seems slow itself doubles its timeouts. The default is eight times,
	// which is too long when half of a pool crashes at once: that looks the same.
	c.AwarenessMaxMultiplier = 2
	c.GossipInterval = gossipInterval
	c.GossipNodes = gossipNodes
	c.RetransmitMult = retransmitMult
	c.GossipToTheDeadTime = rememberDead
	// The name of a dead enforcer is free at once. Zero would mean never.
	c.DeadNodeReclaimTime = time.Nanosecond
	c.PushPullInterval = resyncInterval
	c.TCPTimeout = streamTimeout
	c.UDPBufferSize = MaxPacket
	// The Link encrypts, and its datagrams are short.
	c.EnableCompression = false
	return c
}
