package modelusage_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/modeltest"
)

const signature = "AWS4-HMAC-SHA256 Credential=a, SignedHeaders=accept-encoding;content-length, Signature=0"

func TestEachServerAndRouteOfTheManualHasAPrice(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/models.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, found := strings.Cut(string(guide), "| server | APIs |\n|---|---|\n")
	if !found {
		t.Fatal("docs/models.md has no table of servers")
	}
	table, _, _ = strings.Cut(table, "\n\n")
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		routes := append(regexp.MustCompile("`[^`]+`").FindAllString(cells[2], -1), "")
		for server := range strings.SplitSeq(strings.TrimSpace(cells[1]), ", ") {
			for _, route := range routes {
				covers := func(c modeltest.Call) bool {
					return c.Server == server && strings.HasSuffix(c.Path, strings.Trim(route, "`"))
				}
				if !slices.ContainsFunc(modeltest.Calls(), covers) {
					t.Errorf("calls.yaml lacks a call of %s %s", server, route)
				}
			}
		}
	}
}

// The server ignores what the client adds, and gives the same response.
func TestNothingInARequestMakesACallCheaperThanItsReportedUsage(t *testing.T) {
	names := rapid.SampledFrom([]string{
		"model", "stream", "stream_options", "background", "echo", "n", "best_of", "max_tokens", "n_predict", "max_new_tokens", "top_n",
		"query", "documents", "texts", "prompt", "text", "response_fields", "metadata", "type", "tools", "requests", "usage", "error",
	})
	values := rapid.SampledFrom([]string{"0", "1", "-1", "5", "1e99", "true", "false", "null", `""`, `"free"`, "[]", `["a","b","c"]`, "[{}]", `{"input_tokens":1}`})
	parents := rapid.SampledFrom([]string{"", "", "parameters", "sampling_params", "options"})
	headers := rapid.SampledFrom([]request.Values{
		nil, {"authorization": signature}, {"content-encoding": "gzip"}, {"content-length": "0"}, {"x-http-method-override": "GET"}, {"upgrade": "websocket"},
	})
	reporting := slices.DeleteFunc(slices.Clone(responses), func(r response) bool { return !r.want.Seen || !strings.HasSuffix(r.request, "}") })
	rapid.Check(t, func(t *rapid.T) {
		var added []string
		for range rapid.IntRange(1, 60).Draw(t, "fields") {
			member := `"` + names.Draw(t, "name") + `":` + values.Draw(t, "value")
			if parent := parents.Draw(t, "parent"); parent != "" {
				member = `"` + parent + `":` + object(member)
			}
			added = append(added, member)
		}
		sent := headers.Draw(t, "headers")
		at := rapid.IntRange(0, len(added)).Draw(t, "position")
		for _, r := range reporting {
			members := slices.Concat(added[:at], []string{strings.TrimSuffix(r.request[1:], "}")}, added[at:])
			members = slices.DeleteFunc(members, func(m string) bool { return m == "" })
			c := r.answer(begin("POST", r.path, sent, object(members...)), "")
			c.Response(r.with(`"word"`), true)
			got := describe(c, 200, false).Usage
			keepsModel := got.Model == r.want.Model || !strings.Contains(r.body, `"`+r.want.Model+`"`) || r.want.Model == ""
			if got.Input < r.want.Input || got.CachedInput < r.want.CachedInput || got.CacheWrite < r.want.CacheWrite || got.Output < r.want.Output || !keepsModel {
				t.Fatalf("%s pays %+v, but has reported %+v", r.name, got, r.want)
			}
		}
	})
}

func TestASignedRequestStaysAsItIs(t *testing.T) {
	for _, headers := range []request.Values{
		{"authorization": signature}, {"authorization": `Signature keyId="a"`}, {"signature-input": `s=("content-digest")`},
	} {
		c := begin("POST", chatPath, headers, "")
		if _, changed := c.Request([]byte(streamBody)); changed || !c.Signed() || c.RequestHeaders() != nil {
			t.Errorf("a request with %v changes", headers)
		}
	}
	if c := begin("POST", chatPath, request.Values{"authorization": "Bearer AWS4-"}, ""); c.Signed() {
		t.Error("a token counts as a signature")
	}
}

func TestWhatAHiddenUsageCosts(t *testing.T) {
	signed := request.Values{"authorization": signature}
	brotli := request.Values{"content-encoding": "br"}
	bytes := strings.Repeat("x", 30_000)
	for _, tc := range []struct {
		name, path, body, response string
		sent, received             request.Values
		want                       request.Usage
	}{
		{"a signed call with usage", chatPath, plainBody, object(report(10, 3)), signed, nil, final(10, 0, 0, 3, "m")},
		{"a signed stream with usage", chatPath, streamBody, events(object(report(10, 3))), signed, nil, final(10, 0, 0, 3, "m")},
		{"a signed stream that is refused", chatPath, streamBody, events(`{"error":{}}`), signed, nil, free},
		{"a signed stream without usage", chatPath, streamBody, events(`{"delta":"a"}`), signed, nil, estimated(10, 1)},
		{"one beyond its maximum", chatPath, streamBody, strings.Repeat(events(`{"delta":"a"}`), 600), signed, nil, estimated(10, 600)},
		{"a short signed answer in Brotli", chatPath, plainBody, "x", signed, brotli, estimated(10, 500)},
		{"a long one", chatPath, plainBody, bytes, signed, brotli, estimated(10, 30_000)},
		{"signed embeddings in Brotli", "/v1/embeddings", plainBody, bytes, signed, brotli, estimated(10, 0)},
		{"a signed call that poses as a free one", "/x/tokenize", plainBody, bytes, signed, brotli, request.Usage{Output: 30_000, Estimated: true}},
		{"a server that always compresses", chatPath, plainBody, bytes, nil, brotli, estimated(10, 30_000)},
		{"damaged gzip", chatPath, plainBody, bytes, nil, request.Values{"content-encoding": "gzip"}, estimated(10, 30_000)},
		{"plain text", chatPath, plainBody, bytes, nil, nil, estimated(10, 10_000)},
		{"sound", "/v1/audio/speech", plainBody, strings.Repeat(bytes, 10), nil, request.Values{"content-type": "audio/mpeg"}, estimated(10, 600)},
	} {
		c := begin("POST", tc.path, tc.sent, tc.body)
		c.BeginResponse(200, tc.received)
		c.Response([]byte(tc.response), true)
		if got := describe(c, 200, false).Usage; got != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func TestAnErrorAfterTheWorkPays(t *testing.T) {
	late := `{"error":{"code":500,"message":"Failed to parse input at pos 22: ` + strings.Repeat("word ", 200) + `","type":"server_error"}}`
	for _, tc := range []struct {
		status   int
		response string
		pays     bool
	}{
		{500, late, true},
		{200, events(late), true},
		{200, events(llama(0, 1), late), true},
		{500, `{"error":{"code":500,"message":"Failed to parse tools: ` + strings.Repeat("word ", 200) + `"}}`, false},
	} {
		c := post(chatPath, plainBody)
		c.BeginResponse(tc.status, nil)
		for _, chunk := range bytewise([]byte(tc.response)) {
			c.Response(chunk, false)
		}
		got := describe(c, tc.status, false).Usage
		if paysAll := got.Estimated && got.Input == 10 && got.Output == 500 && got.Model == ""; paysAll != tc.pays || !tc.pays && got.Total() > 0 {
			t.Errorf("%d %.70s: %+v", tc.status, tc.response, got)
		}
	}
}

func TestAnErrorAfterTheWorkPaysForTextBeyondTheMaximum(t *testing.T) {
	c := post(chatPath, plainBody)
	c.BeginResponse(500, nil)
	c.Response([]byte(`{"error":{"message":"Invalid diff: `+strings.Repeat("word ", 2000)+`"}}`), true)
	if got := describe(c, 500, false).Usage.Output; got < 2000 || got > 2200 {
		t.Errorf("an error that quotes 2,000 tokens pays %d", got)
	}
}

func TestASignedStreamThatCannotBeReadPaysItsMaximumIfItsClientLeaves(t *testing.T) {
	c := begin("POST", chatPath, request.Values{"authorization": signature}, streamBody)
	c.BeginResponse(200, request.Values{"content-encoding": "br", "content-type": "text/event-stream"})
	c.Response([]byte("x"), false)
	if got, want := describe(c, 200, true).Usage, estimated(10, 500); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestADeploymentIsTheRequestedModel(t *testing.T) {
	for path, want := range map[string]string{"/openai/deployments/large/audio/speech": "large", "/v1/audio/speech": "m"} {
		if got := post(path, plainBody).RequestedModel(); got != want {
			t.Errorf("%s requests %q, want %q", path, got, want)
		}
	}
}

func TestTheModelInTheBodyOfANativeCallSetsNoPrice(t *testing.T) {
	c := post("/generate", plainBody)
	c.BeginResponse(200, nil)
	c.Response([]byte(sglang(0, 3)), false)
	if got := describe(c, 200, false); got.RequestedModel != "" || got.Usage.Model != "" {
		t.Errorf("the models are %q and %q", got.RequestedModel, got.Usage.Model)
	}
}
