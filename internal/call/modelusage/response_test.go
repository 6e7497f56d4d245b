package modelusage_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/modeltest"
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
	headers                 map[string]string
	path, request           string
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

	geminiChunk = `{"candidates":[{"content":{"parts":[{"text":TEXT}]}}],"usageMetadata":{"promptTokenCount":100,"totalTokenCount":100}}`

	interaction = `{"id":"i1","status":"completed","model":"gemini","steps":[{"type":"model_output","content":[{"text":TEXT}]}],` +
		`"usage":{"total_tokens":132,"total_input_tokens":100,"input_tokens_by_modality":[{"tokens":100}],"total_cached_tokens":60,` +
		`"total_output_tokens":7,"total_tool_use_tokens":5,"total_thought_tokens":20}}`

	ollamaChunk = `{"model":"llama","message":{"role":"assistant","content":TEXT},"done":false}` + "\n"
)

var responses, incompleteResponses = sharedResponses()

func sharedResponses() (complete, incomplete []response) {
	for _, shared := range modeltest.Calls() {
		if r := (response{shared.Name, shared.Type, shared.Body, shared.Usage, shared.Headers, shared.Path, shared.Request}); r.want.Final {
			complete = append(complete, r)
		} else {
			incomplete = append(incomplete, r)
		}
	}
	return complete, incomplete
}

func (r response) begin(encoding string) *modelusage.Call {
	return r.answer(post(r.path, r.request), encoding)
}

// answer begins the response to a call.
func (r response) answer(c *modelusage.Call, encoding string) *modelusage.Call {
	headers := request.Values{"content-type": r.contentType, "content-encoding": encoding}
	maps.Copy(headers, r.headers)
	c.BeginResponse(200, headers)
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
	for _, r := range incompleteResponses {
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
		r.path = chatPath
		r.request = askingRequest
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
