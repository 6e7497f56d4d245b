package record

import (
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// This file tests hand-overs of many records.

// slowLink makes a hand-over of manyRecords take some seconds.
var slowLink = sim.Link{Min: 10 * ms, Max: 10 * ms}

// fill gives some clients of a limit usage. They begin with the given number.
func (m *member) fill(rule *Rule, first, count int) {
	for i := range count {
		m.Add(m.now(), keyOf(first+i), rule, 1)
	}
}

// newFloodedPair returns the only node of a pool, with very many records of one limit, and a node that is about to join it.
func newFloodedPair(t *testing.T) (c *cluster, old, added *member) {
	c = newCluster(t, 1, 1, slowLink)
	old = c.members[0]
	old.fill(monthly(1000), 1000, manyRecords+1)
	c.Run(2 * activeTime)
	return c, old, c.boot("", nil)
}

func TestAHandOverSendsBansFirstAndAFloodedLimitLast(t *testing.T) {
	const bans, customers = 100, 500
	c, old, added := newFloodedPair(t)
	flooded := monthly(1000)
	paid := NewRule(2, 0, flooded.Params, true)
	ban := NewBan(3, hour, 0)
	old.SetBans(Bans{3: ban})
	old.fill(paid, 0, customers)
	for i := range bans {
		old.BanDenied(c.Now(), keyOf(customers+i), paid, ban)
	}
	c.Run(2 * activeTime) // records that are in use do not wait for the scan
	var order []uint64
	receive := c.Outbox(added.name)
	c.Attach(added.name, func(from string, data []byte) {
		if err := added.Receive(c.Now(), from, data, receive); err != nil {
			t.Fatal(err)
		}
		for _, e := range added.received.entries {
			order = append(order, e.rule.Limit)
		}
		added.Flush(c.Now(), receive)
	})
	c.sendViews()
	c.await("the hand-over has ended", minute, func() bool { return !added.HandingOver() })
	if got, want := slices.Compact(order), []uint64{ban.Limit, paid.Limit, flooded.Limit}; !slices.Equal(got, want) {
		t.Errorf("the limits arrive in the order %x, want %x", got[:min(len(got), 10)], want)
	}
	if added.Len() != old.Len() {
		t.Errorf("%d of %d records have arrived", added.Len(), old.Len())
	}
}

func TestOnlyAHandOverCountsAsProgress(t *testing.T) {
	c, old, added := newFloodedPair(t)
	c.sendViews()
	c.Run(sec)
	for _, m := range c.members {
		if idle := c.Now().Sub(m.MovedAt()); idle > 100*ms {
			t.Errorf("%s has seen no progress for %v", m.name, idle.Duration())
		}
	}

	c.Split([]string{added.name})
	stuckAt := c.Now().Add(slowLink.Max)
	c.Run(sec)
	if old.MovedAt() > stuckAt || added.MovedAt() > stuckAt {
		t.Error("a hand-over makes progress although its frames are lost")
	}

	c.Heal()
	c.await("the hand-over has ended", minute, func() bool { return !added.HandingOver() && !old.HandingOver() })
	endedAt := c.Now()
	old.fill(monthly(1000), 0, 100)
	c.Run(sec)
	if old.MovedAt() > endedAt || added.MovedAt() > endedAt {
		t.Error("new clients count as the progress of a hand-over")
	}
}

func TestAHandOverThatIsCutOffIsNoticed(t *testing.T) {
	for name, test := range map[string]struct {
		stops, returns bool
		endsAfterwards bool // soon after its return
		after          limit.Span
		isCutOff       bool
	}{
		"in the middle":           {stops: true, after: sec, isCutOff: true},
		"after its end":           {stops: true, after: 15 * sec},
		"right after its start":   {stops: true, after: briefHandOver / 2},
		"by a crash":              {after: sec}, // the other keeper takes over, as after any crash
		"by a pause of some time": {stops: true, returns: true, after: sec},
		"after a short return":    {stops: true, returns: true, endsAfterwards: true, after: sec, isCutOff: true},
	} {
		t.Run(name, func(t *testing.T) {
			c, old, added := newFloodedPair(t)
			old.leaving = test.stops
			c.sendViews()
			c.Run(test.after)
			if test.returns {
				old.isolate(returnTime / 2)
			} else {
				old.crash()
			}
			if test.endsAfterwards {
				c.Run(briefHandOver / 2)
				old.crash()
			}
			c.Run(detection + returnTime + ms)
			if isCutOff := added.CutOffAt(c.Now()) != 0; isCutOff != test.isCutOff {
				t.Errorf("it counts as cut off: %v, with %d of %d records", isCutOff, added.Len(), old.Len())
			}
		})
	}
}

// Without the answer, it would give a used-up client its whole quota.
func TestANewOwnerWaitsLongerForAPeerThatIsHandingOver(t *testing.T) {
	c, old, added := newFloodedPair(t)
	old.leaving = true
	c.Withhold(t, func(_, to string, data []byte) bool { return to == old.name && carries(data, kindQuery) })
	c.sendViews()
	c.Run(100 * ms)
	known := func() bool { return added.Known(c.Now(), key, exact(monthly(1000))) }
	known()
	c.Run(1500 * ms)
	if known() {
		t.Error("the new owner would grant while the old one still sends its records")
	}
	c.await("the key is known", maxQueryTime, known)
}

func TestAHandOverRestsWhileAcknowledgementsAreLate(t *testing.T) {
	var p pace
	now := start
	step := func(roundTrip limit.Span) {
		sentAt := now.Add(1)
		now = sentAt.Add(roundTrip)
		p.acknowledged(now, sentAt)
		p.stepped(now)
	}
	const distant = 80 * ms
	for range 100 {
		step(distant)
	}
	if p.nextAt != now {
		t.Errorf("it rests for %v because of the distance", p.nextAt.Sub(now).Duration())
	}
	for range 100 {
		step(distant + 2*lateAck)
	}
	if rest := p.nextAt.Sub(now); rest != maxRest {
		t.Errorf("it rests for %v while the peer is paused, want %v", rest.Duration(), maxRest.Duration())
	}
	for range 5 * restDecay {
		step(distant)
	}
	if p.nextAt != now {
		t.Errorf("it still rests for %v after the peer has recovered", p.nextAt.Sub(now).Duration())
	}
}
