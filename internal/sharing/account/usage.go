package account

import (
	"math"
	"slices"
	"sync"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
)

// Usage is the usage of a limit on this node.
type Usage struct {
	Active   int64 // counters now, including those known from reports of other nodes
	Admitted int64 // tokens, since the start
	Limited  int64 // denied tokens, since the start; a shadow limit counts those that it would have denied

	// AdmittedCalls and LimitedCalls count requests, since the start. If several limits of a policy
	// apply to a request, only one of them counts it, see Charge.Group.
	AdmittedCalls, LimitedCalls int64
}

func (u *Usage) add(o Usage) {
	u.Active += o.Active
	u.Admitted, u.Limited = addTokens(u.Admitted, o.Admitted), addTokens(u.Limited, o.Limited)
	u.AdmittedCalls += o.AdmittedCalls
	u.LimitedCalls += o.LimitedCalls
}

// addTokens adds two totals, which are not negative. It saturates.
func addTokens(a, b int64) int64 { return int64(min(uint64(a)+uint64(b), math.MaxInt64)) }

// count adds the tokens of a request, and the request itself if call is true. An admitted request
// without tokens does not count as a call: the caller only looks, and sends the real cost later.
// A denied one counts as one token, or a limit whose costs are known only afterwards would seem to deny nothing.
func (u *Usage) count(admitted bool, cost limit.Amount, call bool) {
	n := int64(max(0, cost))
	if admitted {
		u.Admitted = addTokens(u.Admitted, n)
		if call && n > 0 {
			u.AdmittedCalls++
		}
		return
	}
	if call {
		u.LimitedCalls++
		n = max(1, n)
	}
	u.Limited = addTokens(u.Limited, n)
}

// SetPrice makes the counter take a price instead of Cost. The usage still counts the former Cost.
func (c *Charge) SetPrice(price limit.Amount) {
	c.discount = c.Tokens() - price
	c.Cost = price
}

// SetCost sets Cost, and removes a price and a verdict.
func (c *Charge) SetCost(cost limit.Amount) {
	c.Cost = cost
	c.discount = 0
	c.asksOwner = false
	c.verdict = approval.Undecided
}

// Tokens returns the Cost from before SetPrice.
func (c *Charge) Tokens() limit.Amount { return c.Cost + c.discount }

// groupBit returns a bit for the group of a charge, or 0 for group 0.
func groupBit(c *Charge) uint64 { return 1 << (c.Group - 1) }

// deniedGroups returns the bits of all groups with a denied charge.
func deniedGroups(charges []Charge) (denied uint64) {
	for i := range charges {
		if c := &charges[i]; !c.takes() {
			denied |= groupBit(c)
		}
	}
	return denied
}

// usages has the recent usage of one shard by Ref. Groups are allocated at their first use, because most
// shards never use most of the rates in a long list of overrides. A group is whole cache lines,
// so that two shards never write to the same line.
type usages struct {
	groups    []*usageGroup
	allocated []uint32 // their positions
	oldest    int      // in allocated
	totals    *usageTotals
}

type usageGroup [8]Usage

const (
	usageGroupSize = int(unsafe.Sizeof(usageGroup{}))

	// maxGroups bounds the groups of a shard, because each meter with many clients would get one in every shard.
	// Larger: more memory. Smaller: with many meters in use, more requests take the lock of the totals.
	maxGroups = 256
)

// usageTotals has the usage that all shards have passed on, by Ref.
type usageTotals struct {
	mu    sync.Mutex // taken after that of a shard
	byRef []Usage
}

// of returns the usage of a meter. It is valid until the next call.
func (us *usages) of(ref Ref) *Usage {
	at := int(ref) / len(usageGroup{})
	if at < len(us.groups) {
		if g := us.groups[at]; g != nil {
			return &g[int(ref)%len(g)]
		}
	}
	return us.grow(ref)
}

// grow gives a meter a group: a new one, or else the oldest.
func (us *usages) grow(ref Ref) *Usage {
	at := int(ref) / len(usageGroup{})
	if more := at + 1 - len(us.groups); more > 0 {
		us.groups = append(us.groups, make([]*usageGroup, more)...)
	}
	if len(us.allocated) < maxGroups {
		us.groups[at] = new(usageGroup)
		us.allocated = append(us.allocated, uint32(at))
	} else {
		old := us.allocated[us.oldest]
		us.passOn(old)
		us.groups[at] = us.groups[old]
		us.groups[old] = nil
		us.allocated[us.oldest] = uint32(at)
		us.oldest = (us.oldest + 1) % maxGroups
	}
	return &us.groups[at][int(ref)%len(usageGroup{})]
}

// passOn moves the usage of some groups to the totals.
func (us *usages) passOn(positions ...uint32) {
	t := us.totals
	t.mu.Lock()
	defer t.mu.Unlock()
	if more := len(us.groups)*len(usageGroup{}) - len(t.byRef); more > 0 {
		t.byRef = append(t.byRef, make([]Usage, more)...)
	}
	for _, at := range positions {
		g := us.groups[at]
		for i := range g {
			t.byRef[int(at)*len(g)+i].add(g[i])
		}
		*g = usageGroup{}
	}
}

// bytes returns the memory of the usages.
func (us *usages) bytes() int64 {
	return int64(cap(us.groups)*pointerSize + len(us.allocated)*usageGroupSize + cap(us.allocated)*wordSize)
}

// usageByRef returns the usage of each meter, summed over the shards.
func (s *Store) usageByRef() []Usage {
	for i := range s.shards {
		sh := &s.shards[i]
		sh.mu.Lock()
		sh.usage.passOn(sh.usage.allocated...)
		sh.mu.Unlock()
	}
	s.totals.mu.Lock()
	defer s.totals.mu.Unlock()
	return slices.Clone(s.totals.byRef)
}

// takeUsage returns the usage of one meter as of the last usageByRef, and resets it.
func (s *Store) takeUsage(ref Ref) (u Usage) {
	s.totals.mu.Lock()
	defer s.totals.mu.Unlock()
	if int(ref) < len(s.totals.byRef) {
		u = s.totals.byRef[ref]
		s.totals.byRef[ref] = Usage{}
	}
	return u
}
