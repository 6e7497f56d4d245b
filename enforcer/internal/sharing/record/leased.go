package record

import (
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/wire"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Package lease carries the cells of leased tokens in its own frames. If a cell arrived before the report that
// ends the lease of its tokens, the owner would count them twice for a moment.

// AddLeased is Add for tokens that AppendUndelivered will soon pass to the owner. With a Hold, it is Reserve.
func (n *Node) AddLeased(now limit.Instant, key limit.Key, rule *Rule, tokens limit.Amount, h *Hold) {
	sh := n.shardOf(key)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	r := n.use(now, sh, key, rule)
	if r.waitUntil == 0 {
		r.waitUntil = now.Add(leaseWait)
	}
	if h != nil {
		n.addHold(now, sh, r, rule, tokens, h)
	} else {
		n.add(now, sh, r, rule, tokens)
	}
}

// AppendUndelivered appends the entries of this process whose latest version the owner may lack, for Merge. It
// returns a stamp for Delivered, or false if the entries need more than room bytes.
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

// Delivered notes that the owner has the entries of AppendUndelivered.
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

// Merge adds entries that a peer has sent in a frame of another protocol.
func (n *Node) Merge(now limit.Instant, from int32, b []byte) error {
	for r := wire.NewReader(b); r.Len() > 0; {
		var key limit.Key
		key, n.received.entries = n.decoder.group(&r, n.received.entries[:0])
		if r.Failed() {
			return ErrMalformed
		}
		if len(n.received.entries) == 0 {
			continue
		}
		sh := n.shardOf(key)
		sh.mu.Lock()
		n.merge(now, sh, n.open(now, sh, key, n.received.entries[0].rule), n.received.entries, from)
		sh.mu.Unlock()
	}
	return nil
}
