package accesslog

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	afterClient = ` - - [02/Mar/2026:11:00:05 +0100] "GET /a HTTP/1.1" 200 12`
	common      = `192.0.2.7` + afterClient
	combined    = common + ` "-" "-"`
	wantCommon  = "10:00:05 192.0.2.7 GET /a 200"

	envoyHead = `[2026-03-02T10:00:05.250Z] "GET /a HTTP/2" 200 - 0 0 0 - `
	uuid      = "eaf67a80-bb3a-4880-b281-618f17cb1c6f"
	caddyHead = `{"logger":"http.log.access.log0","request":{"remote_ip":"192.0.2.7","method":"GET","uri":"/a"},"status":200,`

	afterPeer   = ` [02/Mar/2026:10:00:05.250] web app/one 0/0/0/1/7 200 138 - - ---- 1/1/0/0/0 0/0 `
	haproxy     = `192.0.2.7:4711` + afterPeer + `"GET /a HTTP/1.1"`
	wantHAProxy = "10:00:05.25 192.0.2.7 GET /a 200 took 7ms"
	nginxHead   = `{"time_local":"02/Mar/2026:11:00:05 +0100","remote_addr":"192.0.2.7","status":200,`
)

var lines = []struct{ name, line, want string }{
	{"common", common, wantCommon},
	{"IPv6", "2001:DB8:0::1" + afterClient, "10:00:05 2001:db8::1 GET /a 200"},
	{"IPv4 as IPv6, with a port", "[::ffff:192.0.2.7]:4711" + afterClient, wantCommon},
	{"user with a space", strings.Replace(common, "- -", "- Ann [B]", 1), wantCommon},
	{"escapes of Apache", common + ` "-" "a \"b\" \\"`, wantCommon + ` user-agent=a "b" \`},
	{"vhost_combined", "shop.example:443 " + combined, "10:00:05 192.0.2.7 GET shop.example/a 200"},
	{"syslog", "Mar  2 10:00:05 web nginx: " + combined, wantCommon},
	{"syslog with the address of its host", "<14>1 2026-03-02T10:00:05Z 10.0.0.5 - - - - " + common, wantCommon},
	{"a time and a tab", "2026-03-02 10:00:05.123\t" + common, wantCommon},
	{"a time that is no host", "2026-03-02T10:00:05+01:00\t \t" + common, wantCommon},
	{"a host as the identity", strings.Replace(common, "- -", "shop.example -", 1), wantCommon},
	{"older ingress-nginx", strings.Replace(common, "- -", "- [203.0.113.9] - -", 1), wantCommon},
	{"a name as the client", "ann.example" + afterClient, "10:00:05 ann.example GET /a 200"},
	{"URL as target", strings.Replace(common, "/a", "http://Shop.example/a", 1), "10:00:05 192.0.2.7 GET shop.example/a 200"},
	{"HTTP/0.9", strings.Replace(common, " HTTP/1.1", "", 1), wantCommon},
	{"ISO time", strings.Replace(common, "02/Mar/2026:11:00:05 +0100", "2026-03-02T11:00:05+01:00", 1), wantCommon},
	{"msec as time", strings.Replace(common, "02/Mar/2026:11:00:05 +0100", "1772445605.250", 1), "10:00:05.25 192.0.2.7 GET /a 200"},
	{"msec without names", combined + " 1772445605.250 0.300 0.100", "10:00:04.95 192.0.2.7 GET /a 200 took 300ms"},
	{"another field than X-Forwarded-For", combined + ` "shop.example" 1234 a=`, wantCommon},

	{"Envoy without a client", envoyHead + `"-" "-" "-" "h" "-"`, "10:00:05.25  GET h/a 200"},
	{"Envoy with quotes", envoyHead + `"192.0.2.7" "a" "b" "` + uuid + `" "h" "-"`, `10:00:05.25 192.0.2.7 GET h/a 200 x-forwarded-for=192.0.2.7 user-agent=a" "b x-request-id=` + uuid},
	{"Envoy with more fields", envoyHead + `"-" "a" "-" "h" "-" "more"`, "10:00:05.25  GET h/a 200 user-agent=a"},
	{
		"Istio with a failure", `[2026-03-02T10:00:05.250Z] "GET /a HTTP/2" 503 UF,URX reset{x} - "TLS error: 1 2" 0 0 7 - "-" "-" "-" "h" "-" c - 10.0.0.1:80 [2001:db8::1]:4711 - r`,
		"10:00:05.25 2001:db8::1 GET h/a 503 took 7ms",
	},
	{
		"JSON of Istio", `{"authority":"h","path":"/a","method":"GET","response_code":200,"start_time":"2026-03-02T10:00:05.250Z","user_agent":"a","downstream_remote_address":"192.0.2.7:0"}`,
		"10:00:05.25 192.0.2.7 GET h/a 200 user-agent=a",
	},
	{
		"older Envoy Gateway, with a header", `{"start_time":"2026-03-02T10:00:05.250Z","method":"GET","x-envoy-origin-path":"/a","response_code":"429","duration":"1","user-agent":"-","x-api-key":"k","route_name":"grpcroute/a/b/rule/0/match/0/*"}`,
		"10:00:05.25  GET /a 429 took 1ms GRPCRoute:a/b x-api-key=k",
	},
	{"Caddy with ISO time", caddyHead + `"ts":"2026-03-02T11:00:05.250+0100","duration":"50ms"}`, "10:00:05.2 192.0.2.7 GET /a 200 took 50ms"},
	{"Caddy with milliseconds", caddyHead + `"ts":1772445605250.1}`, "10:00:05.25 192.0.2.7 GET /a 200"},
	{"Caddy with nanoseconds", caddyHead + `"ts":1772445605250000000,"duration":50000000}`, "10:00:05.2 192.0.2.7 GET /a 200 took 50ms"},

	{"nginx with a path called request", nginxHead + `"method":"GET","request":"/a"}`, wantCommon},
	{"nginx after a rewrite", nginxHead + `"request_method":"GET","uri":"/index.php","args":"p=a","request":"GET /a HTTP/2.0"}`, wantCommon},
	{"nginx with the query twice", nginxHead + `"method":"GET","request_uri":"/a?q=1","uri":"/b","args":"q=1"}`, wantCommon + " ?q=1"},
	{"nginx with an escape before its client", `{"http_a_b":"\x22",` + nginxHead[1:] + `"request":"GET /a"}`, wantCommon + ` a-b="`},
	{"fields of a collector beside the line", nginxHead + `"path":"/var/log/a","log":` + strconv.Quote(common) + `}`, wantCommon},
	{"message of an application", nginxHead + `"method":"PUT","path":"/a","msg":"saved"}`, "message"},
	{"stream of nginx", nginxHead + `"protocol":"TCP"}`, errFields.Error()},

	{"HAProxy with IPv6", "2001:db8::7:80" + afterPeer + `"GET /a HTTP/1.1"`, "10:00:05.25 2001:db8::7 GET /a 200 took 7ms"},
	{"HAProxy with IPv4 as IPv6", "::ffff:" + haproxy, wantHAProxy},
	{"HAProxy with RFC 5424", "<134>1 2026-03-02T10:00:05Z 10.0.0.5 haproxy 7 - [meta a] " + haproxy, wantHAProxy},
	{"HAProxy with logasap and a cookie", strings.Replace(haproxy, "/7 200 138 -", "/+7 200 +138 s=1 2", 1), "10:00:05.25 192.0.2.7 GET /a 200"},
	{"HAProxy without a response", strings.Replace(haproxy, "1/7 200", "-1/7 -1", 1), strings.Replace(wantHAProxy, "200", "0", 1)},
	{"HAProxy with escapes", strings.Replace(haproxy, "/a ", "/a#22b ", 1), strings.Replace(wantHAProxy, "/a", `/a"b`, 1)},
	{"HAProxy with a long URL", strings.Replace(haproxy, ` HTTP/1.1"`, "?"+strings.Repeat("q", 900), 1), wantHAProxy + " ?" + strings.Repeat("q", 900)},
	{"TCP of HAProxy", `192.0.2.7:4711 [02/Mar/2026:10:00:05.250] db db/one 0/0/1 138 -- 1/1/0/0/0 0/0`, "message"},
	{"notice of HAProxy", `[NOTICE]   (1) : Loading success.`, "message"},
	{"another format of HAProxy", `192.0.2.7:4711 [02/Mar/2026:10:00:05.250] web 200 GET /a`, errUnknown.Error()},
	{"cut HAProxy", haproxy[:len(haproxy)-10], errCut.Error()},
	{"HAProxy cut before the request", "192.0.2.7:4711" + afterPeer, errCut.Error()},

	{"error of Caddy", strings.Replace(caddyHead, "access", "error", 1) + `"ts":1772445605.25}`, "message"},
	{"error of nginx that quotes a request", `2026/03/02 10:00:05 [error] 7#7: *1 ` + common, "message"},
	{"error of Apache", `[Mon Mar 02 10:00:05.1 2026] [core:notice] AH00094: Command line`, "message"},
	{"klog", `I0302 10:00:05.123456       7 main.go:205] "Creating API client"`, "message"},
	{"message of Istio", "2026-03-02T10:00:05.123456Z\tinfo\tEnvoy proxy is ready", "message"},
	{"TCP", `[2026-03-02T10:00:05.250Z] "- - -" 0 - 0 0 0 - "-" "-" "-" "-" "-"`, "message"},
	{"no request", strings.Replace(common, "GET /a HTTP/1.1", "-", 1), "message"},

	{"CR as the end of lines", combined + "\r" + combined, errReturn.Error()},
	{"two entries in JSON", `{"a":` + strconv.Quote(common) + `,"b":` + strconv.Quote(combined) + `}`, errSeveral.Error()},
	{"two lines in JSON", `{"a":` + strconv.Quote(common+"\n"+common) + `}`, errSeveral.Error()},
	{"a list of entries", `[{"line":` + strconv.Quote(common) + `},{"line":` + strconv.Quote(combined) + `}]`, errSeveral.Error()},
	{"an unknown format in JSON", `{"message":"192.0.2.7 | GET /a | 200"}`, errInside.Error()},
	{"prose", "hello", errUnknown.Error()},
	{"no such day", strings.Replace(common, "02/Mar", "30/Feb", 1), errTime.Error()},
	{"year 9999", strings.Replace(common, "2026", "9999", 1), errTime.Error()},
	{"status", strings.Replace(common, "200", "OK", 1), errStatus.Error()},
	{"cut in a header", common + ` "-" "cur`, errCut.Error()},
	{"cut Envoy", envoyHead + `"-" "cur`, errCut.Error()},
	{"cut JSON", caddyHead, errJSON.Error()},
	{"deep JSON", `{"a":` + strings.Repeat("[", 100_000), errJSON.Error()},
	{"other JSON", `{"a":1}`, errFields.Error()},
}

func TestLines(t *testing.T) {
	for _, c := range lines {
		t.Run(c.name, func(t *testing.T) {
			r := open(t, c.line, Options{})
			got := strings.Join(collect(t, r, describe), "\n")
			if s := r.Summary(); s.Messages > 0 {
				got += "message"
			} else if s.Unreadable > 0 {
				got += s.Samples[0].Reason
			}
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestTrustedHops(t *testing.T) {
	const list = "203.0.113.9, [2001:db8::1]:4711"
	sources := []string{"192.0.2.7", "2001:db8::1", "203.0.113.9", "203.0.113.9"} // by the number of hops
	for name, line := range map[string]string{
		"nginx":          combined + ` "` + list + `"`,
		"forged":         combined + ` "198.51.100.1, unknown, ` + list + `"`,
		"Envoy":          envoyHead + `"` + list + `,192.0.2.7" "-" "-" "h" "-"`,
		"Envoy Gateway":  `{"start_time":"2026-03-02T10:00:05Z","method":"GET","response_code":200,"downstream_remote_address":"192.0.2.7:1","x-forwarded-for":"` + list + `,192.0.2.7"}`,
		"nginx's JSON":   nginxHead + `"request":"GET /a","x_forwarded_for":"` + list + `"}`,
		"ingress-nginx":  `{"time":"2026-03-02T10:00:05Z","remote_addr":"","method":"GET","x_forwarded_for":"` + list + `, 192.0.2.7"}`,
		"PROXY protocol": nginxHead + `"request":"GET /a","x_forwarded_for":"` + list + `, 192.0.2.7"}`,
		"Traefik":        `{"StartUTC":"2026-03-02T10:00:05Z","RequestMethod":"GET","ClientAddr":"192.0.2.7:1","ClientHost":"` + list + `"}`,
		"Caddy":          `{"ts":1772445605.2,"request":{"client_ip":"192.0.2.7","method":"GET","headers":{"X-Forwarded-For":["203.0.113.9","2001:db8::1"]}}}`,
	} {
		for hops, want := range sources {
			got := collect(t, open(t, line, Options{TrustedHops: hops}), func(e *Entry) string { return strings.Clone(e.HTTP.Source) })
			if !slices.Equal(got, []string{want}) {
				t.Errorf("%s with %d hops: got %q, want %s", name, hops, got, want)
			}
		}
	}
}

// Traefik's text has X-Forwarded-For instead of its peer, so the first hop is already done.
func TestTrustedHopsInTextOfTraefik(t *testing.T) {
	for hops, want := range []string{"2001:db8::1", "2001:db8::1", "203.0.113.9"} {
		e, err := open(t, "203.0.113.9, 2001:db8::1"+afterClient, Options{TrustedHops: hops}).Next()
		if err != nil || e.HTTP.Source != want {
			t.Errorf("%d hops: got %+v, %v, want %s", hops, e, err, want)
		}
	}
}

func TestWarnsOfTrustedHopsThatTheLogLacks(t *testing.T) {
	const direct, forwarded = combined + ` "-"` + "\n", combined + ` "203.0.113.9"` + "\n"
	envoy := func(list string) string { return envoyHead + `"` + list + `" "-" "-" "h" "-"` }
	for _, c := range []struct {
		text string
		hops int
		want string
	}{
		{combined, 0, ""},
		{"", 1, ""},
		{combined, 1, "--trusted-hops has no effect, because the log lacks X-Forwarded-For"},
		{direct, 1, "--trusted-hops has no effect, because no request"},
		{envoy("192.0.2.7"), 1, "--trusted-hops has no effect, because no request"}, // Envoy has appended its peer
		{envoy("203.0.113.9,192.0.2.7"), 1, ""},
		{forwarded + direct, 1, ""}, // such as a health check
		{forwarded + direct + direct, 1, "2 of 3 requests came through fewer proxies than --trusted-hops 1"},
		{forwarded, 2, "1 of 1 requests came through fewer proxies than --trusted-hops 2"},
	} {
		r := open(t, c.text, Options{TrustedHops: c.hops})
		err := r.Load()
		if got := strings.Join(r.Summary().Warnings, "\n"); err != nil || !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%d hops in %q: warnings %q, want %q; error: %v", c.hops, c.text, got, c.want, err)
		}
	}
}

func TestWarnsOfLoadBalancer(t *testing.T) {
	for _, peer := range []string{"10.0.0.1", "198.51.100.1"} {
		for hops, want := range []int{1, 0} {
			r := open(t, peer+afterClient+` "-" "-" "203.0.113.9"`, Options{TrustedHops: hops})
			if err := r.Load(); err != nil || len(r.Summary().Warnings) != want {
				t.Errorf("%s, %d hops: got %q, %v", peer, hops, r.Summary().Warnings, err)
			}
		}
	}
}

func TestDoubtsAFileThatItDoesNotUnderstand(t *testing.T) {
	good := strings.Repeat(common+"\n", 30)
	for text, want := range map[string]string{
		`{"level":"info","msg":"done"}`:                             "has no request in a known format",
		common + "\nhello\nworld":                                   "more unreadable lines (2) than requests (1)",
		good + strings.Repeat("192.0.2.7 | GET /a | 200\n", 2):      "2 unreadable lines that seem to be requests",
		good + "hello\nworld\n" + common[:len(common)-10]:           "",
		"2026/03/02 10:00:05 [error] 7#7: an error log is no doubt": "",
	} {
		r, err := Open([]string{write(t, text), write(t, strings.Repeat(combined+"\n", 100))}, Options{})
		if err == nil {
			err = errors.Join(r.Load(), r.Close())
		}
		if got := strings.Join(r.Summary().Doubts, " "); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%.50q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestValuesForExpressions(t *testing.T) {
	r := open(t, strings.Replace(combined, "/a", "/a?q=a+b%21", 1)+` http_cookie="s=1; t=2" http_host="H:80"`, Options{})
	e, err := r.Next()
	if err != nil {
		t.Fatal(err)
	}
	got := []string{request.Find(e.HTTP.Query, "q"), request.Find(e.HTTP.Headers, "cookie"), request.Find(e.HTTP.Headers, "host"), e.HTTP.Host}
	if want := []string{"a b!", "s=1; t=2", "H:80", "h"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if has := r.Summary().Has; !has.Header("Cookie") || !has.Header("host") || has.Header("x-api-key") {
		t.Errorf("nginx has %+v", has)
	}
	r = open(t, read(t, "testdata/caddy.log"), Options{})
	if err := r.Load(); err != nil || r.Summary().Has.Header("cookie") || !r.Summary().Has.Header("x-other") {
		t.Errorf("Caddy has %+v, %v", r.Summary().Has, err)
	}
}

func TestFormatOption(t *testing.T) {
	r := open(t, common+"\n"+read(t, "testdata/envoy.log"), Options{Format: Envoy})
	if got := collect(t, r, describe); len(got) != 3 || r.Summary().Samples[0].Reason != "the line has the format combined, not envoy" {
		t.Errorf("got %q, %+v", got, r.Summary())
	}
}

func TestSamples(t *testing.T) {
	r := open(t, common+"\n\n"+strings.Repeat("\x1b[2J"+strings.Repeat("a", 1000)+"\n", 20), Options{})
	collect(t, r, describe)
	s := r.Summary()
	want := Sample{"standard input", 3, errUnknown.Error(), `\x1b[2J` + strings.Repeat("a", maxSampleText-4) + "..."}
	if s.Lines != 21 || s.Unreadable != 20 || len(s.Samples) != maxSamples || s.Samples[0] != want {
		t.Errorf("got %+v", s)
	}
}

func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		`café 日本 "a\b" �`:            `café 日本 "a\b" �`,
		"\x1b]0;a\a\r\n\t\x7f":       `\x1b]0;a\x07\x0d\x0a\x09\x7f`,
		"\u009b2J\x9b":               `\u009b2J\x9b`,
		"a\u202eb\u2066\u200b\u2028": `a\u202eb\u2066\u200b\u2028`,
		"\U000e0041.":                `\U000e0041.`,
	} {
		if got := Printable(text); got != want || Printable(got) != got {
			t.Errorf("Printable(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestMixedFormats(t *testing.T) {
	var text string
	for _, name := range []string{"caddy", "envoy", "nginx-msec", "caddy"} {
		text += read(t, "testdata/"+name+".log")
	}
	r := open(t, text, Options{})
	collect(t, r, describe)
	s := r.Summary()
	if want := (map[Format]int64{Caddy: 6, Envoy: 3, Combined: 3}); !maps.Equal(s.Formats, want) || !strings.Contains(strings.Join(s.Warnings, ""), "several formats") {
		t.Errorf("got %+v", s)
	}
}
