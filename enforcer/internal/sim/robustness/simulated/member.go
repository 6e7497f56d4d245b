package simulated

import (
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/lifecycle"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// member is the membership of one start of a node. It follows membership.Membership, with the model in swim.go
// instead of memberlist.
type member struct {
	*node
	swim
	roster *membership.Roster
	gate   lifecycle.ViewGate

	rejoinPause limit.Span
	roundBegan  limit.Instant
	round       int  // of looking for missing members; it cancels the timers of earlier rounds
	joining     bool // that round waits for answers
	listIsNew   bool // discovery has sent a list since that round began
}

// newMember starts the membership of a node, which passes its views to forward.
func newMember(n *node, forward func(membership.View)) *member {
	self := membership.Member{Name: string(n.name()), Address: addressOf(n.number), Guest: n.role == robustness.Guest}
	m := &member{node: n, roster: membership.NewRoster(self), gate: lifecycle.ViewGate{Forward: forward}}
	m.startSWIM(self)
	n.machine.After(0, func() { m.list(n.cluster.endpoints()) })
	return m
}

func (m *member) clock() time.Time { return time.Unix(0, int64(m.machine.Now())) }

// list takes a list from discovery.
func (m *member) list(endpoints []discovery.Endpoint) {
	m.roster.List(endpoints, lifecycle.GossipPort)
	m.publish()
	m.gate.Release(endpoints)
	m.listIsNew = true
	if !m.joining {
		m.rejoin()
	}
}

// publish passes the view on if it has changed.
func (m *member) publish() {
	view, changed, nextChange := m.roster.View(m.clock())
	if !changed {
		return
	}
	m.gate.Changed(view)
	if !nextChange.IsZero() {
		m.machine.After(limit.Span(nextChange.Sub(m.clock())), m.publish)
	}
}

// rejoin begins a round of looking for missing members. The round ends when all have answered, or after a timeout.
func (m *member) rejoin() {
	m.rejoinPause = min(2*m.rejoinPause, limit.Span(membership.MaxRejoinPause))
	if m.listIsNew {
		m.rejoinPause = limit.Span(membership.MinRejoinPause)
	}
	targets := m.roster.Targets(m.round == 0, m.cluster.random.IntN)
	m.round++
	m.roundBegan = m.machine.Now()
	m.joining = true
	m.listIsNew = false
	round := m.round
	open := len(targets)
	end := func() {
		if m.round == round && m.joining {
			m.endRound()
		}
	}
	for _, address := range targets {
		m.exchange(address, func() {
			open--
			if open == 0 {
				end()
			}
		})
	}
	if open == 0 {
		end()
	}
	m.machine.After(limit.Span(membership.StreamTimeout), end)
}

// endRound schedules the next round.
func (m *member) endRound() {
	round := m.round
	pause := m.rejoinPause + m.cluster.upTo(m.rejoinPause/4)
	pause = max(0, pause-m.machine.Now().Sub(m.roundBegan))
	m.joining = false
	if m.listIsNew {
		pause = 0
	}
	m.machine.After(pause, func() {
		if m.round == round {
			m.rejoin()
		}
	})
}
