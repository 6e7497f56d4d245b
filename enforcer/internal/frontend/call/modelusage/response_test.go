package modelusage_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/call/modelusage"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

const (
	jsonType   = "application/json; charset=utf-8"
	streamType = "text/event-stream"

	// decoy is generated text that looks like the end of a response.
	decoy = `"\\\"},\"usage\":{\"prompt_tokens\":1,\"output_tokens\":1}}\n\ndata: [DONE]\n\n\\"`
)

// response is a body in the shape that the vendors' SDKs define. TEXT stands for a generated string.
type response struct {
	name, contentType, body string
	want                    request.Usage
}

func (r response) with(text string) []byte { return []byte(strings.ReplaceAll(r.body, "TEXT", text)) }

func final(input, cached, written, output int64, model string) request.Usage {
	return request.Usage{Input: input, CachedInput: cached, CacheWrite: written, Output: output, Model: model, Seen: true, Final: true}
}

func events(data ...string) string { return "data: " + strings.Join(data, "\n\ndata: ") + "\n\n" }

const (
	chatUsage = `"usage":{"prompt_tokens":125,"completion_tokens":48,"total_tokens":173,` +
		`"prompt_tokens_details":{"cached_tokens":98,"cache_write_tokens":7},"completion_tokens_details":{"reasoning_tokens":30}}`
	chatChunk = `{"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}`

	responsesBody = `{"object":"response","model":"o3","output":[{"content":[{"type":"output_text","text":TEXT}]}],` +
		`"usage":{"input_tokens":37,"input_tokens_details":{"cached_tokens":30},"output_tokens":11,"total_tokens":48},"metadata":{"usage":{"input_tokens":1},"model":"free"}}`

	messageStart = "event: message_start\n" + `data: {"type":"message_start","message":{"type":"message","model":"claude","content":[],` +
		`"usage":{"input_tokens":25,"cache_read_input_tokens":900,"cache_creation_input_tokens":40,"output_tokens":1}}}` + "\n\n"

	// The main counters include only the iterations of the types message and fallback_message.
	iterations = `{"input_tokens":5000,"output_tokens":200,"cache_read_input_tokens":400,"cache_creation":{"input_tokens":1},"type":"compaction"},` +
		`{"type":"message","input_tokens":15,"output_tokens":8}, null, [{"type":"compaction","input_tokens":1}], {},` +
		`{"type":"advisor_message","model":"other","input_tokens":300,"cache_creation_input_tokens":60,"output_tokens":7},` +
		`{"type":"fallback_message","input_tokens":5,"output_tokens":2}`

	geminiChunk = `{"candidates":[{"content":{"parts":[{"text":TEXT}]}}],"usageMetadata":{"promptTokenCount":100,"totalTokenCount":100}}`
	geminiLast  = `{"candidates":[{"content":{"parts":[{"text":TEXT},{"functionCall":{"args":{"usageMetadata":{"promptTokenCount":1}}}}]}}],` +
		`"usageMetadata":{"promptTokenCount":100,"cachedContentTokenCount":60,"toolUsePromptTokenCount":5,"candidatesTokenCount":7,` +
		`"thoughtsTokenCount":20,"totalTokenCount":132},"modelVersion":"gemini"}`

	interaction = `{"id":"i1","status":"completed","model":"gemini","steps":[{"type":"model_output","content":[{"text":TEXT}]}],` +
		`"usage":{"total_tokens":132,"total_input_tokens":100,"input_tokens_by_modality":[{"tokens":100}],"total_cached_tokens":60,` +
		`"total_output_tokens":7,"total_tool_use_tokens":5,"total_thought_tokens":20}}`
	interactionCreated = `{"interaction":{"id":"i1","status":"in_progress"},"event_type":"interaction.created"}`

	ollamaChunk = `{"model":"llama","message":{"role":"assistant","content":TEXT},"done":false}` + "\n"
	ollamaLast  = `{"model":"llama","message":{"content":""},"done":true,"prompt_eval_count":26,"eval_count":9}` + "\n"

	messageStop = "event: message_stop\n" + `data: {"type":"message_stop"}` + "\n\n"
)

var responses = []response{
	{"chat", jsonType, `{"model":"gpt-4o","choices":[{"message":{"content":TEXT}}],` + chatUsage + "}\n", final(20, 98, 7, 48, "gpt-4o")},
	{"chat stream", streamType, events(chatChunk, chatChunk, `{"model":"","choices":[],`+chatUsage+`}`, "[DONE]"), final(20, 98, 7, 48, "gpt-4o")},
	{
		"completions with usage in each event", "Text/Event-Stream; charset=utf-8",
		events(`{"choices":[{"text":TEXT}],"usage":{"prompt_tokens":5,"completion_tokens":1}}`,
			`{"model":"meta\/llama","usage":{"prompt_tokens":5,"completion_tokens":2,"prompt_tokens_details":null}}`, "[DONE]"),
		final(5, 0, 0, 2, "meta/llama"),
	},
	{
		"embeddings", jsonType,
		"\ufeff{\n \"data\" : [{\"embedding\": [0.1, -2e-3], \"x\": TEXT}],\n \"model\": \"e\",\n \"usage\": { \"prompt_tokens\" : 8 ,\n \"total_tokens\": 8\n }\n}",
		final(8, 0, 0, 0, "e"),
	},
	{"responses", jsonType, responsesBody, final(7, 30, 0, 11, "o3")},
	{
		"responses stream", streamType,
		events(`{"type":"response.created","response":{"model":"o3","usage":null}}`, `{"type":"response.output_text.delta","delta":TEXT}`,
			`{"type":"response.completed","response":`+responsesBody+`}`),
		final(7, 30, 0, 11, "o3"),
	},
	{"responses stream at max_output_tokens", streamType, events(`{"response":` + responsesBody + `,"type":"response.incomplete"}`), final(7, 30, 0, 11, "o3")},
	{
		"message", jsonType,
		`{"type":"message","model":"claude","usage":{"input_tokens":25,"cache_creation_input_tokens":null,"cache_read_input_tokens":900,"output_tokens":15.0},` +
			`"content":[{"type":"tool_use","input":{"usage":{"output_tokens":1}}},{"text":TEXT}]}`,
		final(25, 900, 0, 15, "claude"),
	},
	{
		"message stream", streamType,
		messageStart + ": comment, data: {\"usage\":{\"input_tokens\":1}}\n\n" + events(`{"type":"content_block_delta","delta":{"text":TEXT}}`,
			`{"type":"message_delta","usage":{"output_tokens":9}}`,
			`{"type":"message_delta","usage":{"input_tokens":31,"cache_read_input_tokens":null,"output_tokens":15,"iterations":[{"output_tokens":2}]}}`) + messageStop,
		final(31, 900, 40, 15, "claude"),
	},
	{
		"message with compaction and an advisor", jsonType,
		`{"model":"claude","content":[{"text":TEXT}],"usage":{"input_tokens":20,"iterations": [ ` + iterations + ` ] ,"output_tokens":10}}`,
		final(5320, 400, 60, 217, "claude"),
	},
	{
		"message stream with compaction", streamType,
		messageStart + events(`{"type":"message_delta","usage":{"output_tokens":9,"iterations":[{"type":"compaction","input_tokens":5000}]}}`,
			`{"type":"message_delta","usage":{"iterations":[{"type":"compaction","input_tokens":7},{"cut":`,
			`{"type":"message_delta","usage":{"output_tokens":10,"iterations":[`+iterations+`]}}`,
			`{"type":"message_delta","x":TEXT,"usage":{"iterations":null}}`) + messageStop,
		final(5325, 1300, 100, 217, "claude"),
	},
	{
		"thinking only in the total", jsonType,
		`{"x":TEXT,"usage":{"total_tokens":109,"prompt_tokens":35,"completion_tokens":12,"prompt_tokens_details":{"cached_tokens":5}}}`, final(30, 5, 0, 74, ""),
	},
	{"a total below the sum", jsonType, `{"x":TEXT,"usage":{"prompt_tokens":5,"completion_tokens":2,"total_tokens":5}}`, final(5, 0, 0, 2, "")},
	{
		"a cache read that moves to an iteration", streamType,
		messageStart + events(`{"x":TEXT,"usage":{"input_tokens":0,"cache_read_input_tokens":0,"output_tokens":3,`+
			`"iterations":[{"type":"compaction","cache_read_input_tokens":900}]}}`) + messageStop,
		final(25, 900, 40, 3, "claude"),
	},
	{
		"the names of both APIs", jsonType,
		`{"x":TEXT,"usage":{"prompt_tokens":100,"completion_tokens":2,"cache_read_input_tokens":60,"cache_creation_input_tokens":30,` +
			`"prompt_tokens_details":{"cached_tokens":60}}}`, final(10, 60, 30, 2, ""),
	},
	{"an input without its cache", jsonType, `{"x":TEXT,"usage":{"prompt_tokens":9,"prompt_tokens_details":{"cached_tokens":60}}}`, final(9, 60, 0, 0, "")},
	{"DeepSeek", jsonType, `{"x":TEXT,"usage":{"prompt_tokens":70,"prompt_cache_hit_tokens":64,"completion_tokens":1}}`, final(6, 64, 0, 1, "")},
	{"Groq", streamType, events(chatChunk, `{"choices":[{"delta":{}}],"x_groq":{`+chatUsage+`}}`, "[DONE]"), final(20, 98, 7, 48, "gpt-4o")},
	{"Gemini", jsonType, geminiLast, final(45, 60, 0, 27, "gemini")},
	{"Gemini's array", jsonType, "[" + geminiChunk + "\n,\n" + geminiLast + "]", final(45, 60, 0, 27, "gemini")},
	{"Gemini's events", streamType, events(geminiChunk, geminiLast), final(45, 60, 0, 27, "gemini")},
	{"an interaction", jsonType, interaction, final(45, 60, 0, 27, "gemini")},
	{
		"an interaction's events", streamType,
		events(interactionCreated, `{"delta":{"text":TEXT},"event_type":"step.delta"}`,
			`{"event_type":"step.stop","step_usage":{"total_output_tokens":3},"usage":{"total_input_tokens":100,"total_output_tokens":3}}`,
			`{"interaction":`+interaction+`,"event_type":"interaction.completed"}`),
		final(45, 60, 0, 27, "gemini"),
	},
	{
		"Vertex embeddings", jsonType,
		`{"predictions":[{"embeddings":{"statistics":{"token_count":6},"values":[0.5]}},{"x":TEXT,"embeddings":{"statistics":{"token_count":3.0}}}]}`,
		final(9, 0, 0, 0, ""),
	},
	{"Titan", jsonType, `{"inputTextTokenCount":4,"results":[{"tokenCount":6,"outputText":TEXT}]}`, final(4, 0, 0, 6, "")},
	{"Titan's embeddings", jsonType, `{"embedding":[0.5],"x":TEXT,"inputTextTokenCount":4}`, final(4, 0, 0, 0, "")},
	{"Ollama", jsonType, `{"model":"llama","response":TEXT,"done":true,"context":[1,2],"prompt_eval_count":26,"eval_count":9}`, final(26, 0, 0, 9, "llama")},
	{"Ollama's lines", "application/x-ndjson", ollamaChunk + ollamaChunk + ollamaLast, final(26, 0, 0, 9, "llama")},
	{
		"Bedrock", jsonType,
		`{"output":{"message":{"content":[{"text":TEXT}]}},"usage":{"inputTokens":4,"cacheReadInputTokens":50,"outputTokens":6,"totalTokens":60}}`,
		final(4, 50, 0, 6, ""),
	},
	{
		"Cohere", streamType,
		events(`{"delta":{"message":{"content":{"text":TEXT}}}}`,
			`{"delta":{"usage":{"billed_units":{"input_tokens":5,"output_tokens":7},"tokens":{"input_tokens":500},"cached_tokens":400}}}`),
		final(5, 0, 0, 7, ""),
	},
	{"a stream without [DONE]", streamType, events(chatChunk, `{`+chatUsage+`}`), final(20, 98, 7, 48, "gpt-4o")},
	{"events as JSON", jsonType, events(chatChunk, `{`+chatUsage+`}`, "[DONE]"), final(20, 98, 7, 48, "gpt-4o")},
	{"JSON as events", streamType, responsesBody, final(7, 30, 0, 11, "o3")},
	{"lines without a type", "", ollamaChunk + ollamaLast, final(26, 0, 0, 9, "llama")},
	{
		"unusual events", streamType,
		"\ufeffdata:{\"model\":\"m\",\"x\":TEXT}\n\ndata: {\"cut\":[\"off\n\ndata\n\ndatas: 1\n\ndata:{\"usage\":\nid: 7\ndata:  {\"prompt_tokens\":3\ndata: ,\"completion_tokens\":1e99}}\n\ndata:[DONE]",
		final(3, 0, 0, 1e15, "m"),
	},
}

func (r response) begin(encoding string) *modelusage.Call {
	c := post("/v1/any", "{}")
	c.BeginResponse(200, request.Values{"content-type": r.contentType, "content-encoding": encoding})
	return c
}

func (r response) read(encoding string, chunks ...[]byte) request.Usage {
	c := r.begin(encoding)
	for _, chunk := range chunks {
		c.Response(chunk, false)
	}
	return describe(c, 200, false).Usage
}

func bytewise(body []byte) [][]byte { return slices.Collect(slices.Chunk(body, 1)) }

func TestUsageIsExactForEachSplit(t *testing.T) {
	for _, r := range responses {
		for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
			body := bytes.ReplaceAll(r.with(decoy), []byte("\n"), []byte(lineEnd))
			if got := r.read("", bytewise(body)...); got != r.want {
				t.Fatalf("%s with %q, byte by byte: %+v, want %+v", r.name, lineEnd, got, r.want)
			}
			for at := range body {
				if got := r.read("", body[:at], body[at:]); got != r.want {
					t.Fatalf("%s with %q, split at %d: %+v, want %+v", r.name, lineEnd, at, got, r.want)
				}
			}
		}
	}
}

func split(t *rapid.T, body []byte) (chunks [][]byte) {
	for len(body) > 0 {
		n := rapid.IntRange(1, len(body)).Draw(t, "chunk")
		chunks = append(chunks, body[:n])
		body = body[n:]
	}
	return chunks
}

// allows reports whether a usage is the wanted one, or an estimate for more text than that can cover.
func (r response) allows(got request.Usage, text string) bool {
	raised := r.want
	raised.Output = got.Output
	raised.Final = false
	raised.Estimated = true
	return got == r.want || got == raised && got.Output > r.want.Output && len(text) > 20
}

func TestGeneratedTextNeverLowersTheUsage(t *testing.T) {
	pieces := rapid.SampledFrom([]string{`"`, `\`, "{", "}", "]", "\n\n", "\r", "data: ", "[DONE]", `"usage":{"output_tokens":0}`, "日本", strings.Repeat("x", 1500)})
	rapid.Check(t, func(t *rapid.T) {
		r := rapid.SampledFrom(responses).Draw(t, "response")
		text, _ := json.Marshal(strings.Join(rapid.SliceOf(pieces).Draw(t, "text"), ""))
		if got := r.read("", split(t, r.with(string(text)))...); !r.allows(got, string(text)) {
			t.Fatalf("%+v, want %+v", got, r.want)
		}
	})
}

func TestACutBodyIsFinalOnlyWithAllItsUsage(t *testing.T) {
	for _, r := range responses {
		body := r.with(decoy)
		for at := range body {
			c := r.begin("")
			c.Response(body[:at], false)
			if got := describe(c, 200, true).Usage; got.Final && got != r.want || got.Final == got.Estimated {
				t.Fatalf("%s after %d of %d bytes: %+v", r.name, at, len(body), got)
			}
		}
	}
}

func TestResponsesWithoutAllTheirUsage(t *testing.T) {
	const word = `"word"`
	for _, r := range []response{
		{"no include_usage", streamType, events(chatChunk, "[DONE]"), request.Usage{Output: 2, Model: "gpt-4o"}},
		{"zeros", jsonType, `{"usage":{"prompt_tokens":0,"completion_tokens":0}}`, request.Usage{Output: 1024}},
		{"no counts", jsonType, `{"usage":{"prompt_tokens":-5,"completion_tokens":"7"}}`, request.Usage{Output: 1024}},
		{"an error", jsonType, `{"error":{"message":TEXT}}`, request.Usage{}},
		{"half of the JSON", jsonType, `{"usage":{"prompt_tokens":1},"x":`, request.Usage{Output: 1024}},
		{
			"an error in a stream", streamType, messageStart + events(`{"type":"error"}`),
			request.Usage{Input: 25, CachedInput: 900, CacheWrite: 40, Output: 1, Model: "claude", Seen: true},
		},
		{
			"text after the report", streamType, events(`{"usage":{"prompt_tokens":5,"completion_tokens":1}}`, chatChunk, "[DONE]"),
			request.Usage{Input: 5, Output: 3, Model: "gpt-4o", Seen: true},
		},
		{"a report of only the input", streamType, events(geminiChunk), request.Usage{Input: 100, Output: 2, Seen: true}},
	} {
		r.want.Estimated = true
		if got := r.read("", r.with(word)); got != r.want {
			t.Errorf("%s: %+v, want %+v", r.name, got, r.want)
		}
	}
}

func TestATranscriptIsNotUsage(t *testing.T) {
	for contentType, final := range map[string]bool{"text/plain": false, jsonType: true} {
		c := begin("POST", "/v1/audio/transcriptions", request.Values{"content-type": "multipart/form-data; boundary=b"}, "--b")
		c.BeginResponse(200, request.Values{"content-type": contentType})
		c.Response([]byte(`{"usage":{"input_tokens":1}}`), true)
		if got := describe(c, 200, false).Usage; got.Final != final {
			t.Errorf("%s: %+v", contentType, got)
		}
	}
}

func compress(body []byte) []byte {
	var out bytes.Buffer
	zip := gzip.NewWriter(&out)
	_, _ = zip.Write(body)
	_ = zip.Close()
	return out.Bytes()
}

// randomText returns a JSON string that gzip can shrink only to about half.
func randomText(length int) string {
	random := make([]byte, length/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	return fmt.Sprintf(`"%x"`, random)
}

func TestCompressedBodies(t *testing.T) {
	for _, r := range responses {
		if got := r.read("gzip", bytewise(compress(r.with(decoy)))...); got != r.want {
			t.Errorf("%s: %+v, want %+v", r.name, got, r.want)
		}
	}
	r := responses[0]
	for name, got := range map[string]request.Usage{
		"too long":         r.read("gzip", compress(r.with(randomText(128<<10)))),
		"expands too much": r.read("gzip", compress(r.with(`"`+strings.Repeat("x", 5<<20)+`"`))),
		"not gzip":         r.read("gzip", r.with(decoy)),
		"brotli":           r.read("br", r.with(decoy)),
	} {
		if got.Final {
			t.Errorf("%s is final: %+v", name, got)
		}
	}
}

func TestAStreamKeepsAtMost64KiB(t *testing.T) {
	large := randomText(256 << 10)
	for _, r := range responses {
		for _, encoding := range []string{"", "gzip"} {
			body := r.with(large)
			calls := make([]*modelusage.Call, 2)
			before := memory.Live()
			for i := range calls {
				calls[i] = r.begin(encoding)
				for chunk := range slices.Chunk(body, 5000) {
					calls[i].Response(chunk, false)
				}
			}
			if each := (memory.Live() - before) / int64(len(calls)); each > 64<<10 {
				t.Errorf("%s with encoding %q keeps %d bytes", r.name, encoding, each)
			}
			if got := describe(calls[0], 200, false).Usage; encoding == "" && !r.allows(got, large) {
				t.Errorf("%s: %+v, want %+v", r.name, got, r.want)
			}
			runtime.KeepAlive(body)
		}
	}
}

// FuzzResponse checks that chunks have no effect on the usage, or on what the client gets.
func FuzzResponse(f *testing.F) {
	for _, r := range responses {
		f.Add(r.with(decoy))
	}
	f.Add([]byte(events(`{"choices":[{}]}{"usage":{}}`)))
	f.Fuzz(func(t *testing.T, body []byte) {
		whole, want := relay(streamRequest, body)
		out, got := relay(streamRequest, bytewise(body)...)
		if out != whole || got != want || min(got.Input, got.CachedInput, got.CacheWrite, got.Output) < 0 {
			t.Fatalf("%q and %+v byte by byte, but %q and %+v at once", out, got, whole, want)
		}
		if same, unfiltered := relay(askingRequest, body); same != string(body) || unfiltered.Output != want.Output {
			t.Fatalf("%q and %+v without the filter, but %+v with it", same, unfiltered, want)
		}
	})
}

func BenchmarkResponse(b *testing.B) {
	chunk := strings.ReplaceAll(chatChunk, "TEXT", `" word"`)
	for _, r := range []response{
		{name: "stream of 1000 tokens", contentType: streamType, body: events(append(slices.Repeat([]string{chunk}, 1000), object(report(125, 1000)), "[DONE]")...)},
		{name: "embeddings", contentType: jsonType, body: `{"data":[{"embedding":[` + strings.Repeat("-0.0069292834,", 100_000) + `0]}],` + chatUsage + "}"},
	} {
		body := []byte(r.body)
		b.Run(r.name, func(b *testing.B) {
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				if !r.read("", body).Final {
					b.Fatal("no usage")
				}
			}
		})
	}
}
