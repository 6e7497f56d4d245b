package accesslog

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// The times in testdata.
var (
	isoTime    = regexp.MustCompile(`2026-12-..T..:..:..`)
	commonTime = regexp.MustCompile(`../Dec/2026:..:..:..`)
	unixTime   = regexp.MustCompile(`\b1798\d{6}\b`)
)

// traffic is a log that repeats a line of testdata with new times, 1,000 lines a second.
type traffic struct {
	line       string
	left       int // lines
	second     time.Time
	text, rest []byte // of the second
}

func newTraffic(t testing.TB, name string, lines int) io.Reader {
	for line := range strings.Lines(read(t, name)) {
		if strings.Contains(line, "/orders") {
			return &traffic{line: strings.ReplaceAll(line, "Shop.", "shop."), left: lines, second: time.Date(2026, 12, 27, 0, 0, 0, 0, time.UTC)}
		}
	}
	t.Fatalf("%s has no order", name)
	return nil
}

func (g *traffic) Read(p []byte) (int, error) {
	if len(g.rest) == 0 {
		if g.left == 0 {
			return 0, io.EOF
		}
		line := isoTime.ReplaceAllString(g.line, g.second.Format("2006-01-02T15:04:05"))
		line = commonTime.ReplaceAllString(line, g.second.Format("02/Jan/2006:15:04:05"))
		line = unixTime.ReplaceAllString(line, fmt.Sprint(g.second.Unix()))
		n := min(g.left, 1000)
		g.text = g.text[:0]
		for range n {
			g.text = append(g.text, line...)
		}
		g.rest = g.text
		g.left -= n
		g.second = g.second.Add(time.Second)
	}
	n := copy(p, g.rest)
	g.rest = g.rest[n:]
	return n, nil
}

// drain reads a log that has this number of requests.
func drain(t testing.TB, log io.Reader, o Options, lines int) {
	o.Stdin = log
	r, err := Open([]string{"-"}, o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Close() }()
	n := 0
	for _, err = r.Next(); err == nil; _, err = r.Next() {
		n++
	}
	if !errors.Is(err, io.EOF) || n != lines {
		t.Fatalf("%d of %d requests: %v", n, lines, err)
	}
}

// BenchmarkReader measures a line from the input to Next, with the temporary file.
func BenchmarkReader(b *testing.B) {
	for _, name := range realLogs(b) {
		b.Run(strings.TrimSuffix(filepath.Base(name), ".log"), func(b *testing.B) {
			b.ReportAllocs()
			drain(b, newTraffic(b, name, b.N), Options{}, b.N)
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "lines/s")
		})
	}
}
