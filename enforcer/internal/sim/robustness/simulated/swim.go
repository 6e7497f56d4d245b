package simulated

import (
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/limit"
)

// This file is a seeded model of SWIM, with the timers of package membership. Its messages are function calls. They
// take time, and obey cuts, pauses and crashes.

// health is what SWIM says of a member. For the same incarnation, a higher value replaces a lower one.
type health uint8

const (
	alive health = iota
	suspect
	dead
	left
)

// rumour is the latest news of one member.
type rumour struct {
	membership.Member
	health      health
	incarnation int // only the member itself raises it
}

// entry is what a node knows of a member.
type entry struct {
	rumour
	since   limit.Instant // of its health
	repeats int           // how often the node will still pass the rumour on
}

// swim is the state of the protocol at one node.
type swim struct {
	self    *entry
	entries []*entry // with self
	unasked []*entry // the members that this round of probes has not reached yet
}

const indirectProbes = 3

func (m *member) startSWIM(self membership.Member) {
	m.self = &entry{rumour: rumour{Member: self, incarnation: 1}, repeats: membership.Retransmits}
	m.entries = []*entry{m.self}
	m.machine.After(m.cluster.upTo(limit.Span(membership.ProbeInterval)), func() { m.probe(1) })
	m.repeat(limit.Span(membership.GossipInterval), m.spread)
	m.repeat(limit.Span(membership.ResyncInterval), func() {
		for _, e := range m.choose(1, isAlive) {
			m.exchange(e.Address, func() {})
		}
	})
}

func (m *member) repeat(period limit.Span, f func()) {
	m.machine.Every(m.cluster.upTo(period), period, func() bool {
		f()
		return true
	})
}

func isAlive(e *entry) bool { return e.health == alive }

// choose returns up to n of the other members at random.
func (m *member) choose(n int, may func(*entry) bool) []*entry {
	all := slices.DeleteFunc(slices.Clone(m.entries), func(e *entry) bool { return e == m.self || !may(e) })
	m.cluster.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:min(n, len(all))]
}

// send calls receive at the node with an address, if a message gets there.
func (m *member) send(address string, receive func(*member)) {
	c := m.cluster
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.address == address })
	if i < 0 || c.nodes[i].member == nil || !m.machine.Reaches(c.nodes[i].machine) {
		return
	}
	to := c.nodes[i].member
	to.machine.After(lan.Min+c.upTo(lan.Max-lan.Min), func() { receive(to) })
}

// probe checks the next member, at first directly and then through others. After a failed probe, a node allows for
// being slow itself, and waits twice as long.
func (m *member) probe(patience limit.Span) {
	m.unasked = slices.DeleteFunc(m.unasked, func(e *entry) bool { return e.health >= dead })
	if len(m.unasked) == 0 {
		m.unasked = m.choose(len(m.entries), func(e *entry) bool { return e.health < dead })
	}
	if len(m.unasked) == 0 {
		m.machine.After(limit.Span(membership.ProbeInterval), func() { m.probe(1) })
		return
	}
	target := m.unasked[0].rumour
	answered := false
	m.unasked = m.unasked[1:]
	m.ping(target, func() { answered = true })
	m.machine.After(limit.Span(membership.ProbeTimeout), func() {
		if answered {
			return
		}
		for _, e := range m.choose(indirectProbes, func(e *entry) bool { return isAlive(e) && e.Name != target.Name }) {
			m.send(e.Address, func(third *member) {
				third.ping(target, func() { third.send(m.address, func(*member) { answered = true }) })
			})
		}
	})
	m.machine.After(patience*limit.Span(membership.ProbeInterval), func() {
		if answered {
			m.probe(1)
			return
		}
		target.health = suspect
		m.hear(target)
		m.probe(2)
	})
}

// ping calls answered if the member answers. It also tells the member of a suspicion.
func (m *member) ping(target rumour, answered func()) {
	m.send(target.Address, func(to *member) {
		if to.self.Name == target.Name {
			to.hear(target)
			to.send(m.address, func(*member) { answered() })
		}
	})
}

// spread passes the recent rumours to some members, also to those that have only just died.
func (m *member) spread() {
	if !slices.ContainsFunc(m.entries, func(e *entry) bool { return e.repeats > 0 }) {
		return
	}
	listens := func(e *entry) bool {
		return e.health < dead || e.health == dead && m.machine.Now().Sub(e.since) <= limit.Span(membership.RememberDead)
	}
	for _, peer := range m.choose(membership.GossipNodes, listens) {
		var news []rumour
		for _, e := range m.entries {
			if e.repeats > 0 {
				news = append(news, e.rumour)
				e.repeats--
			}
		}
		m.send(peer.Address, func(to *member) { to.hear(news...) })
	}
}

// exchange swaps the whole state with the node at an address, and then calls done.
func (m *member) exchange(address string, done func()) {
	ours := m.state()
	m.send(address, func(to *member) {
		theirs := to.state()
		to.hear(ours...)
		to.send(m.address, func(back *member) {
			if back == m {
				m.hear(theirs...)
				done()
			}
		})
	})
}

// state returns all rumours. Another node does not take a death on trust, but suspects the member.
func (m *member) state() (all []rumour) {
	for _, e := range m.entries {
		r := e.rumour
		if r.health == dead {
			r.health = suspect
		}
		all = append(all, r)
	}
	return all
}

// hear takes the rumours that are news.
func (m *member) hear(rumours ...rumour) {
	for _, r := range rumours {
		i := slices.IndexFunc(m.entries, func(e *entry) bool { return e.Name == r.Name })
		switch {
		case i < 0 && r.health == alive:
			m.entries = append(m.entries, &entry{})
			m.believe(m.entries[len(m.entries)-1], r)
		case i < 0:
		case m.entries[i] == m.self:
			if r != m.self.rumour && r.incarnation >= m.self.incarnation && m.self.health != left {
				m.announce(r.incarnation + 1)
			}
		case r.replaces(m.entries[i].rumour):
			m.believe(m.entries[i], r)
		}
	}
}

// replaces reports whether r is newer than another rumour of the same member.
func (r rumour) replaces(old rumour) bool {
	if r.health == alive {
		return r.incarnation > old.incarnation
	}
	return r.incarnation >= old.incarnation && r.health > old.health && old.health < dead
}

// believe stores a rumour, and passes it on. A suspect dies unless it objects in time.
func (m *member) believe(e *entry, r rumour) {
	if r.health != alive {
		r.Member = e.Member // only a member's own announcements describe it
	}
	*e = entry{rumour: r, since: m.machine.Now(), repeats: membership.Retransmits}
	if r.health == suspect {
		m.machine.After(limit.Span(membership.SuspicionTime), func() {
			if e.rumour == r {
				m.believe(e, rumour{r.Member, dead, r.incarnation})
			}
		})
		return
	}
	m.roster.Hear(r.Member, r.health == alive, m.clock())
	m.publish()
}

// announce tells the others that this member is alive.
func (m *member) announce(incarnation int) {
	m.believe(m.self, rumour{m.self.Member, alive, incarnation})
}

// announceLeave tells the others that this member will stop.
func (m *member) announceLeave() {
	m.self.State = membership.Leaving
	m.announce(m.self.incarnation + 1)
}

// leave tells the others that this member has stopped.
func (m *member) leave() { m.believe(m.self, rumour{m.self.Member, left, m.self.incarnation}) }
