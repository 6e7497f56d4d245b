package counts

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
)

func newHitPool(t *testing.T) *testPool {
	p := newPool(t, minutely)
	p.tallies = true
	return p
}

// hitID returns a client's hit count for a window of a year.
func (n *testNode) hitID(client ...string) hitcount.ID {
	const year = 365 * 24 * limit.Hour
	ends := (limit.Span(n.pool.now)/year + 1) * year
	return hitcount.ID{Key: n.Engine.Tallies().Key(year, client), Ends: uint64(ends / limit.Second)}
}

// hit counts hits of some clients, and waits until they are stored.
func (n *testNode) hit(hits uint64, clients ...string) {
	c := &hitcount.Call{Waiter: polling{}}
	for _, client := range clients {
		c.Hits = append(c.Hits, hitcount.Hit{ID: n.hitID(client), Hits: hits, Limit: quota})
	}
	n.Engine.Tallies().Begin(n.pool.now, c)
	n.pool.run(limit.Second)
	n.Engine.Tallies().Finish(c)
}

func (p *testPool) wantHits(when, client string, want uint64) {
	p.t.Helper()
	for _, n := range p.nodes {
		if got := n.Engine.Tallies().Total(n.hitID(client)); got != want {
			p.t.Errorf("%s: %s counts %d hits of %s, want %d", when, n.name, got, client, want)
		}
	}
}

func manyClients(n int) (clients []string) {
	for i := range n {
		clients = append(clients, fmt.Sprint(i))
	}
	return clients
}

func TestHitCountsSurviveACrashOfAll(t *testing.T) {
	for _, size := range []int{1, 3} {
		p := newHitPool(t)
		disks := make([]MemoryDisk, size)
		for round := range uint64(3) {
			for i := range disks {
				p.launch(fmt.Sprint(i), &disks[i], 0)
			}
			p.wantHits("before they have met", "alice", 7*round)
			p.run(5 * limit.Second)
			p.wantHits("after a restart", "alice", 7*round)
			p.nodes[0].hit(7, "alice")
			p.crash(p.nodes...)
		}
	}
}

func TestHitCountsOfTwoSidesAreMerged(t *testing.T) {
	p := newHitPool(t)
	disks := []disk{&MemoryDisk{}, &MemoryDisk{}}
	p.boot("a", disks[0])
	p.boot("b", disks[1]).hit(7, "alice", "bob")
	p.crash(p.nodes...)
	a := p.launch("a", disks[0], 0)
	b := p.launch("b", disks[1], 1)
	p.run(5 * limit.Second)
	a.hit(1, "alice")
	b.hit(2, "bob")
	b.side = 0
	p.updateViews()
	p.run(5 * limit.Second)
	p.wantHits("after they have met", "alice", 8)
	p.wantHits("after they have met", "bob", 9)
}

func TestAFolderWithHitCountsMeetsARunningPool(t *testing.T) {
	for name, tc := range map[string]struct {
		enforcers  int
		age        limit.Span
		used, want uint64
	}{
		"two enforcers with usage":         {enforcers: 2, used: 70, want: 70},
		"one enforcer after an hour":       {enforcers: 1, age: 70 * limit.Minute, used: 70, want: 70},
		"one empty volume has begun early": {enforcers: 1, used: 70, want: 600},
		"a pool without usage":             {enforcers: 3, want: 600},
	} {
		t.Run(name, func(t *testing.T) {
			p := newHitPool(t)
			older := &MemoryDisk{}
			p.boot("older", older).hit(600, "alice")
			p.crash(p.nodes...)
			for i := range tc.enforcers {
				p.boot(fmt.Sprint(i), &MemoryDisk{})
			}
			p.nodes[0].hit(tc.used, "alice")
			p.skip(tc.age)
			r := p.boot("older", older).Report()
			p.wantHits("after they have met", "alice", tc.want)
			if r.Counters != 1 || strings.Contains(r.Problem, hitsFile+seedInfix) != (tc.want == tc.used) {
				t.Errorf("the enforcer with the older folder reports %+v", r)
			}
			p.crash(p.nodes...)
			p.boot("older", older)
			p.wantHits("after a restart", "alice", tc.want)
		})
	}
}

func TestTheUserReturnsToEarlierHitCounts(t *testing.T) {
	p := newHitPool(t)
	older := &MemoryDisk{}
	p.boot("older", older).hit(600, "alice")
	p.crash(p.nodes...)
	p.boot("a", &MemoryDisk{}).hit(70, "alice")
	p.crash(p.boot("older", older))
	p.choice = KeepEarlier
	p.boot("older", older)
	p.run(5 * limit.Second)
	p.wantHits("after the choice", "alice", 600)
}

func TestDamagedFilesBesideHitCounts(t *testing.T) {
	for want, damaged := range map[uint64][]string{7: {countsFile, recordsFile}, 0: {hitsFile}} {
		p := newHitPool(t)
		dir := folder(t.TempDir())
		p.boot("a", dir).hit(7, "alice")
		p.crash(p.nodes...)
		for _, name := range damaged {
			if err := os.WriteFile(dir.path(name), bytes.Repeat([]byte("x"), 1<<16), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		n := p.boot("a", dir)
		if problem := n.Store.Report().Problem; !strings.Contains(problem, damagedSuffix) {
			t.Errorf("%v: the problem is %q", damaged, problem)
		}
		n.hit(1, "alice")
		p.crash(n)
		p.boot("a", dir)
		p.wantHits(fmt.Sprint(damaged), "alice", want+1)
	}
}

// meteredDisk counts the bytes that are written to hitsFile.
type meteredDisk struct {
	MemoryDisk
	written int
}

type meteredFile struct {
	file
	written *int
}

func (d *meteredDisk) open(name string) (file, error) {
	f, err := d.MemoryDisk.open(name)
	if name == hitsFile {
		f = meteredFile{f, &d.written}
	}
	return f, err
}

func (f meteredFile) write(b *batch) error {
	_ = b.each(func(_ string, _, value []byte) error {
		*f.written += len(value)
		return nil
	})
	return f.file.write(b)
}

func TestAWriteOfHitCountsFollowsTheChanges(t *testing.T) {
	p := newHitPool(t)
	p.maxKeys = 50_000
	d := &meteredDisk{}
	n := p.boot("a", d)
	n.hit(1, manyClients(p.maxKeys)...)
	all := d.written
	p.crash(n)
	d.written = 0
	p.boot("a", d).hit(1, "0")
	if d.written == 0 || d.written > all/20 {
		t.Errorf("a start and one hit write %d bytes, and all hit counts %d", d.written, all)
	}
	p.wantHits("after a restart", "0", 2)
	p.wantHits("after a restart", "49999", 1)
}

func TestHitCountsAreStoredAfterMoreChangesThanFit(t *testing.T) {
	p := newHitPool(t)
	d := &MemoryDisk{}
	n := p.boot("a", d)
	n.hit(1, manyClients(2*p.maxKeys)...)
	p.crash(n)
	again := p.boot("a", d).Engine.Tallies()
	for _, client := range manyClients(2 * p.maxKeys) {
		id := n.hitID(client)
		if got, want := again.Total(id), n.Engine.Tallies().Total(id); got != want {
			t.Fatalf("client %s has %d hits after a restart, want %d", client, got, want)
		}
	}
}

func TestAFolderThatCannotBeWrittenWarnsOnce(t *testing.T) {
	notAFolder := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(notAFolder, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	s := Open(filepath.Join(notAFolder, "counts"), 100, slog.New(slog.NewTextHandler(&log, nil)))
	attach(s, engine.Options{Node: "a", MaxKeys: 100, Born: start, Tallies: true}, 1)
	for i := range limit.Span(4) {
		s.Write(start.Add(i * retryDelay))
	}
	if strings.Count(log.String(), CannotStore) != 1 || s.Report().Problem == "" {
		t.Errorf("the problem is %q, and the log:\n%s", s.Report().Problem, &log)
	}
}
