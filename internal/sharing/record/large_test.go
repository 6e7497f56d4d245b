package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// This file tests records that need several frames.

// reserveMany makes a record of ten frames at a node.
func (m *member) reserveMany(rule *Rule) (held int) {
	for ; held < 20*maxHolds; held++ {
		m.reserve(m.now(), key, rule, 1, hour, false)
	}
	return held
}

func TestALostLargeRecordIsSentAgainOnlyOnce(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := monthly(100_000)
	m := c.roles(key)[2]
	c.link = sim.Link{Loss: 1}
	held := m.reserveMany(rule)
	c.Run(routineDelay + 4*ackTimeout)
	c.link = goodLink
	before := m.host.Traffic().FramesOut
	c.Run(sec)
	if frames := m.host.Traffic().FramesOut - before; frames > 2*window {
		t.Errorf("%d frames after the link has recovered, want at most %d", frames, 2*window)
	}
	if b := c.roles(key)[0].Balance(c.Now(), key, rule); int(b.Held) != held {
		t.Errorf("the owner knows %d held tokens, want %d", b.Held, held)
	}
}

func TestThePartsOfAnAnswerMayArriveInAnyOrder(t *testing.T) {
	c := newCluster(t, 1, 4, goodLink)
	rule := monthly(100_000)
	all := c.roles(key)
	held := all[0].reserveMany(rule)
	c.Run(sec)
	c.link = sim.Link{Min: ms / 2, Max: 3 * ms}
	q := all[3].Fetch(c.Now(), key, nil)
	c.await("the Query has ended", queryTimeout, func() bool { return q.Result() != Waiting })
	if b := all[3].Balance(c.Now(), key, rule); q.Result() != Done || int(b.Held) != held {
		t.Errorf("result %d with %d held tokens, want Done and %d", q.Result(), b.Held, held)
	}
}
