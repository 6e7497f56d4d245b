package record

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// detection is the time until a pool notices a crash or a split.
const detection = sec

var (
	goodLink = sim.Link{Min: ms / 2, Max: ms}
	poorLink = sim.Link{Loss: .1, Repeat: .1, Min: ms / 2, Max: 20 * ms}
)

// cluster is a pool of nodes on a simulated network.
type cluster struct {
	*sim.World
	t          *testing.T
	link       sim.Link
	members    []*member // the running ones, and those that have crashed
	starts     int32
	seedTag    uint32
	maxRecords int
	lag        limit.Span // longest delay of a new view
}

// member is one start of a node.
type member struct {
	*Node
	cluster *cluster
	host    *sim.Node
	name    string
	number  int32
	side    int // of a split network
	disk    []byte

	guest, leaving, down bool
}

// newCluster returns a pool whose nodes have known each other for a second. A day ends half a minute later.
func newCluster(t *testing.T, seed uint64, nodes int, link sim.Link) *cluster {
	c := &cluster{World: sim.New(seed, start.Add(day-30*sec)), t: t, link: link, seedTag: 7, maxRecords: 1 << 20}
	c.Link = func(string, string) sim.Link { return c.link }
	for range nodes {
		c.boot("", nil)
	}
	c.sendViews()
	c.Run(sec)
	return c
}

// boot starts a node with the content of a disk. An empty name means a new one. Call sendViews afterwards.
func (c *cluster) boot(name string, disk []byte) *member {
	c.starts++
	if name == "" {
		name = fmt.Sprint("node-", c.starts)
	}
	m := &member{cluster: c, host: c.Node(name), name: name, number: c.starts, disk: slices.Clone(disk)}
	out := c.Outbox(name)
	latest := 0
	var tickAfter func(limit.Span)
	tickAfter = func(d limit.Span) {
		latest++
		mine := latest
		m.host.After(d, func() {
			if mine == latest {
				tickAfter(m.Tick(m.now(), out))
			}
		})
	}
	flush := func() { m.host.After(0, func() { m.Flush(m.now(), out) }) }
	m.Node = New(Options{
		Name: limit.NodeID(name), Incarnation: uint64(m.number), MaxRecords: c.maxRecords, Saves: true,
		Wake: func() { tickAfter(0) }, Hurry: flush,
	})
	c.Attach(name, func(from string, frame []byte) {
		if err := m.Receive(m.now(), from, frame, out); err != nil && !errors.Is(err, pool.ErrStranger) || len(frame) > wire.MaxPayload {
			c.t.Fatalf("%s got a frame of %d bytes: %v", name, len(frame), err)
		}
		flush()
	})
	if err := m.Load(m.now(), disk); err != nil {
		c.t.Fatal(err)
	}
	m.host.Every(0, 250*ms, func() bool { m.disk = m.AppendChanges(m.disk); return true })
	tickAfter(0)
	c.members = append(slices.DeleteFunc(c.members, func(o *member) bool { return o.name == name }), m)
	return m
}

func (m *member) now() limit.Instant { return m.host.Now() }

func (c *cluster) sendViews() {
	for _, m := range c.running() {
		if c.lag == 0 {
			m.updateView()
		} else {
			m.host.After(limit.Span(c.Rand().Int64N(int64(c.lag))), m.updateView)
		}
	}
}

func (m *member) updateView() {
	v := &pool.View{SeedTag: m.cluster.seedTag}
	reached := 0
	for _, o := range m.cluster.members {
		e := pool.Member{
			Name: limit.NodeID(o.name), Number: o.number, Address: o.name, Incarnation: uint64(o.number),
			Guest: o.guest, Owns: !o.guest && !o.leaving, Reachable: !o.down && o.side == m.side,
		}
		if !o.guest {
			v.Expected++
			if e.Reachable {
				reached++
			}
		}
		if o == m {
			v.Self = e
			v.Self.Number = pool.Self
		} else {
			v.Peers = append(v.Peers, e)
		}
	}
	v.Minority = 2*reached <= v.Expected
	m.SetView(m.now(), v)
}

func (c *cluster) running() []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m.down })
}

func (c *cluster) any() *member {
	all := c.running()
	return all[c.Rand().IntN(len(all))]
}

func (m *member) crash() {
	m.down = true
	m.cluster.Attach(m.name, nil)
	m.cluster.At(m.cluster.Now().Add(detection), m.cluster.sendViews)
}

// leave makes a node hand over its records, and stops it as soon as it may.
func (m *member) leave() {
	c := m.cluster
	m.leaving = true
	c.sendViews()
	c.Run(c.lag)
	c.await(m.name+" is drained", 5*sec, func() bool { return m.Status().Drained })
	m.down = true
	c.members = slices.DeleteFunc(c.members, func(o *member) bool { return o == m })
	c.Attach(m.name, nil)
	c.sendViews()
}

// isolate cuts a node off for some time.
func (m *member) isolate(d limit.Span) {
	c := m.cluster
	m.side = 1
	c.Split([]string{m.name})
	c.At(c.Now().Add(detection), c.sendViews)
	c.Run(d)
	m.side = 0
	c.Heal()
	c.sendViews()
}

func (c *cluster) await(what string, timeout limit.Span, done func() bool) {
	c.t.Helper()
	for end := c.Now().Add(timeout); !done(); c.Run(ms) {
		if c.Now() > end {
			c.t.Fatalf("waited %v until %s", timeout.Duration(), what)
		}
	}
}

// roles returns the running nodes: the owner of a key, its backup, and then the others.
func (c *cluster) roles(k limit.Key) []*member {
	rank := func(m *member) int {
		switch v := m.view.Load(); {
		case v.owns(k):
			return 0
		case v.keeps(k):
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(c.running()), func(a, b *member) int { return rank(a) - rank(b) })
}

func (m *member) used(k limit.Key, rule *Rule) limit.Amount {
	return rule.Params.Used(m.Look(m.now(), k, rule), m.now())
}

// expectKept checks that the keepers of a counter have the same entries, and how many tokens count.
func (c *cluster) expectKept(k limit.Key, rule *Rule, least, most limit.Amount) {
	c.t.Helper()
	all := c.roles(k)
	owner, backup := all[0], all[1]
	if got := owner.used(k, rule); got < least || got > most {
		c.t.Fatalf("%d tokens count at the owner, want %d to %d", got, least, most)
	}
	if a, b := owner.entriesOf(k), backup.entriesOf(k); !bytes.Equal(appendGroups(nil, k, a, nil), appendGroups(nil, k, b, nil)) {
		c.t.Fatalf("the keepers differ: %d entries with %d tokens, and %d entries with %d", len(a), owner.used(k, rule), len(b), backup.used(k, rule))
	}
}

// expectIdle checks that no node sends anything, or has state beside its entries.
func (c *cluster) expectIdle() {
	c.t.Helper()
	frames := c.Frames
	c.Run(2 * sec)
	if c.Frames != frames {
		c.t.Errorf("an idle pool has sent %d frames", c.Frames-frames)
	}
	for _, m := range c.running() {
		left := len(m.queries.list) + len(m.queries.byNumber) + m.inbox.open
		for _, p := range m.peers {
			left += len(p.queue) + len(p.queued) + len(p.unacked) + len(p.pending) + len(p.acks)
		}
		for i := range m.shards {
			sh := &m.shards[i]
			left += len(sh.dirty) + len(sh.unsaved)
			for _, r := range sh.unpacked {
				// The owner remembers stale copies while a hold is open, as it is if a crash has lost its settlement.
				if r.activity != nil && (len(r.copies) == 0 || !r.entries.hasOpenHold(m.now())) {
					left++
				}
			}
		}
		if s := m.Status(); left > 0 || !s.Joined || !s.Drained {
			c.t.Errorf("%s has %d messages in its queues, and status %+v", m.name, left, s)
		}
	}
}
