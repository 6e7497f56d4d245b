package counts

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

func TestARestartHasWhatWasWritten(t *testing.T) {
	eachKindAndDisk(t, func(t *testing.T, p *testPool) {
		d := p.newDisk()
		n := p.boot("a", d)
		n.spend(10)
		old := p.clone(d)
		n.Engine.Decide(p.now, &request.Request{Domain: "web", Cost: 20, HTTP: &request.HTTP{}}, &request.Answer{}, nil)
		p.run(500 * limit.Millisecond)
		for name, tc := range map[string]struct {
			disk disk
			want limit.Amount
		}{"the same volume": {d, 30}, "an old volume": {old, 10}, "an empty volume": {p.newDisk(), 0}} {
			for range 2 {
				p.crash(n)
				n = p.boot("a", tc.disk)
				n.wantUsed(name, tc.want)
			}
		}
	})
}

func TestTheClockStartsAfterTheLastWrite(t *testing.T) {
	eachKindAndDisk(t, func(t *testing.T, p *testPool) {
		d := p.newRealDisk()
		n := p.boot("a", d)
		used := p.now
		n.spend(10)
		p.crash(n)
		if got := openOn(t, d).Latest(); got < used {
			t.Errorf("the last change is of %v, want at least %v", got.Time(), used.Time())
		}
	})
}

func TestAnEmptyVolumeThatStartsFirstErasesNothing(t *testing.T) {
	eachKind(t, func(t *testing.T, p *testPool) {
		disk := &MemoryDisk{}
		a := p.boot("a", disk)
		a.spend(600)
		p.crash(a)
		b := p.boot("b", &MemoryDisk{})
		b.spend(5)
		a = p.boot("a", disk)
		a.wantUsed("after the restart", 600)
		if problem := a.Report().Problem; problem != "" {
			t.Errorf("a reports: %s", problem)
		}
		if r := b.Report(); !r.Lost || !strings.Contains(r.Problem, "another hash seed") {
			t.Errorf("b has set 5 tokens aside, and reports %+v", r)
		}
		b.Write(p.now.Add(lossTime))
		if r := b.Report(); r.Lost || r.Problem != "" {
			t.Errorf("an hour later b reports %+v", r)
		}
	})
}

func TestAVolumeWithoutUsageTakesTheSeedOfThePool(t *testing.T) {
	p := newPool(t, yearly)
	disk := &MemoryDisk{}
	p.crash(p.boot("a", disk))
	b := p.boot("b", &MemoryDisk{})
	b.spend(300)
	p.boot("a", disk).wantUsed("in the younger pool", 300)
	if len(disk.files) != 2 {
		t.Errorf("the volume has %d files, want none to be set aside", len(disk.files))
	}
}

func TestCountsReturnWithTheirSeed(t *testing.T) {
	eachKindAndDisk(t, func(t *testing.T, p *testPool) {
		older := p.launch("older", &MemoryDisk{}, 1)
		d := p.newRealDisk()
		a := p.boot("a", d)
		witness := &MemoryDisk{}
		a.spend(70)
		p.crash(p.boot("witness", witness)) // it has the seed, and no counts
		witness.files[recordsFile] = nil

		older.Engine.Storage().EstablishSeed(p.now)
		older.side = 0
		p.updateViews()
		p.run(5 * limit.Second)
		a.wantUsed("with the older seed", 0)
		p.crash(a, older)

		p.boot("witness", witness)
		a = p.boot("a", d)
		a.wantUsed("with its first seed", 70)
		p.crash(p.nodes...)
		p.boot("a", d).wantUsed("after another restart", 70)
	})
}

// hookedDisk calls a function before each write, which may refuse it.
type hookedDisk struct {
	disk
	before func(name string) error
}

type hookedFile struct {
	file
	before func() error
}

func (d *hookedDisk) open(name string) (file, error) {
	f, err := d.disk.open(name)
	return hookedFile{f, func() error { return d.before(name) }}, err
}

func (f hookedFile) write(b *batch) error {
	if err := f.before(); err != nil {
		return err
	}
	return f.file.write(b)
}

// interrupted calls a function in the middle of a batch.
type interrupted struct {
	content
	interrupt func()
}

func (c interrupted) appendPart(now limit.Instant, b []byte, part int) []byte {
	c.interrupt()
	return c.content.appendPart(now, b, part)
}

func TestANewSeedDuringAWriteKeepsTheOldFileWhole(t *testing.T) {
	p := newPool(t, yearly)
	disk := &MemoryDisk{}
	older := p.launch("older", &MemoryDisk{}, 1)
	a := p.boot("a", disk)
	a.spend(70)
	first := a.Engine.Seed()
	older.side = 0
	a.records.missing = partCount
	p.updateViews()
	a.records.content = interrupted{a.records.content, func() {
		for ; a.Engine.Seed() == first; p.now = p.now.Add(limit.Millisecond) {
			older.Engine.Driver().Tick(p.now, older)
			for ; len(p.frames) > 0; p.frames = p.frames[1:] {
				p.frames[0]()
			}
		}
	}}
	a.Write(p.now)
	a.Engine.Decide(p.now, &request.Request{Domain: "web", Cost: 5, HTTP: &request.HTTP{}}, &request.Answer{}, nil)
	p.run(5 * limit.Second)
	p.crash(a, older)

	aside := &MemoryDisk{}
	aside.create(recordsFile).buckets = disk.files[recordsFile+seedSuffix(first.Value)].buckets
	for want, d := range map[limit.Amount]*MemoryDisk{70: aside, 5: disk} {
		n := p.boot("a", d)
		n.wantUsed("after a restart", want)
		p.crash(n)
	}
}

func TestAFullDiskCatchesUp(t *testing.T) {
	eachKind(t, func(t *testing.T, p *testPool) {
		var refusal error
		disk := &hookedDisk{&MemoryDisk{}, func(string) error { return refusal }}
		n := p.boot("a", disk)
		n.spend(10)
		refusal = syscall.ENOSPC
		n.spend(20)
		n.spend(40)
		if r := n.Report(); r.Problem == "" || r.Lost {
			t.Errorf("with a full disk the report is %+v", r)
		}
		refusal = nil
		p.run(retryDelay)
		if n.Report().Problem != "" {
			t.Errorf("the problem stays: %s", n.Report().Problem)
		}
		p.crash(n)
		p.boot("a", disk).wantUsed("after a restart", 70)
	})
}

func TestDamageAtRunTimeLosesNothing(t *testing.T) {
	eachKind(t, func(t *testing.T, p *testPool) {
		dir := t.TempDir()
		n := p.boot("a", folder(dir))
		n.spend(10)
		for range 2 {
			for _, name := range []string{countsFile, recordsFile} {
				zeroPages(t, filepath.Join(dir, name))
			}
			n.spend(20)
			p.run(retryDelay)
		}
		if problem := n.Report().Problem; problem != "" {
			t.Errorf("the problem stays: %s", problem)
		}
		if !folder(dir).exists(filepath.Base(t.Name())+".damaged") || !folder(dir).exists(filepath.Base(t.Name())+".damaged-2") {
			t.Error("a damaged file is gone")
		}
		p.crash(n)
		p.boot("a", folder(dir)).wantUsed("after a restart", 50)
	})
}

func TestAFolderThatIsDeletedAtRunTimeIsWrittenAgain(t *testing.T) {
	eachKind(t, func(t *testing.T, p *testPool) {
		dir := t.TempDir()
		n := p.boot("a", folder(dir))
		n.spend(10)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		p.run(limit.Second)
		p.crash(n)
		p.boot("a", folder(dir)).wantUsed("after a restart", 10)
	})
}

func TestFlushWritesWhatIsNotDueYet(t *testing.T) {
	eachKind(t, func(t *testing.T, p *testPool) {
		disk := &MemoryDisk{}
		n := p.boot("a", disk)
		n.spend(10)
		n.Engine.Decide(p.now, &request.Request{Domain: "web", Cost: 20, HTTP: &request.HTTP{}}, &request.Answer{}, nil)
		if !n.Flush(p.now) {
			t.Error("the flush is not done")
		}
		p.crash(n)
		p.boot("a", disk).wantUsed("after a restart", 30)
	})
}

func TestFlushIsNotDoneUntilARestartWouldResumeAnAdoptedSeed(t *testing.T) {
	eachKind(t, func(t *testing.T, p *testPool) {
		disk := &MemoryDisk{}
		n := p.boot("a", disk)
		seed := [16]byte{7}
		n.Engine.Storage().AdoptSeed(p.now, seed)
		for end := p.now.Add(maxWait); !n.Flush(p.now) && p.now < end; {
			p.run(10 * limit.Millisecond)
		}
		p.crash(n)
		if got := p.boot("a", disk).Engine.Seed().Value; got != seed {
			t.Errorf("after a restart the seed is %x, want %x", got, seed)
		}
	})
}

// zeroPages overwrites a file, apart from the two pages with which bbolt begins.
func zeroPages(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if kept := int64(2 * os.Getpagesize()); err == nil {
		_, err = f.WriteAt(make([]byte, info.Size()-kept), kept)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestLostCountsAreReportedUntilTheirFileIsRemoved(t *testing.T) {
	p := newPool(t, yearly)
	dir := t.TempDir()
	n := p.boot("a", folder(dir))
	n.spend(10)
	p.crash(n)
	zeroPages(t, filepath.Join(dir, recordsFile))
	n = p.boot("a", folder(dir))
	if r := n.Report(); !r.Lost || !strings.Contains(r.Problem, recordsFile+".damaged") {
		t.Errorf("the report is %+v, want a loss", r)
	}
	if err := os.Remove(filepath.Join(dir, recordsFile+".damaged")); err != nil {
		t.Fatal(err)
	}
	p.run(limit.Second)
	if n.Report().Problem != "" {
		t.Errorf("the problem stays: %s", n.Report().Problem)
	}
}

func TestEndedRecordsLeaveAQuietFile(t *testing.T) {
	p := newPool(t, yearly)
	disk := &MemoryDisk{}
	writes := 0
	p.limit.Rate.Per = "2m"
	n := p.boot("a", &hookedDisk{disk, func(string) error { writes++; return nil }})
	n.spend(10)
	p.run(13 * limit.Minute)
	file := disk.files[recordsFile].buckets
	for part, value := range file[plainLog.parts] {
		if len(value) > headerSize {
			t.Errorf("part %x still has a record", part)
		}
	}
	if len(file[plainLog.log]) > 0 {
		t.Errorf("the log has %d entries", len(file[plainLog.log]))
	}
	writes = 0
	p.run(limit.Minute)
	if writes > 0 {
		t.Errorf("%d writes without a change", writes)
	}
}

func TestAReadOnlyVolumeCountsOnce(t *testing.T) {
	p := newPool(t, minutely)
	disk := &MemoryDisk{}
	other := &MemoryDisk{}
	a := p.launch("a", disk, 0)
	b := p.boot("b", other)
	a.spend(300)
	p.crash(a, b)
	a = p.launch("a", readOnlyDisk{disk}, 0)
	b = p.boot("b", other)
	b.wantUsed("after a restart of the pool", 300)
	for range 2 {
		p.crash(a)
		a = p.boot("a", readOnlyDisk{disk})
	}
	b.wantUsed("after two restarts of the enforcer", 300)
}

// The pool ends such a hold without telling this enforcer, which would revive it after the next restart.
func TestHoldsThatThePoolHasKeptLeaveTheFile(t *testing.T) {
	eachDisk(t, minutely, func(t *testing.T, p *testPool) {
		disk := p.newDisk()
		a := p.launch("a", disk, 0)
		_ = p.boot("b", &MemoryDisk{})
		a.addHolds(p.now, []engine.HoldChange{{ID: hold.ID{Hi: 1}, Value: []byte("hold")}})
		p.run(limit.Second)
		p.crash(a)
		if p.storedHolds(disk) != 1 {
			t.Fatal("the hold is not stored")
		}
		p.boot("a", disk)
		if p.storedHolds(disk) != 0 {
			t.Error("the hold is still stored")
		}
	})
}
