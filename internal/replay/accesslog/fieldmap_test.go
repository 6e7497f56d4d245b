package accesslog

import (
	"strings"
	"testing"
)

const (
	columns  = "time=t client=ip path=url"
	headRow  = "t,ip,url\n"
	dataRow  = "2026-03-02T10:00:05.250Z,192.0.2.7,/a\n"
	wantRow  = "10:00:05.25 192.0.2.7  /a 0"
	jsonHead = `{"t":"2026-03-02T10:00:05.250Z","ip":"192.0.2.7","url":"/a"`
)

// exports are logs with a map of fields. Want has their requests, and then the reasons for unreadable lines.
var exports = []struct{ name, fields, text, want string }{
	{
		"all values", "end=t client=c.ip method=m host=h path=p query=q status=s duration.us=d header.X-Api-Key=c.headers.key",
		`{"t":1772445605250000,"c":{"ip":"192.0.2.7","headers":{"key":["k","l"]}},"m":"GET","h":"h","p":"/a","q":"?b=c","s":"429","d":50000.0}`,
		"10:00:05.2 192.0.2.7 GET h/a 429 took 50ms ?b=c x-api-key=k",
	},
	{"dots in names", "time=a.t request=a.b.r", `{"a.t":1772445605.25,"a":{"b.r":"GET /a HTTP/1.1"}}`, "10:00:05.25  GET /a 0"},
	{"a prefix", columns, "web-1 | " + jsonHead + "}", wantRow},
	{"a list that looks like a heading", columns, jsonHead + `,"l":["a","t","b"]}`, wantRow},
	{"a status from pandas", columns + " status=s", jsonHead + `,"s":200.0}`, "10:00:05.25 192.0.2.7  /a 200"},
	{"a message with a time", columns, `{"t":"2026-03-02T10:00:05Z","msg":"ready"}` + "\n" + jsonHead + "}", wantRow},
	{"another format too", columns, common + "\n" + jsonHead + "}", wantCommon + "\n" + wantRow},
	{"a duration with a comma", columns + " duration.s=d", jsonHead + `,"d":"1,502"}`, errDuration.Error()},
	{"the wrong method", columns + " method=ip", jsonHead + "}", errMethod.Error()},

	{"CSV", columns, headRow + dataRow, wantRow},
	{"a spreadsheet", columns, "\ufeffsep=;\r\nRequests; March\r\n\r\n t ;ip;url;\r\n;;;\r\n1772445605250; 192.0.2.7;/a;\r\n", wantRow},
	{"tabs, and an empty last cell", columns, strings.ReplaceAll("t,ip,url,x\n"+strings.TrimSpace(dataRow)+",\n", ",", "\t"), wantRow},
	{
		"quotes", "time=t header.a=a,b", "\"t\",\"a,b\"\n" + `"Mar 2, 2026 @ 10:00:05.250","say ""hi"",` + "\n\n" + `again"`,
		"10:00:05.25    0 a=say \"hi\",\n\nagain",
	},
	{"two exports", columns, headRow + dataRow + "\ufeffurl,ip,t\n/a,192.0.2.7,1772445605250\n", wantRow + "\n" + wantRow},
	{"a shifted row", columns, headRow + "1772445605,250,192.0.2.7,/a\n", errColumns.Error()},
	{"a cut row", columns, headRow + dataRow + `1772445605,"192`, wantRow + "\n" + errCut.Error()},
	{"a stray quote", columns, headRow + `"` + strings.Repeat(dataRow, maxRowLines+2), wantRow + "\n" + errCut.Error()},

	{
		"captures of HAProxy", "host=capture.0 header.user-agent=capture.2 client=capture.1",
		"10.0.0.1:4711" + afterPeer + `{h|192.0.2.7|a #7C b} {text/plain} "GET /a HTTP/1.1"`, "10:00:05.25 192.0.2.7 GET h/a 200 took 7ms user-agent=a | b",
	},
}

func TestExports(t *testing.T) {
	for _, c := range exports {
		t.Run(c.name, func(t *testing.T) {
			r := open(t, c.text, Options{Fields: strings.Fields(c.fields)})
			got := collect(t, r, describe)
			for _, sample := range r.Summary().Samples {
				if sample.Reason != errUnknown.Error() { // a title
					got = append(got, sample.Reason)
				}
			}
			if got := strings.Join(got, "\n"); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestExportedTimes(t *testing.T) {
	const exact, local, whole = "10:00:05.25", "10:00:05.25 without a zone", "10:00:05 in whole seconds"
	for text, want := range map[string]string{
		"2026-03-02T11:00:05.25+01:00": exact, "2026-03-02 11:00:05.250+01": exact, "2026-03-02 05:00:05.250 -0500": exact, "2026-03-02 10:00:05.25 UTC": exact,
		"1772445605.25": exact, "1772445605250": exact, "1772445605250000": exact, "1772445605250000000": exact,
		"2026-03-02 10:00:05.250": local, "2026-03-02T10:00:05.250": local, "Mar 2, 2026 @ 10:00:05.250": local,
		"02/Mar/2026:11:00:05 +0100": whole, "1772445605": whole, "1772445605000": whole, "2026-03-02T10:00:05.000Z": whole,
		"03/02/2026 10:00:05": "", "2026-03-02 10:00": "", "2026-03-02 10:00:05 CET": "", "2026-03-02 10:00:05 PM": "", "1.77245E+12": "", "": "",
	} {
		r := open(t, "t;ip\n"+text+";192.0.2.7", Options{Fields: []string{"time=t", "client=ip"}})
		got := strings.Join(collect(t, r, func(e *Entry) string { return e.Time.Time().Format("15:04:05.999") }), "")
		if s := r.Summary(); s.WholeSeconds {
			got += " in whole seconds"
		} else if strings.Contains(strings.Join(s.Warnings, ""), "read as UTC") {
			got += " without a zone"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestMistakesInFields(t *testing.T) {
	for _, c := range []struct{ fields, text, want string }{
		{"ip", "", "--field ip: write VALUE=FIELD"},
		{"ClientIP=client", "", "before the =, write time, end, client"},
		{"duration=d", "", "write duration.s, duration.ms"},
		{"client=ip", "", "add --field time=FIELD"},
		{"time=t", "", "such as --field client=FIELD"},
		{"time=t usage.input=n", "t,n\n2026-12-01T10:00:00Z,5", "a request also needs a client, request, method, host, path or header.NAME"},
		{"time=t end=e", "", "--field time=t and --field end=e name the same value"},
		{columns + " host=h", jsonHead + `,"a":{"b":1}}`, "--field host=h: no line of standard input has that field: write one of t, ip, url, a.b"},
		{columns + " host=h", headRow + dataRow, "standard input: --field host=h: the heading has no such column: write one of t, ip, url"},
		{"client=ip time=T", headRow + dataRow, "--field time=T: no line of standard input has that field: write one of t, ip, url"},
		{columns, "t,ip,url,ip\n", "--field client=ip: the heading has several such columns"},
		{columns, strings.ReplaceAll(headRow+dataRow, "\n", "\r"), errReturn.Error()},
		{columns, dataRow, "--field needs CSV with a heading"},
		{"host=capture.0", haproxy, `add "capture request header NAME len 128"`},
		{"host=capture.2", strings.Replace(haproxy, `"`, `{a|b} "`, 1), "write one of capture.0, capture.1"},
	} {
		r, err := Open([]string{"-"}, Options{Stdin: strings.NewReader(c.text), Fields: strings.Fields(c.fields)})
		if err == nil {
			err = r.Load()
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.fields, err, c.want)
		}
	}
}

func TestAdvisesOnAnUnknownExport(t *testing.T) {
	for text, want := range map[string]string{
		`{"EdgeEndTimestamp":2,"EdgeStartTimestamp":1,"ClientIP":"secret"}`: "for example: --field time=EdgeStartTimestamp --field client=ClientIP",
		`web-1 | {"key":"secret","source":{"ip":""}}`:                       "fields key, source.ip. Name those that your limits need, for example: --field time=FIELD --field client=source.ip",
		"Report, March\nTime,Ann's Client IP,x\n1,secret,2":                 `fields Time, Ann's Client IP, x. Name those that your limits need, for example: --field time=Time --field 'client=Ann'\''s Client IP'`,
		"[\n  {\n": "for example with jq -c '.[]'.",
		dataRow:    "",
	} {
		r := open(t, text, Options{})
		err := r.Load()
		if got := strings.Join(r.Summary().Warnings, "\n"); err != nil || !strings.HasSuffix(got, want) || want == "" && got != "" || strings.Contains(got, "secret") {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestAPathAloneHasNoQuery(t *testing.T) {
	for rest, want := range map[string]bool{`"uri":"/a"}`: false, `"uri":"/a","args":""}`: true, `"request_uri":"/a?b"}`: true} {
		r := open(t, nginxHead+rest, Options{})
		if err := r.Load(); err != nil || r.Summary().Has.Query != want {
			t.Errorf("%s: got %+v, %v", rest, r.Summary().Has, err)
		}
	}
}
