package counts

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

var commonSeed = match.Seed{0xc0}

func TestEmptyVolumesWithACommonSeedLoseNoUsage(t *testing.T) {
	for _, empty := range []int{1, 2} {
		p := newPool(t, yearly)
		p.common = commonSeed
		stored := olderVolume(p)
		for i := range empty {
			p.boot(fmt.Sprint(i), &MemoryDisk{})
		}
		p.nodes[0].spend(70)
		late := p.boot("older", stored)
		p.run(5 * limit.Second)
		for _, n := range p.nodes {
			n.wantUsed(fmt.Sprint("after ", empty, " empty volumes"), 670)
		}
		if r := late.Report(); r.Problem != "" || r.EarlierCounts != "" {
			t.Errorf("it reports %+v", r)
		}
	}
}

func TestAnEnforcerThatStartsCutOffResetsNoPoolWithItsCommonSeed(t *testing.T) {
	p := newPool(t, minutely)
	p.common = commonSeed
	first := p.boot("a", &MemoryDisk{})
	want := first.Engine.Seed()
	late := p.launch("b", &MemoryDisk{}, 1)
	p.run(5 * limit.Second)
	late.side = 0
	p.updateViews()
	p.run(limit.Second)
	if first.Engine.Seed() != want || late.Engine.Seed() != want {
		t.Errorf("the seeds are %v and %v, want %v", first.Engine.Seed(), late.Engine.Seed(), want)
	}
}

func TestAVolumeThatBecomesReadableLate(t *testing.T) {
	for name, c := range map[string]struct {
		common    match.Seed
		age       limit.Span
		choice    Choice
		want      limit.Amount
		undecided bool
	}{
		"a common seed":          {common: commonSeed, want: 670},
		"another seed":           {want: 600},
		"a pool of half an hour": {age: limit.Hour / 2, want: 600},
		"an established pool":    {age: 2 * limit.Hour, want: 70, undecided: true},
		"keepCounts: Current":    {age: 2 * limit.Hour, choice: KeepCurrent, want: 70},
		"keepCounts: Earlier":    {age: 2 * limit.Hour, choice: KeepEarlier, want: 600},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t, yearly)
			p.common = c.common
			p.choice = c.choice
			disks := []*MemoryDisk{{}, {}}
			bootAll := func() {
				p.launch("a", disks[0], 0)
				p.boot("b", disks[1])
			}
			bootAll()
			p.nodes[0].spend(600)
			p.crash(p.nodes...)
			disks[0].Detach(true)
			disks[1].Detach(true)
			bootAll()
			p.nodes[0].spend(70)
			p.skip(c.age)
			disks[0].Detach(false)
			disks[1].Detach(false)
			p.run(2 * retryDelay)
			for _, n := range p.nodes {
				n.wantUsed("when the volumes are readable", c.want)
				if r := n.Report(); (r.EarlierCounts == report.Undecided) != c.undecided || c.want != 70 && r.Problem != "" {
					t.Errorf("%s reports %+v", n.name, r)
				}
			}
			p.crash(p.nodes...)
			bootAll()
			p.nodes[0].wantUsed("after a restart", c.want)
		})
	}
}

func TestASuccessorThatStartsBeforeItsPredecessorStopsLosesNothing(t *testing.T) {
	p := newPool(t, yearly)
	dir := folder(t.TempDir())
	old := p.boot("old", dir)
	old.spend(600)
	next := p.launch("next", dir, 1)
	p.run(limit.Second)
	next.wantUsed("beside its predecessor", 600)
	if problem := next.Report().Problem; !strings.Contains(problem, "another process") {
		t.Errorf("it reports %q", problem)
	}
	old.spend(30)
	next.spend(7)
	p.crash(old)
	p.run(2 * retryDelay)
	next.wantUsed("when it has the lock", 637)
	p.crash(next)
	p.boot("next", dir).wantUsed("after a restart", 637)
	if names := dir.placesWith(""); len(names) != 2 {
		t.Errorf("the folder has %v", names)
	}
}

func TestASuccessorThatEndsBeforeItsPredecessorLosesNothing(t *testing.T) {
	for _, goesOn := range []bool{true, false} {
		p := newPool(t, yearly)
		dir := folder(t.TempDir())
		old := p.boot("old", dir)
		old.spend(600)
		next := p.launch("next", dir, 1)
		p.run(limit.Second)
		next.spend(7)
		p.run(2 * limit.Second)
		p.crash(next)
		if goesOn {
			p.run(2 * limit.Second)
			old.wantUsed("after the successor has crashed", 607)
		}
		p.crash(old)
		p.boot("old", dir).wantUsed("after a restart", 607)
		p.run(2 * limit.Second)
		if names := dir.placesWith(""); len(names) != 2 {
			t.Errorf("the folder has %v", names)
		}
	}
}

func TestAReplacedFileIsNoticedAlthoughItsFirstPagesAreTheSame(t *testing.T) {
	var files [2]*boltFile
	for i := range files {
		f := &boltFile{path: filepath.Join(t.TempDir(), recordsFile)}
		if err := errors.Join(f.open(false), f.write(&batch{meta: meta{origin: []byte{byte(i)}}, in: plainLog})); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.close() })
		files[i] = f
	}
	if files[0].wasReplaced() {
		t.Error("the enforcer's own write counts as a replacement")
	}
	content, err := os.ReadFile(files[1].path)
	if err = errors.Join(err, os.WriteFile(files[0].path, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	if !files[0].wasReplaced() {
		t.Error("the replacement is not noticed")
	}
}

func TestAFolderThatIsRestoredUnderARunningEnforcer(t *testing.T) {
	for name, restore := range map[string]func(from, to string) error{
		"moved": os.Rename,
		"overwritten": func(from, to string) error {
			content, err := os.ReadFile(from)
			if err != nil {
				return err
			}
			return os.WriteFile(to, content, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachKind(t, func(t *testing.T, p *testPool) {
				saved := folder(t.TempDir())
				p.boot("a", saved).spend(600)
				p.crash(p.nodes...)
				dir := folder(t.TempDir())
				n := p.boot("a", dir)
				for _, file := range []string{countsFile, recordsFile} {
					if err := restore(saved.path(file), dir.path(file)); err != nil {
						t.Fatal(err)
					}
				}
				p.run(5 * limit.Second)
				n.wantUsed("after the restore", 600)
				p.crash(n)
				p.boot("a", dir).wantUsed("after a restart", 600)
			})
		})
	}
}

func TestFoldersThatReplaceThoseOfARunningPool(t *testing.T) {
	for age, want := range map[limit.Span]limit.Amount{limit.Minute: 600, 2 * limit.Hour: 70} {
		p := newPool(t, yearly)
		bootAll := func() (dirs []folder) {
			for i := range 3 {
				dirs = append(dirs, folder(t.TempDir()))
				p.launch(fmt.Sprint(i), dirs[i], 0)
			}
			p.run(2 * limit.Second)
			return dirs
		}
		saved := bootAll()
		p.nodes[0].spend(600)
		p.crash(p.nodes...)
		dirs := bootAll()
		p.nodes[0].spend(70)
		p.skip(age)
		for i, dir := range dirs {
			if err := errors.Join(os.RemoveAll(string(dir)), os.Rename(string(saved[i]), string(dir))); err != nil {
				t.Fatal(err)
			}
		}
		p.run(10 * limit.Second)
		for _, n := range p.nodes {
			n.wantUsed(fmt.Sprint("in a pool of ", age.Duration()), want)
		}
	}
}

func TestAFileThatIsCopiedSlowlyIsReadWhenItIsWhole(t *testing.T) {
	for _, stops := range []bool{false, true} {
		p := newPool(t, yearly)
		p.common = commonSeed
		saved := folder(t.TempDir())
		p.boot("a", saved).spend(600)
		p.crash(p.nodes...)
		dir := folder(t.TempDir())
		n := p.boot("a", dir)
		n.spend(7)
		content, err := os.ReadFile(saved.path(recordsFile))
		to, openErr := os.Create(dir.path(recordsFile))
		if err = errors.Join(err, openErr); err != nil {
			t.Fatal(err)
		}
		for part := range slices.Chunk(content, len(content)/8) {
			_, writeErr := to.Write(part)
			err = errors.Join(err, writeErr, os.Chtimes(to.Name(), p.now.Time(), p.now.Time()))
			p.run(limit.Second)
		}
		err = errors.Join(err, to.Close())
		if stops {
			err = errors.Join(err, n.Stop(p.now))
			p.crash(n)
			n = p.boot("a", dir)
		}
		if err != nil {
			t.Fatal(err)
		}
		p.run(2 * copyPause)
		n.wantUsed("after the copy", 607)
	}
}

func TestAnEmptiedFileIsReported(t *testing.T) {
	p := newPool(t, yearly)
	dir := t.TempDir()
	p.boot("a", folder(dir)).spend(600)
	p.crash(p.nodes...)
	if err := os.Truncate(filepath.Join(dir, recordsFile), 0); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		s := Open(dir, 100, slog.New(slog.DiscardHandler))
		if r := s.Report(); r.Lost != want || strings.Contains(r.Problem, recordsFile+" was empty") != want {
			t.Errorf("it reports %+v, want a loss: %v", r, want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAStartWithAClockThatIsAheadEndsNoStoredUsage(t *testing.T) {
	p := newPool(t, yearly)
	disk := &MemoryDisk{}
	p.boot("a", disk).spend(600)
	p.crash(p.nodes...)
	for _, ahead := range []limit.Span{500 * limit.Day, 400 * limit.Day} {
		right := p.now
		p.now = p.now.Add(ahead)
		p.boot("a", disk).wantUsed("in the next year", 0)
		p.run(10 * limit.Minute) // all parts are written again
		p.crash(p.nodes...)
		p.now = right
		p.boot("a", disk).wantUsed("after the correction", 600)
		p.run(2 * limit.Second)
		p.crash(p.nodes...)
	}
}
