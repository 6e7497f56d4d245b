package accesslog

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const stamp = "2026-03-02T10:00:05.123456789Z "

func gzipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return b.String()
}

func utf16Of(order unicode.Endianness, mark unicode.BOMPolicy) func(string) string {
	return func(text string) string {
		text, _ = unicode.UTF16(order, mark).NewEncoder().String(text)
		return text
	}
}

func eachOf(change func(line string) string) func(string) string {
	return func(text string) string {
		var out strings.Builder
		for line := range strings.Lines(text) {
			out.WriteString(change(line))
		}
		return out.String()
	}
}

func docker(text string) string {
	return `{"log":` + jsonText(text) + `,"stream":"stdout","time":"2026-03-02T10:00:05Z"}` + "\n"
}

func write(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "access.log")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

var variants = map[string]func(string) string{
	"gzip":                gzipped,
	"concatenated gzip":   func(s string) string { return gzipped(s[:100]) + gzipped(s[100:]) },
	"byte-order marks":    eachOf(func(l string) string { return "\ufeff" + l }),
	"UTF-16":              utf16Of(unicode.LittleEndian, unicode.UseBOM),
	"big-endian UTF-16":   utf16Of(unicode.BigEndian, unicode.UseBOM),
	"CRLF, empty lines":   func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n \r\n\n") },
	"no last newline":     strings.TrimSpace,
	"copytruncate":        func(s string) string { return strings.Repeat("\x00", maxLine+7) + s },
	"zeros after a crash": func(s string) string { return strings.Replace(s, "\n", "\n\x00\x00", 1) },
	"prefix":              eachOf(func(l string) string { return "[pod/web-1/proxy] " + l }),
	"timestamps":          eachOf(func(l string) string { return stamp + l }),
	"prefix, timestamps":  eachOf(func(l string) string { return "[pod/web-1/proxy] " + stamp + l }),
	"CRI":                 eachOf(func(l string) string { return stamp + "stdout F " + l }),
	"CRI in parts": eachOf(func(l string) string {
		return stamp + "stdout P " + l[:len(l)/2] + "\n" + stamp + "stderr F \n" + stamp + "stdout F " + l[len(l)/2:]
	}),
	"Docker":          eachOf(docker),
	"Docker in parts": eachOf(func(l string) string { return docker(l[:3]) + docker(l[3:]) }),
}

// exporters wrap a line. They may turn a message into an unreadable line, but lose or change no request.
var exporters = map[string]func(line string) string{
	"a word":               func(l string) string { return "ACCESS " + l },
	"compose":              func(l string) string { return "proxy-1  | " + l },
	"colored pods":         func(l string) string { return "\x1b[32mweb-0\x1b[0m \x1b[32mproxy\x1b[0m " + l },
	"an address and a tab": func(l string) string { return "10.0.0.5\t" + l },
	"a time and a tab":     func(l string) string { return "2026-03-02 10:00:05.123\t" + l },
	"labels":               func(l string) string { return stamp + `{app="web", pod="web-0"} ` + l },
	"logfmt":               func(l string) string { return "pod=web-0 log=" + strconv.Quote(l) + " stream=stdout" },
	"CSV": func(l string) string {
		return `2026-03-02 10:00:05,"","` + strings.ReplaceAll(l, `"`, `""`) + `",web-0`
	},
	"JSON": func(l string) string { return `{"level":"info","message":` + jsonText(l) + `}` },
	"JSON of a collector": func(l string) string {
		return `{"log":` + jsonText(l) + `,"stream":"stdout","kubernetes":{"pod":"web-0"}}`
	},
	"nested JSON, twice": func(l string) string { return `{"_source":{"a":` + jsonText(l) + `,"b":` + jsonText(l) + `}}` },
	"JSON behind a word": func(l string) string { return `web.log: {"line":` + jsonText(l) + `}` },
}

func jsonText(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted)
}

func TestReadsTheLineInsideAnExport(t *testing.T) {
	for _, name := range realLogs(t) {
		text := read(t, name)
		want := collect(t, open(t, text, Options{}), describe)
		for exporter, wrap := range exporters {
			r := open(t, eachOf(func(l string) string { return wrap(strings.TrimSpace(l)) + "\n" })(text), Options{})
			if got := collect(t, r, describe); !slices.Equal(got, want) {
				t.Errorf("%s, %s: got %q, %v", name, exporter, got, r.Summary().Samples)
			}
		}
	}
}

func TestVariants(t *testing.T) {
	for _, name := range realLogs(t) {
		text := read(t, name)
		plain := open(t, text, Options{})
		want := collect(t, plain, describe)
		for variant, change := range variants {
			r := open(t, change(text), Options{})
			got := collect(t, r, describe)
			if s := r.Summary(); !slices.Equal(got, want) || s.Messages != plain.Summary().Messages || s.Unreadable > 0 {
				t.Errorf("%s, %s: got %q\n%+v", name, variant, got, s)
			}
		}
	}
}

func TestShortReadsAndLongLine(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and other tests use the same goroutines")
	agent := strings.Repeat("a", 2*blockSize)
	text := "\x00\x00" + common + "\n" + common + ` "-" "` + agent + "\"\n" + common
	r, err := Open([]string{"-"}, Options{Stdin: iotest.OneByteReader(strings.NewReader(text))})
	if err != nil {
		t.Fatal(err)
	}
	got := collect(t, r, func(e *Entry) int { return len(e.HTTP.Headers.Get("user-agent")) })
	if !slices.Equal(got, []int{0, len(agent), 0}) {
		t.Errorf("got user agents of %d bytes", got)
	}
}

// One request with huge headers, or a damaged part of a file, must not cost the rest of the log.
func TestALongLineIsUnreadable(t *testing.T) {
	const good = common + "\n"
	long := strings.Repeat("a", maxLine)
	part := stamp + "stdout P " + long[:maxLine/2] + "\n"
	for name, c := range map[string]struct {
		text  string
		lines []int // of the requests
	}{
		"in the middle":       {good + long + "\n" + good, []int{1, 3}},
		"several buffers":     {good + long + long + long + good + good, []int{1, 3}},
		"at the end":          {good + long + long, []int{1}},
		"in parts":            {part + part + part + stamp + "stdout F " + good + stamp + "stdout F " + good, []int{5}},
		"in parts at the end": {good + part + part + part, []int{1}},
	} {
		r := open(t, c.text, Options{})
		if err := r.Load(); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		lines := collect(t, r, func(e *Entry) int { return e.Line })
		s := r.Summary()
		if !slices.Equal(lines, c.lines) || s.Unreadable != 1 || !strings.Contains(s.Samples[0].Reason, "2 MiB") || s.Samples[0].Text[:3] != "aaa" {
			t.Errorf("%s: requests in the lines %v, want %v; %+v", name, lines, c.lines, s)
		}
	}
}

func TestDamagedGzip(t *testing.T) {
	text, _ := io.ReadAll(newTraffic(t, "testdata/nginx-main.log", 3000))
	whole := gzipped(string(text))
	for want, text := range map[string]string{"is truncated": whole[:len(whole)/2], "has other data": whole + common} {
		r := open(t, text, Options{})
		got := collect(t, r, describe)
		if s := r.Summary(); len(got) < 1000 || s.Unreadable > 0 || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], want) {
			t.Errorf("got %+v, want a warning %q", s, want)
		}
	}
}

func TestWarnsOfDefaultTail(t *testing.T) {
	r := open(t, strings.Repeat("[pod/a/c] "+common+"\n[pod/b/c] "+common+"\n", kubectlTail), Options{})
	if err := r.Load(); err != nil || !strings.Contains(strings.Join(r.Summary().Warnings, ""), "--tail=-1") {
		t.Errorf("got %+v, %v", r.Summary(), err)
	}
}

func TestWarnsOfCopies(t *testing.T) {
	var lines []string
	for i := range 1000 {
		lines = append(lines, common+` "-" "agent `+strconv.Itoa(i)+"\"\n")
	}
	whole := strings.Join(lines, "")
	early := strings.Join(lines[:500], "")
	late := strings.Join(lines[500:], "")
	for name, c := range map[string]struct {
		first, second string
		warns         bool
	}{
		"gzip":                {whole, gzipped(whole), true},
		"a short log":         {common, common, true},
		"an earlier copy":     {whole, early, true},
		"with a prefix":       {whole, variants["prefix"](whole), true},
		"rotated":             {early, late, false},
		"the same first line": {common + "\n" + early, common + "\n" + late, false},
		"no requests":         {"nginx: ready\n", "nginx: ready\n", false},
	} {
		first := write(t, c.first)
		r, err := Open([]string{first, "-"}, Options{Stdin: strings.NewReader(c.second)})
		if err != nil || r.Load() != nil {
			t.Fatal(name, err, r.Load())
		}
		if got := strings.Join(r.Summary().Warnings, "\n"); strings.Contains(got, "count twice") != c.warns || c.warns && !strings.Contains(got, Printable(first)) {
			t.Errorf("%s: warnings %q", name, got)
		}
	}
}

func TestRefusesContent(t *testing.T) {
	withoutMark := utf16Of(unicode.LittleEndian, unicode.IgnoreBOM)(common)
	for _, text := range []string{withoutMark, "\xfd7zXZ\x00\x00", "PK\x03\x04\x14\x00", gzipped("access.log\x00\x00"), "\x7fELF\x02\x01\x01\x00"} {
		if _, err := open(t, text, Options{}).Next(); err == nil || !strings.Contains(err.Error(), "this is not a log") {
			t.Errorf("%.12q: the error is %v", text, err)
		}
	}
}

func TestRefusesArguments(t *testing.T) {
	name := write(t, common)
	for _, c := range []struct {
		paths []string
		o     Options
		want  string
	}{
		{nil, Options{}, "no log"},
		{[]string{name + "x"}, Options{}, "access.logx"},
		{[]string{filepath.Dir(name)}, Options{}, "is a folder"},
		{[]string{name, name}, Options{}, "the same log"},
		{[]string{"-", "-"}, Options{Stdin: strings.NewReader("")}, "the same log"},
		{[]string{name}, Options{Format: "iis"}, "write one of combined,"},
		{[]string{name}, Options{TrustedHops: -1}, "write 0 or more"},
	} {
		if _, err := Open(c.paths, c.o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func TestCancelWhilePipeIsSilent(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	stdin, w := io.Pipe()
	defer func() { _ = w.Close() }()
	go func() {
		_, _ = io.WriteString(w, common+"\n")
		cancel()
	}()
	r, err := Open([]string{"-"}, Options{Stdin: stdin, Context: ctx})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := r.Next(); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestProgress(t *testing.T) {
	text := strings.Repeat(common+"\n", 3*progressEvery)
	var done []int64
	r, err := Open([]string{write(t, text)}, Options{Progress: func(read, total int64) {
		done = append(done, read)
		if total != int64(len(text)) {
			t.Errorf("the total is %d, want %d", total, len(text))
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	collect(t, r, describe)
	if len(done) < 6 || !slices.IsSorted(done) || done[len(done)-1] != int64(len(text)) {
		t.Errorf("got %d of %d", done, len(text))
	}
}
