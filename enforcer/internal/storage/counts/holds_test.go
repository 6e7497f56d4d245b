package counts

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// holdCount holds are enough for each enforcer to be the owner of some, and the backup of others.
const holdCount = 10

func holdID(i int) hold.ID { return hold.ID(key(i + 1)) }

// reserve makes holdCount holds of 50 tokens each.
func (n *testNode) reserve(timeout limit.Span) {
	for i := range holdCount {
		r := &engine.Reservation{Hold: holdID(i), Timeout: timeout}
		req := &request.Request{Domain: "web", Cost: 50, HTTP: &request.HTTP{}}
		ans := &request.Answer{}
		for waits, err := true, error(nil); waits; n.pool.run(10 * limit.Millisecond) {
			if waits, err = n.Engine.Reserve(n.pool.now, req, ans, r, polling{}); err != nil {
				n.pool.t.Fatal(err)
			}
		}
	}
	n.pool.run(limit.Second)
}

// settle settles each hold with a cost. Like a caller's retry, each call has new numbers.
func (n *testNode) settle(cost limit.Amount) {
	for i := range holdCount {
		n.Engine.AskHold(n.pool.now, hold.Ask{Op: hold.Settle, Hold: holdID(i), Number: uint64(n.pool.now) + uint64(i), Cost: cost}, nil)
	}
	n.pool.run(limit.Second)
}

// poolWithOldVolume returns the volumes of a stopped pool, whose clients have used 600 tokens. The enforcer of the
// first volume was down when their holds were settled.
func poolWithOldVolume(p *testPool, timeout limit.Span) []disk {
	disks := p.poolDisks(3)
	p.limit.Sharing = "Exact"
	down := p.launch("0", disks[0], 0)
	_ = p.launch("1", disks[1], 0)
	n := p.boot("2", disks[2])
	n.reserve(timeout)
	p.crash(down)
	p.run(limit.Second)
	n.settle(60)
	n.wantUsed("before the restart", 600)
	p.crash(p.nodes[0], p.nodes[1])
	return disks
}

func TestAnOldVolumeRefundsNoSettledHold(t *testing.T) {
	eachDisk(t, minutely, func(t *testing.T, p *testPool) {
		disks := poolWithOldVolume(p, 8*limit.Second)
		for i, d := range disks {
			p.launch(fmt.Sprint(i), d, 0)
		}
		p.run(10 * limit.Second)
		p.nodes[2].wantUsed("after the timeout of the holds", 600)
	})
}

func TestAnOldVolumeReopensNoSettledHold(t *testing.T) {
	for name, order := range map[string][]int{"it starts first": {0, 1, 2}, "it starts last": {2, 1, 0}} {
		t.Run(name, func(t *testing.T) {
			eachDisk(t, minutely, func(t *testing.T, p *testPool) {
				disks := poolWithOldVolume(p, limit.Hour)
				for _, i := range order {
					p.boot(fmt.Sprint(i), disks[i])
				}
				for _, n := range p.nodes {
					if open := n.Engine.Inspector().Report().Holds.Open; open > 0 {
						t.Errorf("%s has %d open holds", n.name, open)
					}
				}
				p.nodes[0].settle(60)
				p.nodes[0].wantUsed("after a repeated settlement", 600)
			})
		})
	}
}

func TestAStoredHoldIsSettledAndLeavesTheFile(t *testing.T) {
	eachDisk(t, minutely, func(t *testing.T, p *testPool) {
		disk := p.newDisk()
		p.boot("a", disk).reserve(20 * limit.Second)
		p.crash(p.nodes[0])
		n := p.boot("a", disk)
		n.settle(20)
		n.wantUsed("after the settlement", 200)
		p.run(2 * limit.Minute)
		if p.storedHolds(disk) != 0 {
			t.Error("holds are still stored")
		}
	})
}

// An enforcer owns holds as soon as it has joined, and merges its stored rows only when the pool is stable.
func TestASettlementAtAStartingOwnerCountsOnce(t *testing.T) {
	for delay := limit.Span(0); delay < limit.Second; delay += 100 * limit.Millisecond {
		p := newPool(t, minutely)
		early := &MemoryDisk{}
		late := &MemoryDisk{}
		p.limit.Sharing = "Exact"
		p.launch("late", late, 0)
		p.boot("early", early).reserve(limit.Hour)
		p.crash(p.nodes[0], p.nodes[1])
		n := p.boot("early", early)
		p.launch("late", late, 0)
		p.run(delay)
		n.settle(60)
		p.run(5 * limit.Second)
		n.wantUsed(fmt.Sprintf("settled %d ms after the start", delay/limit.Millisecond), 600)
	}
}

// Each case is repeated at every phase of the regular writes.
func TestOnlySlotsInUseReturnFromTheStorage(t *testing.T) {
	const ms = limit.Millisecond
	for _, c := range []struct {
		name          string
		held, free    limit.Span // for how long before the enforcer ends
		returns, stop bool
		want          int
	}{
		{name: "a short request has just ended", held: 350 * ms, returns: true},
		{name: "a long request has ended", held: 2000 * ms, free: 110 * ms, returns: true},
		{name: "a request has run for half a second", held: 510 * ms, want: 1},
		{name: "a request begins just before a stop", held: 10 * ms, stop: true, want: 1},
	} {
		for phase := limit.Span(0); phase < writeInterval; phase += 70 * ms {
			p := newPool(t, minutely)
			disk := &MemoryDisk{}
			n := p.boot("a", disk)
			p.run(phase)
			n.Engine.AskHold(p.now, hold.Ask{Op: hold.Take, Hold: holdID(0), Number: 16, Most: 10, Timeout: limit.Hour}, nil)
			p.run(c.held)
			if c.returns {
				n.Engine.AskHold(p.now, hold.Ask{Op: hold.Settle, Hold: holdID(0), Number: 32}, nil)
				p.run(c.free)
			}
			if c.stop {
				_ = n.Stop(p.now) // a MemoryDisk has no errors
			}
			p.crash(n)
			if got := p.storedHolds(disk); got != c.want {
				t.Errorf("%s, at phase %v: %d slots are stored, want %d", c.name, phase.Duration(), got, c.want)
			}
		}
	}
}
