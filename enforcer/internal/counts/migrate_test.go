package counts

import (
	"testing"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

// oldVolumes returns two volumes on which clients have used 100 and 200 tokens of a limit that had no records.
func oldVolumes(p *testPool) (a, b *MemoryDisk) {
	a, b, p.limit = &MemoryDisk{}, &MemoryDisk{}, local
	first, second := p.launch("a", a, 0), p.boot("b", b)
	first.spend(100)
	second.spend(200)
	p.crash(first, second)
	delete(a.files, recordsFile)
	delete(b.files, recordsFile)
	p.limit = yearly
	return a, b
}

func TestCountsAreImportedOnce(t *testing.T) {
	p := newPool(t, yearly)
	a, b := oldVolumes(p)
	for _, names := range [][2]string{{"a", "b"}, {"a", "b"}, {"c", "d"}} {
		p.launch(names[0], a, 0)
		n := p.boot(names[1], b)
		n.wantUsed("after a restart", 300)
		if got := n.Store.Report().Counters; got != 1 {
			t.Errorf("%d counters are stored, want 1", got)
		}
		p.crash(p.nodes...)
	}
	p.limit = local
	p.boot("a", a).wantUsed("without records", 100)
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
		a, b := p.launch("a", p.newDisk(), 0), p.boot("b", p.newDisk())
		a.spend(100)
		b.spend(200)
		a.setLimit(yearly)
		b.setLimit(yearly)
		p.run(limit.Second)
		a.wantUsed("with records", 300)
	})
}
