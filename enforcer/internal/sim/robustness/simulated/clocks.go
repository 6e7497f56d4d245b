package simulated

import (
	"errors"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
)

// This file has the clocks of a script with robustness.Clocks. The nodes have the real clock.Agreement, and ask each other as
// package membership does. In other scripts, a node decides by the clock of its machine.

// clocks is what a node has for that.
type clocks struct {
	offset    limit.Span // of its wall clock
	suspended limit.Span // the time that its monotonic clock has missed

	ownClock  *clock.Clock // nil in other scripts
	agreement *clock.Agreement
}

// Wall implements clock.Machine.
func (n *node) Wall() limit.Instant {
	offset := n.offset
	switch s := n.cluster.script.Clocks; {
	case n.role == robustness.Guest:
		offset = limit.Span(s.Guests) * limit.Millisecond
	case n.cluster.Now() < robustness.FirstCorrection:
		offset = limit.Span(s.First) * limit.Millisecond
	}
	return n.machine.Now().Add(offset)
}

// Monotonic implements clock.Machine.
func (n *node) Monotonic() limit.Span { return n.machine.Now().Sub(n.cluster.epoch) - n.suspended }

// now returns the time by which the node decides.
func (n *node) now() limit.Instant {
	if n.ownClock == nil {
		return n.machine.Now()
	}
	return n.ownClock.Now()
}

// SetClock implements robustness.Timekeeper.
func (c *Cluster) SetClock(number int, offset time.Duration) {
	c.node(number).offset = limit.Span(offset)
}

// Suspend implements robustness.Timekeeper.
func (c *Cluster) Suspend(number int, d time.Duration) {
	c.Pause(number, d)
	c.node(number).suspended += limit.Span(d) // nothing reads it during the pause
}

// TimeOf implements robustness.Timekeeper.
func (c *Cluster) TimeOf(number int) time.Duration {
	return c.node(number).now().Sub(c.epoch).Duration()
}

// startClock gives a node that starts a new clock. StoredAt is the time of the last change on its volume, or 0.
func (n *node) startClock(storedAt limit.Instant) {
	if n.cluster.script.Clocks != nil {
		n.ownClock = clock.On(n, storedAt)
		n.agreement = clock.NewAgreement(n.ownClock, string(n.name()), n.role == robustness.Guest)
	}
}

// withAgreedTime calls join once the clock of a starting node fits its pool.
func (n *node) withAgreedTime(join func()) {
	if n.agreement == nil {
		join()
		return
	}
	if _, listed := n.cluster.serving[n.number]; !listed {
		n.cluster.list(n)
	}
	var answers []clock.Sample
	for _, e := range n.cluster.endpoints() {
		if e.Name != n.address {
			n.askTime(e.Name, func(s clock.Sample) { answers = append(answers, s) })
		}
	}
	n.machine.After(3*lan.Max, func() {
		switch err := n.agreement.Join(answers); {
		case err == nil:
			join()
			n.keepTime()
		case errors.Is(err, clock.ErrRestart):
			n.exit()
			n.start(n.role)
		default:
			n.machine.After(clock.RetryInterval, func() { n.withAgreedTime(join) })
		}
	})
}

// askTime calls answered if the node at an address answers.
func (n *node) askTime(address string, answered func(clock.Sample)) {
	c := n.cluster
	i := slices.IndexFunc(c.nodes, func(o *node) bool { return o.address == address })
	if i < 0 || c.nodes[i].process == nil || !n.machine.Reaches(c.nodes[i].machine) {
		return
	}
	peer := c.nodes[i]
	asker := n.process
	s := clock.Sample{Asked: n.Monotonic()}
	peer.machine.After(lan.Min+c.upTo(lan.Max-lan.Min), func() {
		s.Reading = peer.agreement.Read()
		n.machine.After(lan.Min+c.upTo(lan.Max-lan.Min), func() {
			s.Answered = n.Monotonic()
			if n.process == asker && s.Answered-s.Asked < limit.Span(membership.StreamTimeout) {
				answered(s)
			}
		})
	})
}

// keepTime asks one member after another for its time, and steers the clock.
func (n *node) keepTime() {
	var ask func(members []string)
	ask = func(members []string) {
		if len(members) == 0 {
			n.agreement.Steer(n.member.roster.Enforcers())
			return
		}
		address := n.agreement.Next(members)
		n.askTime(address, func(s clock.Sample) {
			if !n.agreement.Note(address, s) {
				members = nil
			}
			ask(slices.DeleteFunc(members, func(a string) bool { return a == address }))
		})
	}
	n.machine.Every(clock.Interval, clock.Interval, func() bool {
		ask(n.member.roster.Enforcers())
		return true
	})
}
