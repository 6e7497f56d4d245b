package hold_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

const (
	most        = 20
	slotTimeout = 3 * sec
)

// counter is a counter whose slots callers take.
var counter = limit.Key{Hi: 77, Lo: 5}

// crowd takes slots of one counter at any node, and counts those in use.
type crowd struct {
	*pool
	inUse, highest, taken int
	number                uint64
	going                 bool
}

func (c *crowd) anyNode() *member {
	for {
		if m := c.nodes[c.world.Rand().IntN(len(c.nodes))]; !m.down {
			return m
		}
	}
}

// visitor is one caller. It takes a slot, keeps it for a while and returns it, again and again.
type visitor struct {
	*crowd
	at     *member
	ask    hold.Ask
	began  limit.Instant
	gone   bool // the patience for this Ask is over
	asking bool
}

func (v *visitor) start() {
	if !v.going {
		return
	}
	v.number++
	v.at = v.anyNode()
	v.ask = hold.Ask{Op: hold.Take, Hold: hold.Slot(counter, v.number), Number: v.number<<8 | 2, Timeout: slotTimeout, Most: most}
	v.gone = false
	v.asking = true
	v.began = v.world.Now()
	number := v.number
	v.world.At(v.world.Now().Add(50*limit.Millisecond), func() {
		if v.asking && v.ask.Number == number<<8|2 {
			v.gone = true
			v.asking = false
			v.world.At(v.world.Now().Add(slotTimeout+sec), v.start) // its slot may be in use until then
		}
	})
	v.try()
}

// Wake implements hold.Waiter.
func (v *visitor) Wake() { v.world.At(v.world.Now(), v.try) }

func (v *visitor) try() {
	if v.gone || !v.asking || v.at.down {
		return
	}
	switch v.at.node.Do(v.at.now(), v.ask, v) {
	case hold.Waiting:
		return
	case hold.Done:
		v.asking = false
		v.visit()
	default:
		v.asking = false
		v.world.At(v.world.Now().Add(30*limit.Millisecond), v.start)
	}
}

// visit keeps the slot for a while. A fifth of the callers dies, and the slot returns by itself.
func (v *visitor) visit() {
	v.inUse++
	v.taken++
	v.highest = max(v.highest, v.inUse)
	if v.world.Rand().IntN(5) == 0 {
		v.world.At(v.world.Now().Add(slotTimeout-v.at.now().Sub(v.began)), func() { v.inUse-- })
		v.world.At(v.world.Now().Add(slotTimeout+sec), v.start)
		return
	}
	v.world.At(v.world.Now().Add(limit.Span(v.world.Rand().Int64N(int64(sec)))), func() {
		v.inUse--
		m := v.anyNode()
		v.number++
		m.node.Do(m.now(), hold.Ask{Op: hold.Settle, Hold: v.ask.Hold, Number: v.number<<8 | 2}, nil)
		v.start()
	})
}

// Never more than the allowed number of slots is in use, also while nodes crash. Each slot of a
// caller that died is back a second after its timeout.
func TestSlots(t *testing.T) {
	for seed := range uint64(10) {
		c := &crowd{pool: newPool(t, seed, 5), going: true}
		for range 60 {
			v := &visitor{crowd: c}
			c.world.At(c.world.Now().Add(limit.Span(c.world.Rand().Int64N(int64(100*limit.Millisecond)))), v.start)
		}
		c.world.Run(5 * sec)
		c.nodes[seed%5].crash()
		c.world.Run(10 * sec)
		if c.highest != most {
			t.Errorf("seed %d: at most %d slots were in use, want %d", seed, c.highest, most)
		}
		c.going = false
		c.world.Run(slotTimeout + sec)
		for _, m := range c.nodes {
			if m.down {
				continue
			}
			for i := range most {
				if got := m.do(hold.Ask{Op: hold.Take, Hold: hold.Slot(counter, 1<<40+uint64(i)), Timeout: slotTimeout, Most: most}); got != hold.Done {
					t.Errorf("seed %d: slot %d is not back: %v", seed, i, got)
				}
			}
			if got := m.do(hold.Ask{Op: hold.Count, Hold: hold.Slot(counter, 0), Most: most}); got != hold.Full {
				t.Errorf("seed %d: %v with all slots in use, want Full", seed, got)
			}
			break
		}
		t.Logf("seed %d: %d slots taken", seed, c.taken)
	}
}
