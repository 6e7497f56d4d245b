package policy

import (
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// The bounds of the caches of a snapshot, in bytes. Each holds about ten thousand ordinary routes. With more routes in use,
// some requests allocate, and take a few microseconds longer.
const (
	maxJoinedMemory   = 8 << 20
	maxResolvedMemory = 4 << 20
)

// join returns a domain with the limits of several targets, each limit once, and the memory that it adds to them.
func join(targets []*Domain) (d *Domain, bytes int) {
	const domainBytes = 640
	d = &Domain{attached: true}
	var all, enforced []expression.Lookup
	var readers []headerReader
	for _, part := range targets {
		if rest := without(part, d.Limits); rest != part {
			part = rest
			bytes += domainBytes
			for _, l := range rest.Limits {
				bytes += memberBytes + int(l.indexMemory())
			}
		}
		d.Parts = append(d.Parts, part)
		d.Limits = slices.Concat(d.Limits, part.Limits)
		d.hasSlots = d.hasSlots || part.hasSlots
		d.refusesRefunds = d.refusesRefunds || part.refusesRefunds
		d.readsBodies = d.readsBodies || part.readsBodies
		all = append(all, part.lookups...)
		enforced = append(enforced, part.enforcedLookups...)
		readers = append(readers, part.headerReaders()...)
	}
	d.setLookups(all, enforced, readers)
	return d, bytes + domainBytes + 8*len(d.Limits) + lookupBytes*len(all)
}

// without returns a domain that lacks some limits, because their policy has several of the targets. That is usually d itself.
func without(d *Domain, limits []*CompiledLimit) *Domain {
	repeated := func(l *CompiledLimit) bool { return slices.Contains(limits, l) }
	if !slices.ContainsFunc(d.Limits, repeated) {
		return d
	}
	rest := &Domain{attached: true, Limits: slices.DeleteFunc(slices.Clone(d.Limits), repeated), refusesRefunds: d.refusesRefunds}
	rest.finish()
	return rest
}

// cache is a map of bounded size. It is safe for concurrent use. The zero value is ready.
type cache[K comparable, V any] struct {
	mu      sync.RWMutex
	entries map[K]cached[V] // guarded by mu
	bytes   int             // guarded by mu
}

type cached[V any] struct {
	value V
	bytes int
}

func (c *cache[K, V]) get(key K) (V, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e, ok := c.entries[key]
	return e.value, ok
}

// put adds a value of some bytes, and evicts arbitrary others to stay within maxBytes.
func (c *cache[K, V]) put(key K, value V, bytes, maxBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[K]cached[V]{}
	}
	for other, e := range c.entries {
		if c.bytes+bytes <= maxBytes {
			break
		}
		c.bytes -= e.bytes
		delete(c.entries, other)
	}
	c.bytes += bytes - c.entries[key].bytes
	c.entries[key] = cached[V]{value, bytes}
}
