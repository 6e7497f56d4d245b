package modelusage_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/sluice-dev/sluice/internal/request"
)

var outputs = map[string]int64{
	`{}`: 1024,
	`{"max_tokens":null,"max_completion_tokens":50}`:                      50,
	`{"max_tokens":7,"MAX_TOKENS":900,"max_tokens":1}`:                    900,
	`{"max_output_tokens":"300","metadata":{"max_tokens":9000}}`:          300,
	`{"n":2,"best_of":3,"max_\u0074okens":1e2}`:                           300,
	`{"n":1e99,"max_tokens":1e99}`:                                        1e15,
	`{"generationConfig":{"maxOutputTokens":40,"candidateCount":2}}`:      80,
	`{"generation_config":{"max_output_tokens":40}}`:                      40,
	`{"options":{"num_predict":60}}`:                                      60,
	`{"options":{"num_predict":-1}}`:                                      1024,
	`{"background":true}`:                                                 16384,
	`{"max_tokens":9000,"requests":[{"max_tokens":1}]}`:                   9000,
	`{"requests":[{"params":{"max_tokens":10}},{"params":{"n":2}},7,[]]}`: 2058,

	`{"batch":{"input_config":{"requests":{"requests":[{"request":{"generationConfig":{"maxOutputTokens":5}}},{}]}}}}`: 1029,

	`{"inputs":"a","parameters":{"max_new_tokens":8,"best_of":2}}`:                      16,
	`{"sampling_params":{"max_new_tokens":8,"n":3}}`:                                    24,
	`{"tools":[{"parameters":{"max_new_tokens":8}}]}`:                                   1024,
	`{"text":["a","b"],"sampling_params":[{"max_new_tokens":8},{"max_new_tokens":30}]}`: 60,

	// Each prompt of a list gets its own answers.
	`{"prompt":["a","b","c"],"max_tokens":10,"n":2}`:                 60,
	`{"PROMPT":["a","b"]}`:                                           2048,
	`{"prompt":[[1,2,3],[4]],"max_tokens":10}`:                       20,
	`{"prompt":[{"prompt_string":"a"},{"prompt_string":"b"}],"n":1}`: 2048,
	`{"prompt":["a","b"],"prompt":"c","max_tokens":10}`:              20,
	`{"prompt_embeds":["QUJD","QUJD"],"max_tokens":10}`:              20,
	`{"text":["a","b"],"max_tokens":10}`:                             20,
	`{"input_ids":[[1,2],[3,4],[5]],"max_tokens":10}`:                30,
	`{"input_embeds":[[[0.1],[0.2],[0.3]],[[0.4]]],"max_tokens":10}`: 20,

	// These have one prompt.
	`{"prompt":[1,2,3],"max_tokens":10}`:                                  10,
	`{"prompt":[1,"a",2],"max_tokens":10}`:                                10,
	`{"prompt":[],"stop":["a","b"],"max_tokens":10}`:                      10,
	`{"prompt":[{"role":"system"},{"role":"user"}],"max_tokens":10}`:      10,
	`{"prompt":{"variables":["a","b"],"x":"c"},"max_tokens":10}`:          10,
	`{"input_embeds":[[0.1],[0.2]],"max_tokens":10}`:                      10,
	`{"input":["a","b"],"messages":[{"text":["a","b"]}],"max_tokens":10}`: 10,
}

func TestExpectedOutput(t *testing.T) {
	for body, want := range outputs {
		if got := post(chatPath, body).Expected().Output; got != want {
			t.Errorf("%s: %d, want %d", body, got, want)
		}
	}
	for _, path := range []string{"/v1/embeddings", "/api/embed", "/v2/rerank", "/embedding", "/encode", "/v1/models/e:batchEmbedContents"} {
		if got := post(path, plainBody).Expected(); got.Input != 10 || got.Output != 0 {
			t.Errorf("%s: %+v", path, got)
		}
	}
	if got := post("/v1/conversations", `{"items":["a"]}`).Expected(); got != (request.Usage{}) {
		t.Errorf("a new conversation expects %+v", got)
	}
	if a, b := post("/tokenize", plainBody).Expected(), post(chatPath, "").Expected(); a != b || a != (request.Usage{}) {
		t.Errorf("calls without model work expect %+v and %+v", a, b)
	}
}

func TestTheModelIsTheOneThatServersRead(t *testing.T) {
	for _, body := range []string{`{"options":{"model":"x"},"model":"m","Model":"x"}`, `{"model":"x","model":"m","tools":[{"model":"x"}]}`, `{"MODEL":"m"}`} {
		if got := post(chatPath, body).Expected().Model; got != "m" {
			t.Errorf("%s: %q", body, got)
		}
	}
}

func TestExpectedInput(t *testing.T) {
	blob, words := strings.Repeat("QUJD+/9z", 1<<17), strings.Repeat("word ", 5000)
	for _, tc := range []struct {
		name, header, value, body string
		low, high                 int64
	}{
		{name: "a data URL", body: `{"messages":[{"image_url":{"url":"data:image/png;base64,` + blob + `"}}]}`, low: 1500, high: 1510},
		{name: "two images", body: `{"images":["` + blob + `","` + blob + `"]}`, low: 3000, high: 3000},
		{name: "inline data", body: `{"parts":[{"inline_data":{"mime_type":"a/b","data":"` + blob + `"}}]}`, low: 1500, high: 1510},
		{name: "a document of text", body: `{"source":{"data":"` + words + `"}}`, low: 5000, high: 5500},
		{name: "base64 as text", body: `{"content":"data:image/png;base64,` + blob + `"}`, low: 300_000, high: 1 << 20},
		{name: "a tool", body: `{"tools":[{"parameters":{"` + words + `":{}}}]}`, low: 5000, high: 5500},
		{name: "Claude's prompt for tools", body: `{"tools":[],"model":"claude-x"}`, low: 400, high: 400},
		{name: "token IDs", body: `{"prompt":[[` + strings.Repeat("100257,", 999) + `1]]}`, low: 1000, high: 1000},
		{name: "deep nesting", body: `{"x":` + strings.Repeat("[", 500) + `"` + words + `"`, low: 5000, high: 5500},
		{name: "broken JSON", body: `{"x":1 oops "` + words, low: 5000, high: 10_000},
		{name: "JSON as audio", header: "content-type", value: "audio/wav", body: `{"x":"` + words + `"}`, low: 5000, high: 5500},
		{name: "compressed", header: "content-encoding", value: "br", body: "{}" + blob[:9998], low: 10_000, high: 10_000},
		{name: "an upload", header: "content-type", value: "multipart/form-data", body: "--" + strings.Repeat(blob, 20), low: 40_000, high: 45_000},
	} {
		if got := begin("POST", "/", request.Values{tc.header: tc.value}, tc.body).Expected().Input; got < tc.low || got > tc.high {
			t.Errorf("%s: %d, want %d to %d", tc.name, got, tc.low, tc.high)
		}
	}
}

// texts has the tokens of 100 repetitions with OpenAI's o200k_base and cl100k_base.
var texts = []struct {
	text          string
	o200k, cl100k int64
}{
	{"The committee postponed its decision until the figures for the whole year were available. ", 1501, 1501},
	{"for i, item := range items {\n\tif item.Size > limit {\n\t\treturn fmt.Errorf(\"too large: %d\", i)\n\t}\n}\n", 3000, 3000},
	{`{"id": 4711, "name": "Ada", "tags": ["admin", "billing"], "active": true}, `, 2701, 2701},
	{"3.14159, 2718, 42, 100000, ", 1700, 1700},
	{"Die Verwaltung verschob ihre Entscheidung, bis die Zahlen für das ganze Geschäftsjahr vorlagen. ", 1901, 2501},
	{"Комитет отложил решение до тех пор, пока не появятся данные за весь год. ", 1901, 3001},
	{"委员会推迟了决定，直到全年的数据公布为止。", 1400, 2300},
	{"委員会は、一年分の数字がそろうまで決定を延期しました。", 2000, 2800},
	{"😀🚀🎉🐙🍕", 900, 1400},
	{"word ", 101, 101},
	{"a ", 101, 101},
	{"xxxxxxxx", 100, 100},
	{"qzhvekrjwbxnaodplmtyfcsugikvbzqrwhtdjxmepl", 2500, 2500},
}

func TestEstimatesAreWithinHalfAndTwice(t *testing.T) {
	for _, tc := range texts {
		text := strings.Repeat(tc.text, 100)
		quoted, _ := json.Marshal(text)
		got := post("/", `{"x":`+string(quoted)+`}`).Expected().Input
		for _, tokens := range []int64{tc.o200k, tc.cl100k, int64(len(text) / 4)} {
			if 2*got < tokens || got > 2*tokens {
				t.Errorf("%q: %d, want about %d", tc.text, got, tokens)
			}
		}
		var escaped strings.Builder
		for _, code := range utf16.Encode([]rune(text)) {
			fmt.Fprintf(&escaped, `\u%04X`, code)
		}
		if other := post("/", `{"x":"`+escaped.String()+`"}`).Expected().Input; other != got {
			t.Errorf("%q: %d with escapes, and %d without", tc.text, other, got)
		}
	}
}

// FuzzRequest checks that chunks have no effect on an estimate, and compares the rewritten request with encoding/json.
func FuzzRequest(f *testing.F) {
	for _, r := range rewrites {
		f.Add([]byte(r.body))
	}
	for body := range outputs {
		f.Add([]byte(body))
	}
	f.Add([]byte(`{"model":"m","images":["QUJD","a\u00e4 \ud83d\ude00\n"],"x":[{"signature":"QUJD","y":[1,true,` + decoy + `]}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		whole, c := post(chatPath, string(body)), post(chatPath, "")
		for _, chunk := range bytewise(body) {
			c.Request(chunk)
		}
		if got := c.Expected(); got != whole.Expected() || min(got.Input, got.Output) < 0 || c.RequestComplete() != whole.RequestComplete() {
			t.Fatalf("%+v byte by byte, and %+v at once", got, whole.Expected())
		}
		checkRewrite(t, body, bytewise(body))
	})
}

func BenchmarkRequest(b *testing.B) {
	for _, tc := range []struct{ name, message string }{
		{"text", `{"role":"user","content":"` + strings.Repeat(texts[0].text, 10) + `"},`},
		{"images", `{"image_url":{"url":"data:image/png;base64,` + strings.Repeat("QUJD+/9z", 1000) + `"}},`},
	} {
		body := []byte(`{"messages":[` + strings.Repeat(tc.message, 100) + `{}]}`)
		b.Run(tc.name, func(b *testing.B) {
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				post(chatPath, "").Request(body)
			}
		})
	}
}
