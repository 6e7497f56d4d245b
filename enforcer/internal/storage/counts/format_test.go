package counts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// Real enforcers wrote these files: 2d85226 one of format 1, and the first release with records one of format 2. A
// client had used 123 tokens of the limit yearly.
func TestFilesOfRealEnforcers(t *testing.T) {
	for _, path := range []string{"testdata/2d85226/counts-1.db", "testdata/records/counts-2.db"} {
		t.Run(path, func(t *testing.T) {
			p := newPool(t, yearly)
			dir := t.TempDir()
			p.now = limit.InstantOf(time.Date(2026, time.December, 27, 0, 0, 0, 0, time.UTC))
			if err := os.CopyFS(dir, os.DirFS(filepath.Dir(path))); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{"a", "renamed"} {
				n := p.boot(name, folder(dir))
				n.wantUsed("after a start", 123)
				p.crash(n)
			}
		})
	}
}

// A real enforcer wrote this file in place of envoyproxy/ratelimit. The entry y=alice of the domain web had 123 hits in a year.
func TestAFileWithHitCounts(t *testing.T) {
	p := newHitPool(t)
	dir := t.TempDir()
	p.now = limit.InstantOf(time.Date(2027, time.January, 6, 0, 0, 0, 0, time.UTC))
	if err := os.CopyFS(dir, os.DirFS("testdata/hits")); err != nil {
		t.Fatal(err)
	}
	n := p.boot("a", folder(dir))
	if got := n.Engine.Tallies().Total(n.hitID("web", "y", "alice")); got != 123 {
		t.Errorf("%d hits, want 123", got)
	}
	if got := n.Store.Report().Counters; got != 1 {
		t.Errorf("%d hit counts, want 1, because the day of the other has ended", got)
	}
}

// The file of the first release with storage has three counts of three limits: a calendar window, a bucket and a
// sliding window.
func TestFilesOfEarlierReleases(t *testing.T) {
	files, err := filepath.Glob("testdata/4d275f0/*.db")
	if err != nil || len(files) == 0 {
		t.Fatal(err, files)
	}
	for _, path := range files {
		t.Run(path, func(t *testing.T) {
			dir := t.TempDir()
			born := start
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, filepath.Base(path)), content, 0o600); err != nil {
				t.Fatal(err)
			}
			s := open(t, dir)
			if want := (gossip.Seed{Value: [16]byte{1, 2, 15: 3}, Born: born}); s.Seed() != want {
				t.Errorf("the seed is %+v, want %+v", s.Seed(), want)
			}
			got := s.old[0].byKey
			for i := range 3 {
				for j := range 3 {
					c := got[limit.Key{Hi: uint64(i) << 60, Lo: uint64(j)}]
					want := fmt.Sprintf("%d tokens of variant %d of limit %d", 100*i+10*j+1, j, i+7)
					if text := fmt.Sprintf("%v tokens of variant %d of limit %d", c.tokens, c.variant, c.limit); text != want {
						t.Errorf("%s, want %s", text, want)
					}
					if at := start.Add(limit.Span(3*i+j) * limit.Second); c.at != at || c.ends <= at {
						t.Errorf("the count is of %v and ends at %v, want %v", c.at.Time(), c.ends.Time(), at.Time())
					}
				}
			}
			if len(got) != 9 {
				t.Errorf("%d counts, want 9", len(got))
			}
		})
	}
}
