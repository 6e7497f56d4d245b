package counts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
)

// olderVolume returns the volume of a stopped pool whose clients have used 600 tokens.
func olderVolume(p *testPool) disk {
	d := &MemoryDisk{}
	n := p.boot("older", d)
	n.spend(600)
	p.crash(n)
	return d
}

// skip lets time pass faster than run does.
func (p *testPool) skip(d limit.Span) {
	for range 10 {
		p.now = p.now.Add(d / 10)
		p.run(limit.Second)
	}
}

func TestAVolumeOfAnOlderPoolMeetsARunningOne(t *testing.T) {
	for name, tc := range map[string]struct {
		enforcers int
		used      limit.Amount
		age       limit.Span
		side      int // on which the volume starts
		want      limit.Amount
	}{
		"an established pool":              {enforcers: 3, used: 70, age: 11 * limit.Minute, want: 70},
		"the volume starts alone":          {enforcers: 3, used: 70, age: 11 * limit.Minute, side: 1, want: 70},
		"one enforcer after an hour":       {enforcers: 1, used: 70, age: 70 * limit.Minute, want: 70},
		"one empty volume has begun early": {enforcers: 1, used: 70, age: 50 * limit.Minute, want: 600},
		"a pool that has just begun":       {enforcers: 2, used: 70, want: 70},
		"both have just begun":             {enforcers: 2, used: 70, side: 1, want: 70},
		"a pool without usage":             {enforcers: 3, age: limit.Hour, want: 600},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, yearly)
			older := olderVolume(p)
			for i := range tc.enforcers {
				p.boot(fmt.Sprint(i), &MemoryDisk{})
			}
			p.nodes[0].spend(tc.used)
			p.skip(tc.age)
			late := p.launch("older", older, tc.side)
			p.run(5 * limit.Second)
			late.side = 0
			p.updateViews()
			p.run(5 * limit.Second)
			for _, n := range p.nodes {
				n.wantUsed("after they have met", tc.want)
			}
			if problem := late.Store.Report().Problem; strings.Contains(problem, "another hash seed") != (tc.want == tc.used) {
				t.Errorf("the enforcer with the older volume reports %q", problem)
			}
		})
	}
}

// storePool returns the volumes of a stopped pool of two enforcers.
func storePool(p *testPool, used limit.Amount) []disk {
	disks := []disk{p.newDisk(), p.newDisk()}
	first := p.launch("a", disks[0], 0)
	second := p.boot("b", disks[1])
	first.spend(used)
	p.crash(first, second)
	return disks
}

func TestOldVolumesDoNotResetAPoolThatRestarts(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2, 3}, {2, 3, 0, 1}, {0, 2, 1, 3}} {
		for _, pause := range []limit.Span{0, 5 * limit.Second} {
			p := newPool(t, yearly)
			disks := append(storePool(p, 600), storePool(p, 70)...)
			for _, i := range order {
				p.launch(fmt.Sprint(i), disks[i], 0)
				p.run(pause)
			}
			p.run(5 * limit.Second)
			for _, n := range p.nodes {
				n.wantUsed(fmt.Sprint(order, pause), 70)
			}
		}
	}
}

func TestTheUserChoosesBetweenTwoPools(t *testing.T) {
	for choice, want := range map[Choice]limit.Amount{KeepCurrent: 70, KeepEarlier: 600} {
		p := newPool(t, yearly)
		older := olderVolume(p)
		disks := append(storePool(p, 70), older)
		for i, d := range disks {
			p.boot(fmt.Sprint(i), d)
		}
		if r := p.nodes[2].Report(); r.EarlierCounts != report.Undecided {
			t.Errorf("the enforcer with the older volume reports %+v", r)
		}
		p.choice = choice
		for rollout := range 2 {
			for i, d := range disks {
				p.crash(p.nodes[0])
				p.boot(fmt.Sprint(i), d)
			}
			for _, n := range p.nodes {
				n.wantUsed(fmt.Sprintf("%s, rollout %d", choice, rollout), want)
				if r := n.Report(); r.EarlierCounts != "" || r.Problem != "" {
					t.Errorf("%s: %s reports %+v", choice, n.name, r)
				}
			}
		}
	}
}

func TestAPoolStaysEstablishedInARollout(t *testing.T) {
	p := newPool(t, yearly)
	disks := []disk{&MemoryDisk{}, &MemoryDisk{}}
	older := olderVolume(p)
	p.launch("0", disks[0], 0)
	p.boot("1", disks[1]).spend(70)
	p.skip(11 * limit.Minute)
	for i, d := range disks {
		p.crash(p.nodes[0])
		p.boot(fmt.Sprint(i), d)
	}
	p.boot("older", older).wantUsed("after a rollout", 70)
}

func TestAnEstablishedPoolTakesTheSeedOfABackup(t *testing.T) {
	p := newPool(t, yearly)
	seed := [16]byte{0xff}
	p.launch("a", &MemoryDisk{}, 0)
	p.boot("b", &MemoryDisk{}).spend(70)
	p.skip(11 * limit.Minute)
	p.boot("c", &MemoryDisk{}).Engine.Storage().AdoptSeed(p.now, seed)
	p.run(5 * limit.Second)
	for _, n := range p.nodes {
		if got := n.Engine.Seed().Value; got != seed {
			t.Errorf("%s has the seed %x", n.name, got)
		}
	}
}

// Only one enforcer gets the operator's call. Another one is down meanwhile.
func TestTheSeedOfABackupDoesNotCountAsALoss(t *testing.T) {
	eachKindAndDisk(t, func(t *testing.T, p *testPool) {
		disks := []disk{p.newDisk(), p.newDisk(), p.newDisk()}
		for i, d := range disks {
			p.boot(fmt.Sprint(i), d)
		}
		for _, n := range p.nodes {
			n.spend(10)
		}
		p.run(limit.Second)
		old := p.nodes[0].Engine.Seed().Value
		p.crash(p.nodes[2])
		p.nodes[0].Engine.Storage().AdoptSeed(p.now, [16]byte{0xff})
		p.run(5 * limit.Second)
		p.boot("2", disks[2])
		p.run(5 * limit.Second)
		for i, n := range p.nodes {
			n.wantUsed("after the replacement", 0)
			if r := n.Report(); r.Lost || r.Problem != "" {
				t.Errorf("%s reports %+v", n.name, r)
			}
			if !p.hasSetAside(disks[i], old) {
				t.Errorf("%s has not kept its old counts", n.name)
			}
		}
	})
}
