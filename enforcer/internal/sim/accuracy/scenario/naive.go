package scenario

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The naive algorithms show how much better the engine is than a simple solution. Every node counts
// the requests that it admits, and sends its count to all other nodes every 50 ms. It decides by
// the sum of all counts. Many distributed rate limiters work like one of the two.

// naiveInterval is the time between two reports.
const naiveInterval = 50 * limit.Millisecond

// NaiveWindow returns a System that counts in fixed windows. It ignores the limit's algorithm.
func NaiveWindow(s *Scenario) (System, error) { return naive{s, true}, nil }

// NaiveBucket returns a System with a token bucket on each node. The node also charges it for the
// usage that other nodes report, but never below zero. So overdrafts are not repaid.
func NaiveBucket(s *Scenario) (System, error) { return naive{s, false}, nil }

type naive struct {
	scenario *Scenario
	windows  bool
}

func (naive) MaxNodes() int { return 1000 }

// KeepsLimit returns false: a node can admit twice the limit around the end of a window.
func (naive) KeepsLimit() bool { return false }

func (n naive) Boot(id Identity) (Limiter, error) {
	generation := binary.LittleEndian.Uint64(id.Secret[:])
	l := n.scenario.Limit
	node := &naiveNode{naive: n, id: id, keys: make([]naiveKey, n.scenario.Keys)}
	for i := range node.keys {
		node.keys[i] = naiveKey{generation: generation, bucket: newReferee(Limit{Requests: l.Requests, Per: l.Per, Burst: l.Burst}, id.Born).(*bucket), reports: map[string]count{}}
	}
	return node, nil
}

type naiveNode struct {
	naive
	id      Identity
	peers   []string
	keys    []naiveKey
	entries uint64
	frame   []byte
}

// naiveKey is the counter of one key.
type naiveKey struct {
	generation uint64           // number of the window; for a bucket, random at each start
	own        int64            // tokens admitted here in this generation
	sent       int64            // value of own in the last report
	reports    map[string]count // last report of each other node
	others     int64            // sum of reports
	bucket     *bucket
}

// count is the usage that a node reports.
type count struct {
	generation uint64
	n          int64
}

// roll begins a new window if the last one has ended.
func (n *naiveNode) roll(now limit.Instant, k *naiveKey) {
	if w := uint64(now) / uint64(n.scenario.Limit.Per); n.windows && w != k.generation {
		k.generation = w
		k.own = 0
		k.sent = 0
		k.others = 0
		clear(k.reports)
	}
}

func (n *naiveNode) Remaining(now limit.Instant, key int) limit.Amount {
	k := &n.keys[key]
	if n.windows {
		n.roll(now, k)
		return limit.Amount(max(0, n.scenario.Limit.Requests-k.own-k.others))
	}
	k.bucket.refill(now)
	return limit.Amount(k.bucket.level)
}

func (n *naiveNode) Decide(now limit.Instant, key int) bool {
	if n.Remaining(now, key) < n.scenario.Cost {
		return false
	}
	k := &n.keys[key]
	k.own += int64(n.scenario.Cost)
	k.bucket.level -= float64(n.scenario.Cost)
	return true
}

// Tick sends each changed count to every other node, in a separate frame. Results compare the
// number of entries, not of frames.
func (n *naiveNode) Tick(now limit.Instant) limit.Span {
	for key := range n.keys {
		k := &n.keys[key]
		n.roll(now, k)
		if k.own == k.sent {
			continue
		}
		k.sent = k.own
		n.frame = binary.LittleEndian.AppendUint64(n.frame[:0], uint64(key))
		n.frame = binary.LittleEndian.AppendUint64(n.frame, k.generation)
		n.frame = binary.LittleEndian.AppendUint64(n.frame, uint64(k.own))
		for _, to := range n.peers {
			n.id.Out.Send(to, n.frame)
		}
	}
	return naiveInterval
}

func (n *naiveNode) Receive(now limit.Instant, from string, frame []byte) error {
	n.entries++
	k := &n.keys[binary.LittleEndian.Uint64(frame)]
	received := count{binary.LittleEndian.Uint64(frame[8:]), int64(binary.LittleEndian.Uint64(frame[16:]))}
	n.roll(now, k)
	if n.windows && received.generation != k.generation {
		return nil
	}
	previous := k.reports[from]
	if previous.generation != received.generation {
		previous.n = 0
	}
	if received.n <= previous.n {
		return nil
	}
	k.reports[from] = received
	k.others += received.n - previous.n
	k.bucket.refill(now)
	k.bucket.level = max(0, k.bucket.level-float64(received.n-previous.n))
	return nil
}

func (n *naiveNode) SetView(_ limit.Instant, v View) {
	n.peers = n.peers[:0]
	for _, m := range v.Members {
		if m.Address != n.id.Address {
			n.peers = append(n.peers, m.Address)
		}
	}
}

func (*naiveNode) Ready() bool { return true }

func (n *naiveNode) Stop(now limit.Instant) { n.Tick(now) }

func (n *naiveNode) Entries() uint64 { return n.entries }

func (*naiveNode) IsOwner(int) bool { return false }
