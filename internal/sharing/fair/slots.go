package fair

import (
	"math"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// Slots divides a number of requests in flight among clients. The zero value is ready. It is not safe
// for concurrent use.
//
// The owner cannot take a lent slot back before its request ends. So it does not lend:
//   - as many slots as the free clients recently needed together;
//   - the minimum of a client that has asked in the last minute;
//   - a few for clients that keep being denied, see queue.
//
// The clients that are held back divide the rest.
type Slots struct {
	rule         *Rule // of the last call to Admits
	clients      map[limit.Key]slotClient
	active, held []float64 // numbers of clients, by variant
	inUseBy      []int     // slots, by variant
	queue        queue

	inUse, heldInUse int // slots of all clients, and of those that are held back
	kept             int // sum of slotClient.kept

	// peaks are the most slots that free clients needed, in this period and in the previous one.
	// They include the kept slots.
	peaks  [2]int
	period limit.Instant // when this one began; it lasts slotMemory
}

type slotClient struct {
	inUse   int32
	minimum int32 // 0 once the client is no longer active

	// These have the periods of Slots.peaks. Others is the most that the client has seen Slots.peaks exceed
	// its own peak by. It remembers what the other clients need when a burst of this one hides that.
	peaks, others [2]int32

	quiet uint8 // periods since it last asked or had a slot, up to minimumPeriods

	// starving is the number of periods, including this one, for which the client counts as waiting
	// for its part. It is 0 after an admitted request.
	starving uint8

	variant       uint16
	held, queued  bool
	asked, denied bool // in this period
}

// kept returns the slots of the client's minimum that are not in use, and must not be lent.
func (c *slotClient) kept() int { return int(max(0, c.minimum-c.inUse)) }

func (c *slotClient) peak() int32 { return max(c.peaks[0], c.peaks[1]) }

// update changes a client, and all sums with it.
func (s *Slots) update(key limit.Key, change func(*slotClient)) {
	c, known := s.clients[key]
	if known {
		s.sum(c, -1)
	} else if s.clients == nil {
		s.clients = map[limit.Key]slotClient{}
	}
	change(&c)
	c.peaks[0] = max(c.peaks[0], c.inUse, c.minimum)
	s.clients[key] = c
	s.sum(c, 1)
	s.peaks[0] = max(s.peaks[0], s.inUse-s.heldInUse+s.kept)
}

func (s *Slots) sum(c slotClient, sign int) {
	for int(c.variant) >= len(s.active) {
		s.active = append(s.active, 0)
		s.held = append(s.held, 0)
		s.inUseBy = append(s.inUseBy, 0)
	}
	s.active[c.variant] += float64(sign)
	s.inUse += sign * int(c.inUse)
	s.inUseBy[c.variant] += sign * int(c.inUse)
	s.kept += sign * c.kept()
	if c.held {
		s.held[c.variant] += float64(sign)
		s.heldInUse += sign * int(c.inUse)
	}
}

// Add counts slots that a client takes, or with a negative n returns.
func (s *Slots) Add(key limit.Key, variant uint16, n int) {
	s.update(key, func(c *slotClient) {
		c.inUse += int32(n)
		c.variant = variant
		c.asked = true
	})
}

// Renumber changes the variants of the clients after an edit has moved overrides.
func (s *Slots) Renumber(newVariant func(uint16) uint16) {
	for key, c := range s.clients {
		if to := newVariant(c.variant); to != c.variant {
			s.update(key, func(c *slotClient) { c.variant = to })
		}
	}
}

// Admits reports whether a client may take another slot, and remembers its demand.
func (s *Slots) Admits(r *Rule, key limit.Key, variant uint16) bool {
	s.setRule(r)
	s.update(key, func(c *slotClient) {
		c.others[0] = max(c.others[0], int32(s.peak())-c.peak())
		c.variant = variant
		c.asked = true
		c.minimum = int32(r.Class(variant).Minimum)
	})
	if s.Free(r, key, variant) == 0 {
		s.deny(r, key)
		return false
	}
	s.update(key, func(c *slotClient) {
		if c.queued {
			s.queue.remove(key)
		}
		c.starving = 0
		c.queued = false
	})
	return true
}

// deny remembers the demand of a denied request.
func (s *Slots) deny(r *Rule, key limit.Key) {
	c := s.clients[key]
	greedy := c.inUse >= max(1, wholeSlots(s.part(r, c.variant))) // in a crowd, a part is less than a slot
	switch {
	case c.held:
	case greedy: // from now on, the peaks count only the others
		for i, peak := range s.peaks {
			s.peaks[i] = max(peak-int(c.inUse), min(peak, int(c.others[i])))
		}
	default: // its slot is lent: keep the next one that returns
		s.peaks[0] = min(s.peak()+1, int(r.Total)+1)
	}
	s.update(key, func(c *slotClient) {
		if greedy {
			c.held = true
			c.denied = true
			return
		}
		if !c.queued && c.starving > 0 && c.starving < starvingPeriods { // also denied in an earlier period
			c.queued = s.queue.push(key)
		}
		c.starving = starvingPeriods
	})
}

// setRule stops keeping slots for minimums that a new policy has lowered.
func (s *Slots) setRule(r *Rule) {
	if r == s.rule {
		return
	}
	s.rule = r
	for key, c := range s.clients {
		if minimum := int32(r.Class(c.variant).Minimum); c.minimum > minimum {
			s.update(key, func(c *slotClient) { c.minimum = minimum })
		}
	}
}

// Free returns how many more slots a client may take.
func (s *Slots) Free(r *Rule, key limit.Key, variant uint16) int {
	c := s.clients[key]
	share := r.Share(variant, s.level(r))
	allowed := max(1, wholeSlots(share))                // in a crowd, slots would otherwise stay idle while all clients are held back
	if !c.held || s.heldInUse < int(r.Total)-s.peak() { // the fractions of the shares leave a slot
		allowed = int32(math.Ceil(share))
	}
	idle := int(r.Total) - s.inUse
	available := max(idle-s.kept+c.kept(), min(idle, c.kept()))
	if !c.held {
		allowed = min(allowed, s.burstLimit(r, &c, variant))
	}
	head := s.queue.head(r)
	if i := slices.Index(head, key); i >= 0 { // it leaves the slots of the clients before it
		head = head[:i]
	}
	if len(head) > 0 { // reservations do not keep a client from its part
		available = max(available-len(head), min(available, int(wholeSlots(s.part(r, variant))-c.inUse)))
	}
	return max(0, min(int(allowed-c.inUse), available))
}

// InUse returns the slots of a client.
func (s *Slots) InUse(key limit.Key) int { return int(s.clients[key].inUse) }

// InUseBy returns the slots of all clients with a variant.
func (s *Slots) InUseBy(variant uint16) int {
	if int(variant) >= len(s.inUseBy) {
		return 0
	}
	return s.inUseBy[variant]
}

// IsBelowPart reports whether a client could take another slot within what it is guaranteed.
func (s *Slots) IsBelowPart(r *Rule, key limit.Key, variant uint16) bool {
	return s.clients[key].inUse < wholeSlots(s.part(r, variant))
}

// Unavailable returns the slots that a client cannot take: those in use, and those that belong to the shares of others.
func (s *Slots) Unavailable(r *Rule, key limit.Key, variant uint16) int {
	return int(r.Total) - s.Free(r, key, variant)
}

// LevelOf returns the water level at which the slots of a client are its share.
func (s *Slots) LevelOf(r *Rule, key limit.Key, variant uint16) float64 {
	return float64(s.InUse(key)) / r.Class(variant).Weight
}

// burstLimit returns the most slots that a free client may have. The water level does not restrain such a
// client, so without this limit it could borrow the slots that are kept for the other free clients.
func (s *Slots) burstLimit(r *Rule, c *slotClient, variant uint16) int32 {
	own := max(int32(math.Ceil(s.part(r, variant))), c.peak(), c.peaks[1]+slotGrowth)
	others := min(s.peak(), int(max(c.others[0], c.others[1])))
	return max(own, int32(int(r.Total)-s.heldInUse-others))
}

// part returns the slots that a client is guaranteed.
func (s *Slots) part(r *Rule, variant uint16) float64 {
	return r.Share(variant, r.levelFor(r.Total, s.active))
}

// wholeSlots rounds a share down, but not because of a rounding error.
func wholeSlots(share float64) int32 { return int32(share + 1e-9) }

func (s *Slots) peak() int { return max(s.peaks[0], s.peaks[1]) }

func (s *Slots) level(r *Rule) float64 {
	guaranteed := r.levelFor(r.Total, s.active)
	rest := r.Total - float64(s.peak())
	if rest < 0 {
		return guaranteed
	}
	return max(guaranteed, r.levelFor(rest, s.held))
}

// Expire forgets old demand. It reports whether any client is left.
func (s *Slots) Expire(now limit.Instant) bool {
	if now.Sub(s.period) < slotMemory {
		return true
	}
	s.period = now
	s.peaks = [2]int{0, s.peaks[0]}
	for key, c := range s.clients {
		if c.inUse == 0 && !c.asked && c.kept() == 0 && c.starving <= 1 {
			s.sum(c, -1)
			delete(s.clients, key)
			continue
		}
		s.update(key, (*slotClient).age)
	}
	if s.rule != nil {
		s.queue.expire(s.rule, s.inUse+s.kept < int(s.rule.Total), func(key limit.Key) bool { return !s.clients[key].queued })
	}
	return len(s.clients) > 0
}

// age moves a client to the next period.
func (c *slotClient) age() {
	c.quiet = min(c.quiet+1, minimumPeriods)
	if c.asked || c.inUse > 0 {
		c.quiet = 0
	}
	if c.quiet == minimumPeriods {
		c.minimum = 0
	}
	c.held = c.denied
	c.asked = false
	c.denied = false
	c.starving = max(1, c.starving) - 1
	c.queued = c.queued && c.starving > 0
	c.peaks = [2]int32{0, c.peaks[0]}
	c.others = [2]int32{0, c.others[0]}
}

// Status describes the capacity.
func (s *Slots) Status(r *Rule) Status {
	return Status{
		Total: r.Total, Used: float64(s.inUse), Level: s.level(r), Guaranteed: r.levelFor(r.Total, s.active),
		Active: sumOf(s.active), HeldBack: sumOf(s.held),
	}
}
