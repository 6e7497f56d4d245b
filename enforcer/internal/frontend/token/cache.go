package token

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxTrusted is the number of cached tokens with a valid signature or review: about 12 MB.
	maxTrusted = 8192

	// maxUntrusted is the number of other cached tokens. They have their own room, because anyone can
	// make them.
	maxUntrusted = 256

	// sweepInterval is how often expired tokens leave the cache, if new ones arrive.
	sweepInterval = time.Minute
)

// The verdicts of the latest review that the API server has answered.
const (
	unreviewed int32 = iota
	valid
	invalid
)

// entry is what a Verifier knows about a token.
type entry struct {
	text    string
	account Account
	expires time.Time
	signed  bool // a key of the cluster has verified the signature

	verdict  atomic.Int32
	reviewAt atomic.Int64 // a call from this Unix time on, in nanoseconds, starts a review

	waitUntil time.Time     // calls wait for the first review until then
	reviewed  chan struct{} // closed when the first review has ended, or was not possible
	once      sync.Once
}

func (e *entry) endWait() { e.once.Do(func() { close(e.reviewed) }) }

// await waits for the first review.
func (e *entry) await(ctx context.Context, now time.Time) {
	if !now.Before(e.waitUntil) {
		return
	}
	timeout := time.NewTimer(e.waitUntil.Sub(now))
	defer timeout.Stop()
	select {
	case <-e.reviewed:
	case <-timeout.C:
	case <-ctx.Done():
	}
}

// cache holds tokens. When it is full, the namespace with the most tokens loses one. The zero value is
// empty.
type cache struct {
	mu      sync.RWMutex
	entries map[string]*entry
	groups  map[string]map[*entry]struct{} // by namespace, or untrusted
	sweepAt time.Time
}

// untrusted is the group of tokens whose namespace is only a claim.
const untrusted = ""

func (c *cache) get(text string) *entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.entries[text]
}

// add caches an entry. If another call was faster, it returns the entry of that call.
func (c *cache) add(e *entry, now time.Time) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached := c.entries[e.text]; cached != nil {
		return cached
	}
	if now.After(c.sweepAt) {
		c.sweepAt = now.Add(sweepInterval)
		for _, old := range c.entries {
			if now.After(old.expires) {
				c.removeLocked(old)
			}
		}
	}
	if e.signed {
		c.insertLocked(e, e.account.Namespace)
	} else {
		c.insertLocked(e, untrusted)
	}
	return e
}

// trust moves an entry to the group of its namespace.
func (c *cache) trust(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cached := c.entries[e.text]; cached != nil {
		c.removeLocked(cached)
	}
	c.insertLocked(e, e.account.Namespace)
}

func (c *cache) remove(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(e)
}

func (c *cache) insertLocked(e *entry, group string) {
	switch n := len(c.groups[untrusted]); {
	case group == untrusted && n >= maxUntrusted:
		c.evictLocked(untrusted)
	case group != untrusted && len(c.entries)-n >= maxTrusted:
		c.evictLocked(c.largestLocked())
	}
	if c.entries == nil {
		c.entries = map[string]*entry{}
		c.groups = map[string]map[*entry]struct{}{}
	}
	if c.groups[group] == nil {
		c.groups[group] = map[*entry]struct{}{}
	}
	c.entries[e.text] = e
	c.groups[group][e] = struct{}{}
}

// largestLocked returns the namespace with the most tokens.
func (c *cache) largestLocked() (largest string) {
	size := 0
	for namespace, group := range c.groups {
		if namespace != untrusted && len(group) > size {
			largest = namespace
			size = len(group)
		}
	}
	return largest
}

// evictLocked removes any entry of a group.
func (c *cache) evictLocked(group string) {
	for e := range c.groups[group] {
		c.removeLocked(e)
		return
	}
}

func (c *cache) removeLocked(e *entry) {
	if c.entries[e.text] != e {
		return
	}
	delete(c.entries, e.text)
	for _, group := range [...]string{untrusted, e.account.Namespace} {
		delete(c.groups[group], e)
		if len(c.groups[group]) == 0 {
			delete(c.groups, group)
		}
	}
}
