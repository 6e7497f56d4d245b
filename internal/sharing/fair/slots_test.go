package fair

import (
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// step is the resolution of a slotSim.
const step = 10 * limit.Millisecond

// slotSim runs clients against one Slots in virtual time.
type slotSim struct {
	Slots
	t      *testing.T
	rule   *Rule
	random *rand.Rand
	now    limit.Instant
	events map[limit.Instant][]func()
	names  uint64

	busySteps, steps int // slots in use, summed over the steps
}

// newSlotSim returns a capacity whose variant 1 has a minimum.
func newSlotSim(t *testing.T, seed uint64, total, minimum float64) *slotSim {
	return &slotSim{
		t: t, rule: &Rule{Total: total, Classes: []Class{{Weight: 1}, {Weight: 1, Minimum: minimum}}},
		random: rand.New(rand.NewPCG(seed, 0)), now: limit.Instant(limit.Hour), events: map[limit.Instant][]func(){},
	}
}

func (s *slotSim) after(d limit.Span, f func()) {
	at := s.now.Add(max(step, d/step*step))
	s.events[at] = append(s.events[at], f)
}

// run advances the time, and returns the mean utilization, from 0 to 1.
func (s *slotSim) run(d limit.Span) float64 {
	s.busySteps = 0
	s.steps = 0
	for end := s.now.Add(d); s.now < end; s.now = s.now.Add(step) {
		s.Expire(s.now)
		for _, f := range s.events[s.now] {
			f()
		}
		delete(s.events, s.now)
		if s.inUse > int(s.rule.Total) || len(s.queue.keys) > maxQueue {
			s.t.Fatalf("%d slots are in use, and %d clients are queued", s.inUse, len(s.queue.keys))
		}
		s.busySteps += s.inUse
		s.steps++
	}
	return float64(s.busySteps) / float64(s.steps) / s.rule.Total
}

func (s *slotSim) newClient() limit.Key {
	s.names++
	return limit.Key{Lo: s.names}
}

// request reports whether a request is admitted. It then takes 100 to 500 ms, and calls done.
func (s *slotSim) request(key limit.Key, variant uint16, done func()) bool {
	if !s.Admits(s.rule, key, variant) {
		return false
	}
	s.Add(key, variant, 1)
	s.after(100*limit.Millisecond+limit.Span(s.random.Int64N(int64(400*limit.Millisecond))), func() {
		s.Add(key, variant, -1)
		done()
	})
	return true
}

// busy sends one request right after the other, and repeats a denied one at once.
func (s *slotSim) busy(key limit.Key) {
	if !s.request(key, 0, func() { s.busy(key) }) {
		s.after(step, func() { s.busy(key) })
	}
}

// retry sends a request up to so many times, a second apart as Retry-After says.
func (s *slotSim) retry(key limit.Key, variant uint16, attempts int, admitted *bool) {
	*admitted = s.request(key, variant, func() {})
	if !*admitted && attempts > 1 {
		s.after(limit.Second, func() { s.retry(key, variant, attempts-1, admitted) })
	}
}

func TestANewcomerGetsASlotAmongBusyClients(t *testing.T) {
	for _, c := range []struct {
		slots, clients int
		minimum        float64
		attempts       int
	}{{1, 1, 0, 5}, {4, 4, 0, 5}, {4, 4, 2, 2}, {4, 12, 0, 8}, {50, 200, 0, 8}} {
		for seed := range uint64(20) {
			s := newSlotSim(t, seed, float64(c.slots), c.minimum)
			for range c.clients {
				s.busy(s.newClient())
			}
			s.run(5*limit.Second + limit.Span(seed)*70*limit.Millisecond)
			admitted := false
			s.retry(s.newClient(), 1, c.attempts, &admitted)
			s.run(limit.Span(c.attempts) * limit.Second)
			if !admitted {
				t.Errorf("%+v, seed %d: the newcomer got no slot", c, seed)
			}
		}
	}
}

// Slots are idle while they are reserved, and while they are kept for the newcomers that got one.
func TestClientsThatGiveUpLeaveFewSlotsIdle(t *testing.T) {
	for _, c := range []struct {
		slots, attempts int
		want            float64
	}{{1, 1, .99}, {4, 1, .99}, {1, 3, .65}, {4, 3, .9}, {50, 3, .9}} {
		s := newSlotSim(t, 1, float64(c.slots), 0)
		for range c.slots {
			s.busy(s.newClient())
		}
		var arrive func()
		arrive = func() {
			s.retry(s.newClient(), 0, c.attempts, new(bool))
			s.after(2*step, arrive)
		}
		arrive()
		got := s.run(2 * limit.Minute)
		t.Logf("%+v: the utilization is %.3f", c, got)
		if got < c.want {
			t.Errorf("%+v: the utilization is too low", c)
		}
		admitted := false
		s.retry(s.newClient(), 0, 20, &admitted)
		s.run(20 * limit.Second)
		if !admitted {
			t.Errorf("%+v: a client that keeps trying got no slot", c)
		}
	}
}

func TestTheQueueIsBounded(t *testing.T) {
	s := newSlotSim(t, 1, 1, 0)
	for range 2 * maxQueue {
		s.retry(s.newClient(), 0, 4, new(bool))
	}
	s.run(3 * limit.Second)
	if len(s.queue.keys) < maxQueue-1 {
		t.Errorf("%d clients are queued, want a full queue", len(s.queue.keys))
	}
	s.run(10 * limit.Second)
	if len(s.queue.keys)+len(s.clients) > 0 {
		t.Errorf("%d clients are queued and %d known after all have left", len(s.queue.keys), len(s.clients))
	}
}

// A client with a minimum of 4 sends some parallel requests every 4 s, and never retries.
func TestTheSlotsOfAMinimumAreNotLent(t *testing.T) {
	for _, parallel := range []int{1, 4} {
		s := newSlotSim(t, 1, 12, 4)
		greedy := []limit.Key{s.newClient(), s.newClient()}
		checkout := s.newClient()
		for i := range 40 {
			s.busy(greedy[i%2])
		}
		s.run(5 * limit.Second)
		for round := range 50 {
			for range parallel {
				if !s.request(checkout, 1, func() {}) && round > 0 {
					t.Fatalf("%d at a time: a request of round %d is denied", parallel, round)
				}
			}
			if got, want := 12*s.run(4*limit.Second), 12.-4; got < want-.5 {
				t.Fatalf("%d at a time: %.1f slots are in use in round %d, want %v", parallel, got, round, want)
			}
		}
		s.run(limit.Minute + 3*limit.Second)
		if got := s.run(limit.Second); got < .99 {
			t.Errorf("%d at a time: the utilization is %.2f a minute after the last request", parallel, got)
		}
	}
}

func TestARemovedMinimumKeepsNoSlots(t *testing.T) {
	s := newSlotSim(t, 1, 4, 4)
	for range 4 {
		s.request(limit.Key{Hi: 1}, 1, func() {})
	}
	s.run(5 * limit.Second)
	s.rule = newSlotSim(t, 1, 4, 0).rule
	if !s.request(s.newClient(), 0, func() {}) {
		t.Error("another client is denied")
	}
}

// take asks for n slots at once, and returns how many the client gets. It keeps them.
func (s *slotSim) take(key limit.Key, variant uint16, n int) (got int) {
	for range n {
		if s.Admits(s.rule, key, variant) {
			s.Add(key, variant, 1)
			got++
		}
	}
	return got
}

// use is take for requests that end at once.
func (s *slotSim) use(key limit.Key, variant uint16, n int) int {
	got := s.take(key, variant, n)
	s.Add(key, variant, -got)
	return got
}

func TestANewcomerDoesNotBorrowTheSlotsOfASteadyClient(t *testing.T) {
	for rounds := 1; rounds < 30; rounds++ { // so that it arrives at any time of a period
		s := newSlotSim(t, 1, 20, 0)
		steady, batch := s.newClient(), s.newClient()
		for range rounds {
			s.use(steady, 0, 4)
			s.run(100 * limit.Millisecond)
		}
		if got := s.take(batch, 0, 30); got != 16 {
			t.Errorf("after %d rounds, the newcomer gets %d slots, want 16", rounds, got)
		}
		if got := s.use(steady, 0, 4); got != 4 {
			t.Errorf("after %d rounds, the steady client gets %d of its 4 slots", rounds, got)
		}
		s.run(2 * slotMemory)
		if got := s.take(batch, 0, 30); got != 4 {
			t.Errorf("after %d rounds, the newcomer gets %d of the 4 slots of a client that has left", rounds, got)
		}
	}
}

func TestAnActiveClientFindsItsWholeMinimum(t *testing.T) {
	s := newSlotSim(t, 1, 20, 10)
	checkout := s.newClient()
	greedy := s.newClient()
	borrowed := 0
	for range 20 {
		s.use(checkout, 1, 1)
		borrowed += s.take(greedy, 0, 2)
		s.run(100 * limit.Millisecond)
	}
	s.run(55 * limit.Second)
	borrowed += s.take(greedy, 0, 20)
	if got := s.take(checkout, 1, 10); got != 10 || borrowed != 10 {
		t.Errorf("the client with a minimum of 10 gets %d slots, and the greedy one %d", got, borrowed)
	}
}

func TestADenialInACrowdReservesNoShare(t *testing.T) {
	for _, crowd := range []int{2, 25} {
		s := newSlotSim(t, 1, 20, 0)
		for range crowd {
			s.use(s.newClient(), 0, 1)
		}
		greedy, other := s.newClient(), s.newClient()
		borrowed := s.take(greedy, 0, 30)
		rest := s.take(other, 0, 20-borrowed)
		for range 4 {
			if s.take(s.newClient(), 0, 1) > 0 {
				t.Fatalf("beside %d clients, a slot is left after %d and %d are taken", crowd, borrowed, rest)
			}
		}
		s.Add(greedy, 0, -borrowed)
		s.Add(other, 0, -rest)
		// At most the small clients' peak stays idle, and one slot for each denial.
		if got := s.take(greedy, 0, 30); got < 20-2-4 {
			t.Errorf("beside %d clients, the greedy one gets %d of 20 idle slots", crowd, got)
		}
	}
}
