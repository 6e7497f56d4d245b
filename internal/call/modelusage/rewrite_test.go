package modelusage_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/request"
)

const options = `"stream_options":{"include_usage":true}`

var rewrites = []struct{ body, want string }{ // want is empty if the body stays
	{`{"model":"m","stream":true}`, `{"model":"m","stream":true,` + options + `}`},
	{"\ufeff{ \"stream\" : 1, \"n\": 2\n}\n", "\ufeff{ \"stream\" : 1, \"n\": 2," + options + "\n}\n"},
	{`{"stream_options":{"include_usage":false},"stream":true}`, `{` + options + `,"stream":true}`},
	{`{"stream":true,"stream_options":{}}`, `{"stream":true,` + options + `}`},
	{`{"stream_options":null,"stream":true}`, `{"stream":true,` + options + `}`},
	{`{"stream_options":null,"stream":false}`, `{"stream":false}`},
	{
		`{"stream":true,"stream_options":{"include_usage":false,"include_obfuscation":false,"INCLUDE_\u0075sage":[0]}}`,
		`{"stream":true,"stream_options":{"include_obfuscation":false,"include_usage":true}}`,
	},
	{`{"str\u0065am":true,` + options + `,"stream_options":null}`, `{"str\u0065am":true,` + options + `}`},
	{`{"Stream":true,"Stream_Options":{}}`, `{"Stream":true,"Stream_Options":{"include_usage":true},` + options + `}`},
	{`{"stream":true,"messages":[{"content":"}","stream_options":{}}]}`, `{"stream":true,"messages":[{"content":"}","stream_options":{}}],` + options + `}`},
	{body: `{"stream":true,` + options + `}`},
	{body: `{ "messages" : [{"stream":true}], "stream": false, "` + strings.Repeat("k", 3000) + `": null }`},
	{body: `{}`},
	{body: `[{"stream":true}]`},
	{body: `{"stream":true, oops}`},
	{body: "\x1f\x8b{\"stream\":true}"},
}

func rewrite(chunks ...[]byte) (out []byte) {
	c := post(chatPath, "")
	for _, chunk := range chunks {
		part, _ := c.Request(chunk)
		out = append(out, part...)
	}
	return out
}

func TestRewriteForEachSplit(t *testing.T) {
	for _, tc := range rewrites {
		if tc.want == "" {
			tc.want = tc.body
		}
		for at := range len(tc.body) {
			if got := rewrite([]byte(tc.body[:at]), []byte(tc.body[at:])); string(got) != tc.want {
				t.Fatalf("%s, split at %d:\n got %s\nwant %s", tc.body, at, got, tc.want)
			}
		}
	}
}

// checkRewrite checks that a stream reports usage, and that no other member of a valid request has changed.
func checkRewrite(t rapid.TB, body []byte, chunks [][]byte) {
	out := rewrite(chunks...)
	var before, after map[string]json.RawMessage
	if json.Unmarshal(body, &before) != nil {
		return
	}
	if err := json.Unmarshal(out, &after); err != nil || !bytes.Equal(out, rewrite(body)) {
		t.Fatalf("%s becomes %s in chunks, and %s at once: %v", body, out, rewrite(body), err)
	}
	var set map[string]json.RawMessage
	_ = json.Unmarshal(after["stream_options"], &set)
	if string(before["stream"]) == "true" && string(set["include_usage"]) != "true" {
		t.Fatalf("%s becomes %s, without usage", body, out)
	}
	for _, members := range []map[string]json.RawMessage{before, after} {
		for key := range members {
			if strings.EqualFold(key, "stream_options") {
				delete(members, key)
			}
		}
	}
	if !reflect.DeepEqual(before, after) {
		t.Fatalf("%s becomes %s", body, out)
	}
}

func TestEachStreamReportsUsage(t *testing.T) {
	space := rapid.SampledFrom([]string{"", " ", strings.Repeat("\n", 3000)})
	key := rapid.SampledFrom([]string{"stream", "stream_options", `stream\u005foptions`, "include_usage", "STREAM", ",", strings.Repeat(",", 300)})
	var object func(t *rapid.T, depth int) string
	object = func(t *rapid.T, depth int) string {
		var members []string
		for range rapid.IntRange(0, 4).Draw(t, "members") {
			value := rapid.SampledFrom([]string{"true", "false", "null", "[{}]", decoy}).Draw(t, "value")
			if depth > 0 && rapid.Bool().Draw(t, "object") {
				value = object(t, depth-1)
			}
			members = append(members, space.Draw(t, "space")+`"`+key.Draw(t, "key")+`"`+space.Draw(t, "space")+":"+value+space.Draw(t, "space"))
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	rapid.Check(t, func(t *rapid.T) {
		body := []byte(object(t, 2))
		checkRewrite(t, body, split(t, body))
	})
}

func TestRewriterHoldsLittleBack(t *testing.T) {
	for _, start := range []string{`{"messages":"`, `{"`, `{"stream":true,"stream_options":{"x":"`} {
		body := start + strings.Repeat("x", 1<<16)
		if out := rewrite(bytewise([]byte(body))...); string(out) != body {
			t.Errorf("%s…: %d of %d bytes have passed", start, len(out), len(body))
		}
	}
}

func TestOnlyCompletionsAreRewritten(t *testing.T) {
	for _, tc := range []struct {
		rewrite                bool
		method, path, encoding string
		want                   bool
	}{
		{true, "POST", chatPath, "", true},
		{true, "POST", "/v1/Completions/", "identity", true},
		{true, "POST", chatPath, "br", false},
		{true, "GET", chatPath, "", false},
		{true, "POST", "/v1/responses", "", false},
		{true, "POST", "/", "", false},
		{false, "POST", "/v1/completions", "", false},
	} {
		h := &request.HTTP{Method: tc.method, Path: tc.path, Headers: request.Values{"content-encoding": tc.encoding}}
		c := modelusage.Begin(h, modelusage.Work, tc.rewrite, nil)
		if _, changed := c.Request([]byte(streamRequest)); changed != tc.want || (c.RequestHeaders() != nil) != tc.want {
			t.Errorf("%+v is wrong", tc)
		}
	}
}

func TestUnchangedChunksAreNotCopied(t *testing.T) {
	c := post(chatPath, "")
	for _, text := range []string{`{"stream":false,"messages":["a`, "b", `c"]}`} {
		chunk := []byte(text)
		out, changed := c.Request(chunk)
		if last := strings.HasSuffix(text, "}"); changed || &out[0] != &chunk[0] || c.Holding() == last || c.RequestComplete() != last {
			t.Errorf("%s: changed %t, holding %t, complete %t", text, changed, c.Holding(), c.RequestComplete())
		}
	}
}
