package counts

import (
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

var seed = gossip.Seed{Value: [16]byte{1}, Born: start}

func open(t testing.TB, dir string) *Store { return openOn(t, folder(dir)) }

func openOn(t testing.TB, d disk) *Store {
	s := openDisk(d, 1_000_000)
	t.Cleanup(func() { _ = s.Close() })
	attach(s, engine.Options{Node: "a", MaxKeys: 100, Seed: seed.Value, Born: seed.Born}, 1)
	s.merged = s.loads
	return s
}

// attach gives a store a new engine.
func attach(s *Store, o engine.Options, random uint64) *engine.Engine {
	now := o.Born
	s.Configure(&o, random)
	e, err := engine.New(o)
	if err != nil {
		panic(err)
	}
	s.Attach(now, e.Storage())
	return e
}

func key(i int) limit.Key {
	return limit.Key{Hi: uint64(i+1) * 0x9e3779b97f4a7c15, Lo: uint64(i)}
}

// agree gives a Store the seed, as a merge does.
func agree(s *Store) { s.setSeed(seed, 0, s.loads) }

// use adds one token to each of some counters.
func use(s *Store, now limit.Instant, p *decide.Params, keys ...int) {
	rule := record.NewRule(7, 1, *p, false)
	for _, k := range keys {
		state := p.Debit(s.table.parts[partOf(key(k))][key(k)].State, now, 1)
		s.apply(now, []record.LevelChange{{Key: key(k), Level: record.Level{Rule: rule, State: state, At: now}}}, false)
	}
}

// all returns the levels in their binary form.
func all(s *Store) map[limit.Key]string {
	got := map[limit.Key]string{}
	for k, l := range s.All() {
		got[k] = string(record.AppendLevel(nil, k, &l))
	}
	return got
}

// crashStep is one write, which a crash may follow.
type crashStep struct {
	keys  []int
	crash bool
}

var crashSteps = rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) crashStep {
	return crashStep{rapid.SliceOfN(rapid.IntRange(0, 500), 0, 200).Draw(rt, "keys"), rapid.IntRange(0, 4).Draw(rt, "crash") == 0}
}), 1, 30)

// A crash does not close the file. All written counts are in it nevertheless.
func TestCountsSurviveACrash(t *testing.T) {
	t.Run("folder", func(t *testing.T) {
		rapid.Check(t, func(rt *rapid.T) { survive(t, rt.Fatalf, folder(t.TempDir()), crashSteps.Draw(rt, "steps")) })
	})
	t.Run("postgres", func(t *testing.T) {
		suite.Part(t, suite.Integration)
		db := newTestDatabase(t, pgtest.Database(t))
		for i := range 8 { // connections take too long for more
			survive(t, t.Fatalf, db.newDisk(), append(crashSteps.Example(i), crashStep{crash: true}))
		}
	})
}

func survive(t *testing.T, fatalf func(string, ...any), d disk, steps []crashStep) {
	p := must(decide.CalendarWindow(1000, decide.Year))
	s := openOn(t, d)
	agree(s)
	for i, step := range steps {
		now := start.Add(limit.Span(i) * limit.Second)
		use(s, now, p, step.keys...)
		s.Write(now)
		if !step.crash {
			continue
		}
		want := all(s)
		if err := s.Close(); err != nil { // releases the lock, and writes nothing
			fatalf("%v", err)
		}
		s = openOn(t, d)
		if got := all(s); !maps.Equal(got, want) {
			fatalf("%d counters after a crash, want %d", len(got), len(want))
		}
		if s.Seed() != seed {
			fatalf("the seed is %v", s.Seed())
		}
	}
	_ = s.Close()
}

// The log does not grow for ever.
func TestTheFileStaysSmall(t *testing.T) {
	suite.Only(t, suite.Integration)
	eachStore(t, func(t *testing.T, newDisk func() disk) {
		p := must(decide.CalendarWindow(1000, decide.Year))
		s := openOn(t, newDisk())
		keys := make([]int, 1000)
		for i := range keys {
			keys[i] = i
		}
		for i := range 300 {
			now := start.Add(limit.Span(i) * limit.Second)
			use(s, now, p, keys...)
			s.Write(now)
		}
		if size := s.Report().Bytes; size == 0 || size > 80*int64(len(keys)*countSize) {
			t.Errorf("%d counters take %d bytes", len(keys), size)
		}
	})
}

func TestEndedCountsAreRemoved(t *testing.T) {
	eachStore(t, func(t *testing.T, newDisk func() disk) {
		p := must(decide.FixedWindow(10, limit.Minute))
		s := openOn(t, newDisk())
		for i := range 300 {
			now := start.Add(limit.Span(i) * limit.Minute)
			use(s, now, p, i)
			s.Write(now)
		}
		if got := s.Report().Counters; got > 150 {
			t.Errorf("%d counters, of which one is in use", got)
		}
	})
}

// A store keeps what is readable of a damaged file, and works with a new one.
func TestADamagedFile(t *testing.T) {
	suite.Only(t, suite.Integration)
	p := must(decide.CalendarWindow(1000, decide.Year))
	dir := t.TempDir()
	s := open(t, dir)
	agree(s)
	for i := range 5000 {
		use(s, start, p, i)
		if i%500 == 0 {
			s.Write(start)
		}
	}
	s.Write(start)
	want := all(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(filepath.Join(dir, countsFile))
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		content := append([]byte(nil), whole...)
		for range rapid.IntRange(0, 5).Draw(rt, "damages") {
			from := rapid.IntRange(0, len(content)-1).Draw(rt, "from")
			for i := from; i < min(len(content), from+rapid.IntRange(1, 5000).Draw(rt, "length")); i++ {
				content[i] ^= 0x55
			}
		}
		if rapid.Bool().Draw(rt, "too short") {
			content = content[:rapid.IntRange(0, len(content)).Draw(rt, "size")]
		}
		if err := os.WriteFile(filepath.Join(dir, countsFile), content, 0o600); err != nil {
			rt.Fatal(err)
		}
		s := open(t, dir)
		for k, c := range all(s) {
			if want[k] != c {
				rt.Fatalf("a damaged count: %+v, want %+v", c, want[k])
			}
		}
		agree(s)
		use(s, start, p, 6000)
		s.Write(start)
		s.Write(start.Add(lossTime))
		if problem := s.Report().Problem; problem != "" {
			rt.Fatal(problem)
		}
		kept := all(s)
		_ = s.Close()
		if got := all(open(t, dir)); !maps.Equal(got, kept) {
			rt.Fatalf("%d counters in the new file, want %d", len(got), len(kept))
		}
	})
}

// A file in place of the folder stands for every disk that cannot be written, because tests may run as root.
func TestADiskThatCannotBeWritten(t *testing.T) {
	p := must(decide.CalendarWindow(1000, decide.Year))
	dir := filepath.Join(t.TempDir(), "counts")
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s := open(t, dir)
	use(s, start, p, 1)
	s.Write(start)
	if r := s.Report(); r.Problem == "" || r.Counters != 1 {
		t.Errorf("the report is %+v, want a problem and one counter", r)
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	s.Write(start.Add(retryDelay)) // reads the file
	agree(s)
	s.Write(start.Add(retryDelay))
	if r := s.Report(); r.Problem != "" {
		t.Errorf("the problem stays: %s", r.Problem)
	}
	want := all(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if got := all(open(t, dir)); !maps.Equal(got, want) {
		t.Errorf("%d counters in the file, want 1", len(got))
	}
}

// A handler lists the counts, and may write them to a slow client.
func TestTheStoreIsUsableWhileItsCountsAreListed(t *testing.T) {
	eachStore(t, func(t *testing.T, newDisk func() disk) {
		p := must(decide.CalendarWindow(1000, decide.Year))
		s := openOn(t, newDisk())
		use(s, start, p, 1, 2, 3)
		listed := 0
		for range s.All() {
			listed++
			use(s, start, p, 1, 2, 3) // waits for ever if the list holds the lock
			s.Write(start)
		}
		if listed != 3 {
			t.Errorf("%d counters are listed, want 3", listed)
		}
	})
}

// readOnlyDisk stands for a disk that cannot be written, because a test as root can write anywhere.
type readOnlyDisk struct{ disk }

func (d readOnlyDisk) open(name string) (file, error) {
	f, _ := d.disk.open(name)
	return f, os.ErrPermission
}

func (d readOnlyDisk) setAside(name, suffix string) (string, error) {
	return renameAside(d, name, suffix)
}

func (readOnlyDisk) rename(_, _ string) error { return os.ErrPermission }

func TestADiskThatCanOnlyBeRead(t *testing.T) {
	p := must(decide.CalendarWindow(1000, decide.Year))
	dir := t.TempDir()
	s := open(t, dir)
	agree(s)
	use(s, start, p, 1, 2)
	s.Write(start)
	want := all(s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = newStore(readOnlyDisk{folder(dir)}, 10, slog.New(slog.DiscardHandler))
	if got := all(s); !maps.Equal(got, want) || s.Seed() != seed {
		t.Errorf("%d counters and the seed %v, want 2 and %v", len(got), s.Seed(), seed)
	}
}
