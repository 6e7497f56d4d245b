package scenario

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
)

// minAnnounce is the shortest time until a node learns of a planned change.
const minAnnounce = 50 * limit.Millisecond

// detectJitter is the largest difference between the times at which nodes notice a failure.
const detectJitter = 50 * limit.Millisecond

// memberView is the state of a member in the view of a node.
type memberView struct {
	state       State
	incarnation uint64 // of the member
}

// change is a new state of a member.
type change struct {
	of          *member
	incarnation uint64
	state       State
}

// apply updates the node's view. It ignores changes of earlier incarnations.
func (m *member) apply(c change) {
	v := &m.view[c.of.index]
	if c.incarnation >= v.incarnation {
		*v = memberView{c.state, c.incarnation}
	}
}

// updateView passes the node its view of the pool.
func (m *member) updateView() {
	if m.limiter == nil {
		return
	}
	v := View{}
	for i, b := range m.view {
		o := m.pool.members[i]
		if o.incarnation > 0 && (o.state != Absent || !o.retired) {
			v.Expected++
		}
		if b.state != Absent {
			v.Members = append(v.Members, Member{Name: o.name, Address: o.address, State: b.state})
		}
	}
	m.limiter.SetView(m.node.Now(), v)
}

// delay returns a random time until a node learns of a planned change.
func (p *Pool) delay() limit.Span {
	return minAnnounce + limit.Span(p.rand.Int64N(int64(p.scenario.Liveness.Announce-minAnnounce)+1))
}

// announce announces a planned change to all other nodes. Each learns of it at a different time.
func (p *Pool) announce(c change) { p.tellOthers(c, p.delay) }

// detect makes all other nodes notice an unplanned change, after d or a little later.
func (p *Pool) detect(d limit.Span, c change) {
	p.tellOthers(c, func() limit.Span { return p.detectionTime(d) })
}

func (p *Pool) tellOthers(c change, delay func() limit.Span) {
	for _, m := range p.members {
		if m != c.of && m.limiter != nil {
			m.node.After(delay(), func() {
				m.apply(c)
				m.updateView()
			})
		}
	}
}

// detectionTime returns d plus a random part of detectJitter.
func (p *Pool) detectionTime(d limit.Span) limit.Span {
	return d + limit.Span(p.rand.Int64N(int64(detectJitter)+1))
}

// initView gives a starting node the current view of the pool.
func (p *Pool) initView(m *member) {
	for _, o := range p.members {
		m.view[o.index] = memberView{o.state, o.incarnation}
		if o.state != Absent && p.disconnected(m, o) {
			m.view[o.index].state = Unreachable
		}
	}
	m.updateView()
}

// Cut splits the network into groups of nodes. All other nodes form one more group. The nodes
// notice the split after Liveness.Detect, unless it has ended by then.
func (p *Pool) Cut(groups ...[]int) {
	addresses := make([][]string, len(groups))
	for g, group := range groups {
		for _, i := range group {
			addresses[g] = append(addresses[g], address(i))
		}
	}
	p.Split(addresses...)
	p.detectLinks()
}

// Break breaks the link from one node to another. The nodes do not notice that while a third node
// can reach both.
func (p *Pool) Break(from, to int) {
	p.World.Break(address(from), address(to))
	p.detectLinks()
}

// Heal repairs all links. The nodes notice that after Liveness.Detect.
func (p *Pool) Heal() {
	p.World.Heal()
	p.detectLinks()
}

// detectLinks makes every node notice which nodes it can reach, after Liveness.Detect.
func (p *Pool) detectLinks() {
	p.links++
	links := p.links
	for _, m := range p.members {
		if m.limiter == nil {
			continue
		}
		m.node.After(p.detectionTime(p.scenario.Liveness.Detect), func() {
			if p.links != links {
				return
			}
			for i, o := range p.members {
				v := &m.view[i]
				switch {
				case o.incarnation != v.incarnation || v.state == Absent || o.state == Absent:
				case p.disconnected(m, o):
					v.state = Unreachable
				case v.state == Unreachable:
					v.state = o.state
				}
			}
			m.updateView()
		})
	}
}

// disconnected reports whether two nodes consider each other unreachable. That needs a broken link
// between them, and no third node with working links to both.
func (p *Pool) disconnected(a, b *member) bool {
	linked := func(a, b *member) bool { return a.node.Reaches(b.node) && b.node.Reaches(a.node) }
	return !linked(a, b) && !slices.ContainsFunc(p.members, func(m *member) bool {
		return m != a && m != b && m.limiter != nil && linked(a, m) && linked(m, b)
	})
}
