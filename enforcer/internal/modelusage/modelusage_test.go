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

	"github.com/sluice-dev/sluice/enforcer/internal/modelusage"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

const (
	jsonType   = "application/json; charset=utf-8"
	streamType = "text/event-stream"

	// decoy is generated text that looks like the end of a response.
	decoy = `"\\\"},\"usage\":{\"prompt_tokens\":1,\"output_tokens\":1}}\n\ndata: [DONE]\n\n\\"`
)

// response is a body in the shape that the vendors' SDKs define. TEXT stands for a generated string.
type response struct {
	name, format, contentType, body string
	want                            request.Usage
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

	messageStop = "event: message_stop\n" + `data: {"type":"message_stop"}` + "\n\n"
)

var responses = []response{
	{"chat", policy.OpenAI, jsonType, `{"model":"gpt-4o","choices":[{"message":{"content":TEXT}}],` + chatUsage + "}\n", final(20, 98, 7, 48, "gpt-4o")},
	{"chat stream", policy.OpenAI, streamType, events(chatChunk, chatChunk, `{"model":"","choices":[],`+chatUsage+`}`, "[DONE]"), final(20, 98, 7, 48, "gpt-4o")},
	{
		"completions with usage in each event", policy.OpenAI, "Text/Event-Stream; charset=utf-8",
		events(`{"choices":[{"text":TEXT}],"usage":{"prompt_tokens":5,"completion_tokens":1}}`,
			`{"model":"meta\/llama","usage":{"prompt_tokens":5,"completion_tokens":2,"prompt_tokens_details":null}}`, "[DONE]"),
		final(5, 0, 0, 2, "meta/llama"),
	},
	{
		"embeddings", policy.OpenAI, jsonType,
		"\ufeff{\n \"data\" : [{\"embedding\": [0.1, -2e-3], \"x\": TEXT}],\n \"model\": \"e\",\n \"usage\": { \"prompt_tokens\" : 8 ,\n \"total_tokens\": 8\n }\n}",
		final(8, 0, 0, 0, "e"),
	},
	{"responses", policy.OpenAI, jsonType, responsesBody, final(7, 30, 0, 11, "o3")},
	{
		"responses stream", policy.OpenAI, streamType,
		events(`{"type":"response.created","response":{"model":"o3","usage":null}}`, `{"type":"response.output_text.delta","delta":TEXT}`,
			`{"type":"response.completed","response":`+responsesBody+`}`),
		final(7, 30, 0, 11, "o3"),
	},
	{"responses stream at max_output_tokens", policy.OpenAI, streamType, events(`{"response":` + responsesBody + `,"type":"response.incomplete"}`), final(7, 30, 0, 11, "o3")},
	{
		"message", policy.Anthropic, jsonType,
		`{"type":"message","model":"claude","usage":{"input_tokens":25,"cache_creation_input_tokens":null,"cache_read_input_tokens":900,"output_tokens":15.0},` +
			`"content":[{"type":"tool_use","input":{"usage":{"output_tokens":1}}},{"text":TEXT}]}`,
		final(25, 900, 0, 15, "claude"),
	},
	{
		"message stream", policy.Anthropic, streamType,
		messageStart + ": comment, data: {\"usage\":{\"input_tokens\":1}}\n\n" + events(`{"type":"content_block_delta","delta":{"text":TEXT}}`,
			`{"type":"message_delta","usage":{"output_tokens":9}}`,
			`{"type":"message_delta","usage":{"input_tokens":31,"cache_read_input_tokens":null,"output_tokens":15,"iterations":[{"output_tokens":2}]}}`) + messageStop,
		final(31, 900, 40, 15, "claude"),
	},
	{
		"message with compaction and an advisor", policy.Anthropic, jsonType,
		`{"model":"claude","content":[{"text":TEXT}],"usage":{"input_tokens":20,"iterations": [ ` + iterations + ` ] ,"output_tokens":10}}`,
		final(5320, 400, 60, 217, "claude"),
	},
	{
		"message stream with compaction", policy.Anthropic, streamType,
		messageStart + events(`{"type":"message_delta","usage":{"output_tokens":9,"iterations":[{"type":"compaction","input_tokens":5000}]}}`,
			`{"type":"message_delta","usage":{"iterations":[{"type":"compaction","input_tokens":7},{"cut":`,
			`{"type":"message_delta","usage":{"output_tokens":10,"iterations":[`+iterations+`]}}`,
			`{"type":"message_delta","x":TEXT,"usage":{"iterations":null}}`) + messageStop,
		final(5325, 1300, 100, 217, "claude"),
	},
	{
		"thinking only in the total", policy.OpenAI, jsonType,
		`{"x":TEXT,"usage":{"total_tokens":109,"prompt_tokens":35,"completion_tokens":12,"prompt_tokens_details":{"cached_tokens":5}}}`, final(30, 5, 0, 74, ""),
	},
	{"only a total", policy.OpenAI, jsonType, `{"x":TEXT,"usage":{"total_tokens":3}}`, final(3, 0, 0, 0, "")},
	{"a total below the sum", policy.OpenAI, jsonType, `{"x":TEXT,"usage":{"prompt_tokens":5,"completion_tokens":2,"total_tokens":5}}`, final(5, 0, 0, 2, "")},
	{
		"unusual events", policy.OpenAI, streamType,
		"\ufeffdata:{\"model\":\"m\",\"x\":TEXT}\n\ndata: {\"cut\":[\"off\n\ndata\n\ndatas: 1\n\ndata:{\"usage\":\nid: 7\ndata:  {\"prompt_tokens\":3\ndata: ,\"completion_tokens\":1e99}}\n\ndata:[DONE]",
		final(3, 0, 0, 1e15, "m"),
	},
}

func (r response) read(encoding string, chunks ...[]byte) request.Usage {
	reader := modelusage.New(r.format, r.contentType, encoding)
	for _, chunk := range chunks {
		reader.Write(chunk)
	}
	return reader.Usage()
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
		chunks, body = append(chunks, body[:n]), body[n:]
	}
	return chunks
}

func TestGeneratedTextHasNoEffect(t *testing.T) {
	pieces := rapid.SampledFrom([]string{`"`, `\`, "{", "}", "]", "\n\n", "\r", "data: ", "[DONE]", `"usage":{"output_tokens":0}`, "日本", strings.Repeat("x", 1500)})
	rapid.Check(t, func(t *rapid.T) {
		r := rapid.SampledFrom(responses).Draw(t, "response")
		text, _ := json.Marshal(strings.Join(rapid.SliceOf(pieces).Draw(t, "text"), ""))
		if got := r.read("", split(t, r.with(string(text)))...); got != r.want {
			t.Fatalf("%+v, want %+v", got, r.want)
		}
	})
}

func TestACutBodyIsNotFinal(t *testing.T) {
	for _, r := range responses {
		body := bytes.TrimSpace(r.with(decoy))
		for at := range body {
			if got := r.read("", body[:at]); got.Final {
				t.Fatalf("%s is final after %d of %d bytes: %+v", r.name, at, len(body), got)
			}
		}
	}
}

func TestResponsesWithoutAllTheirUsage(t *testing.T) {
	started := request.Usage{Input: 25, CachedInput: 900, CacheWrite: 40, Output: 1, Model: "claude", Seen: true}
	for _, r := range []response{
		{"no include_usage", policy.OpenAI, streamType, events(chatChunk, "[DONE]"), request.Usage{Model: "gpt-4o"}},
		{"zeros", policy.OpenAI, jsonType, `{"usage":{"prompt_tokens":0,"completion_tokens":0}}`, request.Usage{}},
		{"no counts", policy.OpenAI, jsonType, `{"usage":{"prompt_tokens":-5,"completion_tokens":"7"}}`, request.Usage{}},
		{"an error", policy.OpenAI, jsonType, `{"error":{"message":TEXT}}`, request.Usage{}},
		{"a transcript", policy.OpenAI, "text/plain", `{"usage":{"prompt_tokens":1}}`, request.Usage{}},
		{"an error in a stream", policy.Anthropic, streamType, messageStart + events(`{"type":"error"}`), started},
		{"no message_delta", policy.Anthropic, streamType, messageStart + messageStop, started},
	} {
		if got := r.read("", r.with(decoy)); got != r.want {
			t.Errorf("%s: %+v, want %+v", r.name, got, r.want)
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

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestAStreamKeepsAtMost64KiB(t *testing.T) {
	large := randomText(2 << 20)
	for _, r := range responses {
		for _, encoding := range []string{"", "gzip"} {
			body, readers := r.with(large), make([]*modelusage.Reader, 4)
			before := liveHeap()
			for i := range readers {
				readers[i] = modelusage.New(r.format, r.contentType, encoding)
				for chunk := range slices.Chunk(body, 5000) {
					readers[i].Write(chunk)
				}
			}
			if each := (liveHeap() - before) / int64(len(readers)); each > 64<<10 {
				t.Errorf("%s with encoding %q keeps %d bytes", r.name, encoding, each)
			}
			if got := readers[0].Usage(); encoding == "" && got != r.want {
				t.Errorf("%s: %+v, want %+v", r.name, got, r.want)
			}
			runtime.KeepAlive(body)
		}
	}
}

// FuzzBodies checks that chunks have no effect on a Reader or a Rewriter, and compares the Rewriter with encoding/json.
func FuzzBodies(f *testing.F) {
	for _, r := range responses {
		f.Add(r.with(decoy))
	}
	for _, r := range rewrites {
		f.Add([]byte(r.body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, format := range []string{policy.OpenAI, policy.Anthropic} {
			for _, contentType := range []string{jsonType, streamType} {
				r := response{format: format, contentType: contentType}
				whole := r.read("", body)
				if got := r.read("", bytewise(body)...); got != whole || min(got.Input, got.CachedInput, got.CacheWrite, got.Output) < 0 {
					t.Fatalf("%s as %s: %+v byte by byte, and %+v at once", format, contentType, got, whole)
				}
			}
		}
		checkRewrite(t, body, bytewise(body))
	})
}

func BenchmarkReader(b *testing.B) {
	chunk := strings.ReplaceAll(chatChunk, "TEXT", `" word"`)
	for _, r := range []response{
		{name: "stream of 1000 tokens", contentType: streamType, body: events(append(slices.Repeat([]string{chunk}, 1000), "{"+chatUsage+"}", "[DONE]")...)},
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
