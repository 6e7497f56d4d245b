package denial

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var noon = time.Date(2026, time.March, 2, 12, 0, 0, 0, time.UTC)

// example has a key that looks like further fields.
var example = Sum{
	Name: Name{"shop", "web", "logins"}, Client: []string{Hash("alice"), Empty}, Key: "ä \" count=9 node=x\n{\x1b", Reason: UsedUp, Shadow: true, Computed: true, Rate: "5 per 1m",
	Count: 3, First: noon, Last: noon.Add(time.Second), Until: noon.Add(time.Minute), RequestID: "r-1", TraceID: "0af7", Node: "a",
}

func lines(s *Sum) (text, object string) {
	var a, b bytes.Buffer
	for _, h := range []slog.Handler{slog.NewTextHandler(&a, nil), slog.NewJSONHandler(&b, nil)} {
		slog.New(h).LogAttrs(context.Background(), slog.LevelInfo, Message, s.Attrs()...)
	}
	return strings.TrimSpace(a.String()), strings.TrimSpace(b.String())
}

func wrapped(field, line string) string {
	text, _ := json.Marshal(map[string]string{"stream": "stderr", field: line + "\n"})
	return string(text)
}

func indented(object string) string {
	var b bytes.Buffer
	_ = json.Indent(&b, []byte(object), "", "  ")
	return b.String()
}

// scan returns the entries in a file, and its last damage.
func scan(file string) (all []Entry, damage error) {
	s := Scanner{Found: func(e Entry) { all = append(all, e) }, Damaged: func(_ int, reason error) { damage = reason }}
	for line := range strings.SplitSeq(file, "\n") {
		s.Line(line)
	}
	s.Flush()
	return all, damage
}

// parse returns the first denials in a file, or nil.
func parse(file string) (*Sum, error) {
	all, damage := scan(file)
	for _, e := range all {
		if e.Sum != nil {
			return e.Sum, damage
		}
	}
	return nil, damage
}

func TestAllEntriesOfADocumentAreFound(t *testing.T) {
	text, object := lines(&example)
	events := `{"events":[` + wrapped("message", text) + "," + wrapped("message", object) + "]}"
	for _, file := range []string{"[" + object + "," + object + "]", events, indented(events), text + "\t" + text, wrapped("a", text+"\n"+text)} {
		if all, damage := scan(file); len(all) != 2 || damage != nil {
			t.Errorf("%s: %d entries, %v", file, len(all), damage)
		}
	}
	cut := indented(events)[:strings.LastIndex(indented(events), `"message"`)]
	if all, damage := scan(cut); len(all) != 1 || damage == nil {
		t.Errorf("a document that was cut has %d entries, %v", len(all), damage)
	}
}

func TestParseReadsLinesAsPeopleSaveThem(t *testing.T) {
	text, object := lines(&example)
	_, fields, _ := strings.Cut(text, "msg=denied ")
	for name, line := range map[string]string{
		"text":                   text,
		"JSON":                   object,
		"CRLF":                   text + "\r",
		"kubectl logs --prefix":  "[pod/default-enforcers-x/enforcer] 2026-03-02T12:00:10.123456789Z " + object,
		"containerd":             "2026-03-02T12:00:10.1Z stderr F " + text,
		"Grafana":                "2026-03-02 12:00:10.123\t" + object,
		"Envoy":                  "[2026-03-02 12:00:10.123][17][info][dynamic_modules] [abi_impl.cc:41] sluice: denied " + fields,
		"CSV":                    `2026-03-02,"` + strings.ReplaceAll(text, `"`, `""`) + `",pod`,
		"JSON in CSV":            `"` + strings.ReplaceAll(object, `"`, `""`) + `"`,
		"Docker":                 wrapped("log", text),
		"logcli":                 wrapped("line", wrapped("log", object)),
		"Cloud Logging":          `{"insertId":"1","jsonPayload":` + strings.Replace(object, `"msg"`, `"message"`, 1) + `}`,
		"labels of logcli":       `2026-03-02T12:00:10Z {pod="a", stream=""} ` + text,
		"Loki's API":             `{"data":{"result":[{"stream":{"pod":"a"},"values":[["1772452810000000000",` + strconv.Quote(object) + `]]}]}}`,
		"Elasticsearch":          indented(`{"hits":{"hits":[{"_source":` + object + `}]}}`),
		"gcloud":                 indented("[" + wrapped("textPayload", text) + "]"),
		"journald":               wrapped("MESSAGE", text),
		"a collector's message":  wrapped("msg", text),
		"logfmt":                 "pod=a line=" + strconv.Quote(text),
		"a table":                "| 12:00 | " + text + "|",
		"fields after the line":  text + " pod=x count=1",
		"JSON with spaces, CRLF": strings.Replace(object, `"msg":`, `"msg": `, 1) + "\r",
	} {
		got, err := parse(line)
		if diff := cmp.Diff(&example, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestParseSkipsOtherLines(t *testing.T) {
	for _, line := range []string{"", "level=INFO msg=ready", `level=WARN msg="access denied"`, `{"msg":"access denied"}`, "permission denied {"} {
		if got, err := parse(line); got != nil || err != nil {
			t.Errorf("%s: %v, %v", line, got, err)
		}
	}
}

func TestAClientCannotForgeOrDamageALine(t *testing.T) {
	text, object := lines(&example)
	for _, line := range []string{
		`192.0.2.1 - - "GET / HTTP/1.1" 200 "a,` + text + `"`, `192.0.2.1 - - "GET / HTTP/1.1" 200 "` + object + `"`, wrapped("user_agent", text),
		`level=WARN msg="unknown domain" domain=` + strconv.Quote(text), `{"msg":"unknown domain","domain":` + strconv.Quote(object) + "}",
	} {
		if got, err := parse(line); got != nil || err != nil {
			t.Errorf("%s: %v, %v", line, got, err)
		}
	}
}

func TestParseReportsDenialsThatItCannotRead(t *testing.T) {
	text, object := lines(&example)
	for _, line := range []string{`  "msg": "denied",`, "  msg: denied", `{"msg":"denied"}`, wrapped("log", text)[:200], wrapped("log", object)[:200]} {
		if got, err := parse(line); got != nil || err == nil {
			t.Errorf("%s: %v, %v", line, got, err)
		}
	}
}

func TestParseNoticesALineThatWasCut(t *testing.T) {
	text, object := lines(&example)
	for _, line := range []string{text, object} {
		for end := strings.Index(line, "namespace"); end < len(line); end++ {
			if got, err := parse(line[:end]); err == nil {
				t.Fatalf("%s: %v", line[:end], got)
			}
		}
	}
}

func TestHash(t *testing.T) {
	for part, want := range map[string]string{
		"alice":                       "#2bd806c97f0e00af", // printf alice | sha256sum
		"Basic YWxpY2U6c2VjcmV0":      "#2bd806c97f0e00af", // alice:secret
		"basic  YWxpY2U6cGFzc3dvcmQ=": "#2bd806c97f0e00af",
		"":                            Empty,
	} {
		if got := Hash(part); got != want {
			t.Errorf("%q: %s, want %s", part, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	text, object := lines(&example)
	for _, line := range []string{text, object, wrapped("log", text)} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		s, _ := parse(line)
		if s == nil || s.First.IsZero() || s.Last.IsZero() || min(s.First.UTC().Year(), s.Last.UTC().Year(), s.Until.UTC().Year()) < 1 ||
			max(s.First.UTC().Year(), s.Last.UTC().Year(), s.Until.UTC().Year()) > 9999 {
			return
		}
		text, _ := lines(s)
		if again, err := parse(text); err != nil || again.Count != s.Count || again.Name != s.Name || again.Key != s.Key {
			t.Errorf("%+v becomes %s, and then %+v, %v", s, text, again, err)
		}
	})
}
