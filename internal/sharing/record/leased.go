package record

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Package lease carries the cells of leased tokens in its own frames. If a cell arrived before the report that
// ends the lease of its tokens, the owner would count them twice for a moment.

// AddLeased records tokens that were taken from a lease, as a hold if h is not nil. It briefly delays sending the change, so
// that package lease can carry it to the owner with its own report. The tokens count as used at usedAt. That is now, unless
// they are from another window, because the owner's clock differs.
func (n *Node) AddLeased(now, usedAt limit.Instant, key limit.Key, rule *Rule, tokens limit.Amount, h *Hold) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, rule)
	if r.waitUntil == 0 {
		r.waitUntil = now.Add(leaseWait)
	}
	if h != nil {
		n.addHold(usedAt, sh, r, rule, tokens, h)
	} else {
		n.add(usedAt, sh, r, rule, tokens)
	}
	if usedAt != now {
		r.cached.rule = nil
	}
}

// AppendUndelivered encodes this process's changes to a record that the owner has not acknowledged, for a frame of package
// lease. The owner passes the bytes to Merge; once it has them, pass stamp to Delivered. If they need more than room bytes,
// nothing is appended, and fits is false.
func (n *Node) AppendUndelivered(b []byte, key limit.Key, room int) (_ []byte, stamp uint64, fits bool) {
	start := len(b)
	n.ifActive(key, func(sh *shard, r *record) {
		stamp = sh.stamp
		b = appendGroups(b, key, r.entries, func(c *entry) bool { return c.from == self && c.stamp > r.delivered })
		if len(b)-start > room {
			r.waitUntil = 0
		}
	})
	if len(b)-start > room {
		return b[:start], 0, false
	}
	return b, stamp, true
}

// Delivered notes that the owner has received a record's changes up to a stamp from AppendUndelivered, so they are not sent
// again.
func (n *Node) Delivered(now limit.Instant, key limit.Key, stamp uint64) {
	n.ifActive(key, func(sh *shard, r *record) {
		if stamp == 0 || r.resends {
			return
		}
		r.sent = max(r.sent, stamp)
		r.delivered = max(r.delivered, stamp)
		r.waitUntil = 0
		if r.latest > stamp {
			r.waitUntil = now.Add(leaseWait)
		}
	})
}

// Merge adds the encoded entries in b, which a peer has sent in a frame of another protocol, to this node's records. from is
// the peer's node number.
func (n *Node) Merge(now limit.Instant, from int32, b []byte) error {
	for r := wire.NewReader(b); r.Len() > 0; {
		var key limit.Key
		key, n.received.entries = n.decoder.group(&r, n.received.entries[:0])
		if r.Failed() {
			return ErrMalformed
		}
		sh := n.shardOf(key)
		sh.mu.Lock()
		if in := sh.keepUnknown(key, n.received.entries); len(in) > 0 {
			n.merge(now, sh, n.open(now, sh, key, in[0].rule), in, from)
		}
		sh.mu.Unlock()
	}
	return nil
}
