package counts

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// oldDisks gives each of two disks the file of an earlier release. Their clients have used 100 and 200 tokens of the pool's limit.
func (p *testPool) oldDisks(a, b disk) {
	n := p.boot("probe", &MemoryDisk{})
	n.spend(1)
	p.crash(n)
	k, rule := n.onlyCounter()
	for i, d := range []disk{a, b} {
		c := count{limit: rule.Limit, algorithm: rule.Params.Algorithm(), at: p.now, ends: rule.Params.WindowEnd(p.now), tokens: float64(100 * (i + 1))}
		writeOldCounts(p.t, d, n.Engine.Seed(), k, c)
	}
}

func (n *testNode) onlyCounter() (limit.Key, *record.Rule) {
	for k, l := range n.All() {
		return k, l.Rule
	}
	for r := range n.Engine.Records().All(n.pool.now) {
		return r.Key, r.Rule
	}
	panic("no counter is stored")
}

func oldVolumes(p *testPool) (a, b *MemoryDisk) {
	a = &MemoryDisk{}
	b = &MemoryDisk{}
	p.oldDisks(a, b)
	return a, b
}

func TestCountsOfEarlierReleasesBecomeLevelsOnce(t *testing.T) {
	for _, sharing := range []string{"", "Exact"} {
		eachDisk(t, minutely, func(t *testing.T, p *testPool) {
			p.limit.Sharing = sharing
			disks := p.poolDisks(2)
			p.oldDisks(disks[0], disks[1])
			for i := range 3 {
				p.launch("a", disks[0], 0)
				p.boot("b", disks[1]).wantUsed(fmt.Sprint(sharing, " after start ", i+1), 300)
				p.crash(p.nodes...)
			}
		})
	}
}

func TestEndedCountsLeaveTheFile(t *testing.T) {
	p := newPool(t, minutely)
	disk, _ := oldVolumes(p)
	for _, want := range []int{1, 0} {
		n := p.boot("a", disk)
		if got := len(disk.files[countsFile].buckets[plainLog.log]); got != want {
			t.Errorf("the file has %d old values, want %d", got, want)
		}
		p.crash(n)
		p.now = p.now.Add(limit.Minute)
	}
}

func TestCountsAreImportedOnce(t *testing.T) {
	p := newPool(t, yearly)
	a, b := oldVolumes(p)
	for _, names := range [][2]string{{"a", "b"}, {"a", "b"}, {"c", "d"}} {
		p.launch(names[0], a, 0)
		n := p.boot(names[1], b)
		n.wantUsed("after a restart", 300)
		if got := n.Report().Counters; got != 1 {
			t.Errorf("%d counters are stored, want 1", got)
		}
		p.crash(p.nodes...)
	}
	if len(a.files[countsFile].buckets[plainLog.log]) == 0 {
		t.Error("an earlier release would not find its counts")
	}
}

func TestALostFileOfRecordsRepeatsTheImport(t *testing.T) {
	p := newPool(t, yearly)
	a, b := oldVolumes(p)
	for range 2 {
		p.launch("a", a, 0)
		p.boot("b", b).wantUsed("after a restart", 300)
		p.crash(p.nodes...)
		delete(a.files, recordsFile)
	}
}

func TestARestartAfterACheckpointKeepsRefunds(t *testing.T) {
	p := newPool(t, yearly)
	disk, _ := oldVolumes(p)
	n := p.boot("a", disk)
	n.spend(-60)
	for range 3 {
		p.now = p.now.Add(limit.Day)
		p.run(20 * limit.Second)
	}
	for r := range n.Engine.Records().All(p.now) {
		if r.Rows != 1 {
			t.Fatalf("the record has %d rows, want only a checkpoint", r.Rows)
		}
	}
	p.run(partCount * (tidyInterval + writeInterval)) // the old rows leave the file
	p.crash(n)
	p.boot("a", disk).wantUsed("after a restart", 40)
}

func TestALimitThatGetsRecordsIsImported(t *testing.T) {
	eachDisk(t, local, func(t *testing.T, p *testPool) {
		a := p.launch("a", p.newDisk(), 0)
		b := p.boot("b", p.newDisk())
		a.spend(100)
		b.spend(200)
		a.setLimit(yearly)
		b.setLimit(yearly)
		p.run(limit.Second)
		if p.db != nil { // there, all enforcers have the lowest level
			a.wantUsed("with records", 200)
		} else {
			a.wantUsed("with records", 300)
		}
	})
}
