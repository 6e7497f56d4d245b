package fair

import (
	"math"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Slots divides a number of requests in flight among clients. The zero value is ready. It is not safe
// for concurrent use.
//
// The owner cannot take a lent slot back before its request ends. So it does not lend:
//   - as many slots as the free clients recently needed together;
//   - as many as a client with a minimum needed in the last minute or two, up to its minimum;
//   - a few for clients that keep being denied, see queue.
//
// The clients that are held back divide the rest.
type Slots struct {
	rule         *Rule // of the last call to Admits
	clients      map[limit.Key]slotClient
	active, held []float64 // numbers of clients, by variant
	queue        queue

	inUse, heldInUse int // slots of all clients, and of those that are held back
	kept             int // sum of slotClient.kept

	// peaks are the most slots that free clients needed, in this period and in the previous one.
	// They include the kept slots.
	peaks   [2]int
	period  limit.Instant // when this one began; it lasts slotMemory
	periods int           // since the start
}

type slotClient struct {
	inUse int32

	// peaks are the most slots of its minimum that the client needed, in the current span of
	// minimumPeriods and in the previous one.
	peaks [2]int32

	// starving is the number of periods, including this one, for which the client counts as waiting
	// for its part. It is 0 after an admitted request.
	starving uint8

	variant       uint16
	held, queued  bool
	asked, denied bool // in this period
}

// kept returns the slots of the client's minimum that are not in use, and must not be lent.
func (c *slotClient) kept() int { return int(max(0, max(c.peaks[0], c.peaks[1])-c.inUse)) }

// update changes a client, and all sums with it.
func (s *Slots) update(key limit.Key, change func(*slotClient)) {
	c, known := s.clients[key]
	if known {
		s.sum(c, -1)
	} else if s.clients == nil {
		s.clients = map[limit.Key]slotClient{}
	}
	change(&c)
	s.clients[key] = c
	s.sum(c, 1)
	s.peaks[0] = max(s.peaks[0], s.inUse-s.heldInUse+s.kept)
}

func (s *Slots) sum(c slotClient, sign int) {
	for int(c.variant) >= len(s.active) {
		s.active, s.held = append(s.active, 0), append(s.held, 0)
	}
	s.active[c.variant] += float64(sign)
	s.inUse += sign * int(c.inUse)
	s.kept += sign * c.kept()
	if c.held {
		s.held[c.variant] += float64(sign)
		s.heldInUse += sign * int(c.inUse)
	}
}

// Add counts slots that a client takes, or with a negative n returns.
func (s *Slots) Add(key limit.Key, variant uint16, n int) {
	s.update(key, func(c *slotClient) { c.inUse, c.variant, c.asked = c.inUse+int32(n), variant, true })
}

// Admits reports whether a client may take another slot, and remembers its demand.
func (s *Slots) Admits(r *Rule, key limit.Key, variant uint16) bool {
	s.setRule(r)
	minimum := int32(r.class(variant).Minimum)
	s.update(key, func(c *slotClient) { c.variant, c.asked = variant, true })
	if s.Free(r, key, variant) == 0 {
		s.deny(r, key, minimum)
		return false
	}
	s.update(key, func(c *slotClient) {
		if c.queued {
			s.queue.remove(key)
		}
		c.starving, c.queued = 0, false
		c.peaks[0] = min(minimum, max(c.peaks[0], c.inUse+1))
	})
	return true
}

// deny remembers the demand of a denied request.
func (s *Slots) deny(r *Rule, key limit.Key, minimum int32) {
	c, peak := s.clients[key], s.peak()
	part := s.part(r, c.variant)
	switch {
	case c.held:
	case c.inUse < part: // its slot is lent: keep the next one that returns
		s.peaks[0] = min(peak+1, int(r.Total)+1)
	default:
		s.peaks = [2]int{s.peaks[0] - int(c.inUse), s.peaks[1] - int(c.inUse)}
	}
	s.update(key, func(c *slotClient) {
		c.peaks[0] = min(minimum, c.inUse+int32(c.kept())+1)
		if c.inUse >= part {
			c.held, c.denied = true, true
		}
		if c.inUse >= max(1, part) {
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
		if minimum := int32(r.class(c.variant).Minimum); max(c.peaks[0], c.peaks[1]) > minimum {
			s.update(key, func(c *slotClient) { c.peaks = [2]int32{minimum, 0} })
		}
	}
}

// Free returns how many more slots a client may take.
func (s *Slots) Free(r *Rule, key limit.Key, variant uint16) int {
	c, share := s.clients[key], r.Share(variant, s.level(r))
	allowed := wholeSlots(share)
	if !c.held || s.heldInUse < int(r.Total)-s.peak() { // the fractions of the shares leave a slot
		allowed = int32(math.Ceil(share))
	}
	idle := int(r.Total) - s.inUse
	available := max(idle-s.kept+c.kept(), min(idle, c.kept()))
	head := s.queue.head(r)
	if i := slices.Index(head, key); i >= 0 { // it leaves the slots of the clients before it
		allowed, head = max(1, allowed), head[:i]
	}
	if len(head) > 0 { // reservations do not keep a client from its part
		available = max(available-len(head), min(available, int(s.part(r, variant)-c.inUse)))
	}
	return max(0, min(int(allowed-c.inUse), available))
}

// part returns the whole slots that a client is guaranteed.
func (s *Slots) part(r *Rule, variant uint16) int32 {
	return wholeSlots(r.Share(variant, r.levelFor(r.Total, s.active)))
}

// wholeSlots rounds a share down, but not because of a rounding error.
func wholeSlots(share float64) int32 { return int32(share + 1e-9) }

func (s *Slots) peak() int { return max(s.peaks[0], s.peaks[1]) }

func (s *Slots) level(r *Rule) float64 {
	guaranteed, rest := r.levelFor(r.Total, s.active), r.Total-float64(s.peak())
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
	s.period, s.peaks, s.periods = now, [2]int{0, s.peaks[0]}, s.periods+1
	for key, c := range s.clients {
		if c.inUse == 0 && !c.asked && c.kept() == 0 && c.starving <= 1 {
			s.sum(c, -1)
			delete(s.clients, key)
			continue
		}
		s.update(key, s.age)
	}
	if s.rule != nil {
		s.queue.expire(s.rule, s.inUse+s.kept < int(s.rule.Total), func(key limit.Key) bool { return !s.clients[key].queued })
	}
	return len(s.clients) > 0
}

// age moves a client to the next period.
func (s *Slots) age(c *slotClient) {
	c.held, c.asked, c.denied = c.denied, false, false
	c.starving = max(1, c.starving) - 1
	c.queued = c.queued && c.starving > 0
	if s.periods%minimumPeriods == 0 {
		c.peaks = [2]int32{0, c.peaks[0]}
	}
}

// Status describes the capacity.
func (s *Slots) Status(r *Rule) Status {
	return Status{
		Total: r.Total, Used: float64(s.inUse), Level: s.level(r), Guaranteed: r.levelFor(r.Total, s.active),
		Active: sumOf(s.active), HeldBack: sumOf(s.held),
	}
}
