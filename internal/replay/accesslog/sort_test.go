package accesslog

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const epoch = 1772445600 // seconds

func timeOf(e *Entry) limit.Instant { return e.Time }

// lineAt returns a line with whole seconds.
func lineAt(second, client int) string {
	return fmt.Sprintf(`10.0.0.%d - - [%d] "GET / HTTP/1.1" 200 0`+"\n", client, epoch+second)
}

func TestAnyOrderIsSorted(t *testing.T) {
	type request struct {
		time limit.Instant
		line int
		path string
	}
	rapid.Check(t, func(rt *rapid.T) {
		var text strings.Builder
		var want []request
		for i, ms := range rapid.SliceOf(rapid.IntRange(0, 50)).Draw(rt, "milliseconds") {
			path := "/" + strings.Repeat("a", rapid.IntRange(0, 300).Draw(rt, "length"))
			fmt.Fprintf(&text, `::1 - - [%d.%03d] "GET %s HTTP/1.1" 200 0`+"\n", epoch, ms, path)
			want = append(want, request{limit.Instant(epoch*limit.Second + limit.Span(ms)*limit.Millisecond), i + 1, path})
		}
		slices.SortStableFunc(want, func(a, b request) int { return cmp.Compare(a.time, b.time) })
		r := open(t, text.String(), Options{bufferSize: rapid.IntRange(1, 1000).Draw(rt, "buffer")})
		defer func() { _ = r.Close() }()
		for _, size := range []int{blockSize, 1, 100} {
			got := collect(t, r, func(e *Entry) request { return request{e.Time, e.Line, strings.Clone(e.HTTP.Path)} })
			if !slices.Equal(got, want) {
				rt.Fatalf("got %v, want %v", got, want)
			}
			r.Rewind()
			r.merger.bufferSize = size
		}
		if s := r.Summary(); len(want) > 0 && (s.First != want[0].time || s.Last != want[len(want)-1].time) {
			rt.Fatalf("got %d to %d for %v", s.First, s.Last, want)
		}
	})
}

func TestSpread(t *testing.T) {
	text := strings.Repeat(lineAt(0, 1), 2) + lineAt(1, 1) + strings.Repeat(lineAt(0, 1), 2) + strings.Repeat(lineAt(1, 1), 4)
	got := collect(t, open(t, text, Options{}), func(e *Entry) string { return fmt.Sprint(e.Line, "@", e.Time.Time().Format("5.999")) })
	if want := "1@0 2@0.25 4@0.5 5@0.75 3@1 6@1.2 7@1.4 8@1.6 9@1.8"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSpreadAcrossRuns(t *testing.T) {
	var text strings.Builder
	for second := range 50 {
		text.WriteString(strings.Repeat(lineAt(second, 1), 8))
	}
	for i, at := range collect(t, open(t, text.String(), Options{bufferSize: 1500}), timeOf) {
		if want := limit.Instant(epoch*limit.Second + limit.Span(i)*limit.Second/8); at != want {
			t.Fatalf("request %d is at %d, want %d", i, at, want)
		}
	}
}

func TestPodsGiveOneResultInAnyForm(t *testing.T) {
	var files []string
	var concatenated, prefixed string
	for pod := range 5 {
		var text string
		for second := range 20 {
			text += strings.Repeat(lineAt(second, pod), 2)
		}
		files = append(files, write(t, text))
		concatenated += text
		prefixed += eachOf(func(l string) string { return fmt.Sprintf("[pod/web-%d/proxy] %s", pod, l) })(text)
	}
	r, err := Open(files, Options{})
	if err != nil {
		t.Fatal(err)
	}
	times := collect(t, r, timeOf)
	for i := 1; i < len(times); i++ {
		if gap := times[i].Sub(times[i-1]); gap < 50*limit.Millisecond {
			t.Fatalf("10 requests a second have a gap of %d ns", gap)
		}
	}
	r.Rewind()
	want := collect(t, r, describe)
	for name, text := range map[string]string{"cat": concatenated, "kubectl": prefixed} {
		for _, size := range []int{0, 1100, 1200, 1300, 1500} {
			if got := collect(t, open(t, text, Options{bufferSize: size}), describe); len(got) != 200 || !slices.Equal(got, want) {
				t.Errorf("%s with a buffer of %d: got %q\nwant %q", name, size, got[:10], want[:10])
			}
		}
	}
}

func TestTemporaryFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the file has a name until it is closed")
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	r := open(t, common, Options{bufferSize: 1})
	if err := r.Load(); err != nil || r.sorter.file == nil {
		t.Fatalf("no file: %v", err)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("a signal would leave %v", left)
	}
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	if err := open(t, common, Options{bufferSize: 1}).Load(); err == nil || !strings.Contains(err.Error(), "set TMPDIR") {
		t.Errorf("got %v", err)
	}
}

func TestLinesDoNotAllocate(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	const few, many = 1000, 10_000
	for _, name := range realLogs(t) {
		measure := func(lines int) int64 {
			log := newTraffic(t, name, lines)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			drain(t, log, Options{bufferSize: 64 << 10}, lines)
			runtime.ReadMemStats(&after)
			return int64(after.Mallocs - before.Mallocs)
		}
		if a, b := measure(few), measure(many); b-a > (many-few)/10 {
			t.Errorf("%s: %d allocations for %d lines, and %d for %d", name, a, few, b, many)
		}
	}
}

func TestMemoryDoesNotGrow(t *testing.T) {
	heap := func(lines int) int64 {
		r, err := Open([]string{"-"}, Options{Stdin: newTraffic(t, "testdata/nginx-main.log", lines), bufferSize: 64 << 10})
		if err != nil || r.Load() != nil {
			t.Fatal(err, r.err)
		}
		defer func() { _ = r.Close() }()
		return memory.Live()
	}
	if few, many := heap(5000), heap(50_000); many > few+256<<10 {
		t.Errorf("ten times the lines take %d bytes instead of %d", many, few)
	}
}
