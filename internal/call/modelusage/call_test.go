package modelusage_test

import (
	"cmp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/request"
)

const chatPath = "/v1/chat/completions"

// begin returns a Call that has read a request.
func begin(method, path string, headers request.Lookup, body string) *modelusage.Call {
	h := &request.HTTP{Method: method, Path: path, RawPath: path, Headers: headers}
	c := modelusage.Begin(h, modelusage.KindOf(h, body != ""), true, nil)
	c.Request([]byte(body))
	return c
}

func post(path, body string) *modelusage.Call { return begin("POST", path, nil, body) }

func describe(c *modelusage.Call, status int, aborted bool) request.Response {
	r := request.Response{Status: status, Aborted: aborted}
	c.Describe(&r)
	return r
}

func TestKinds(t *testing.T) {
	for want, requests := range map[modelusage.Kind][]string{
		modelusage.Stored: {
			"GET /v1/models", "HEAD /openai/v1/models/gpt-4o", "GET /api/tags", "DELETE /v1/responses/r1", "GET /v1/chat/completions/c1",
			"GET /v1/messages/batches/b1/results", "GET /v1beta/models/veo/operations/o1", "GET /v1/organization/usage/completions",
			"GET /v1/vector_stores", "DELETE /v1/vector_stores/vs_1/files/f", "GET /v1/threads/t/messages", "GET /v1beta/files/f:download",
			"GET /v1/models/llama:8b", "DELETE /api/delete body",
			"POST /v1/messages/count_tokens", "POST /v1beta/models/gemini:countTokens", "POST /tokenize", "POST /api/show",
			"POST /apply-template", "POST /chat_tokenize", "POST /v1/chat/completions/input_tokens",
			"POST /model/claude-v1%3A0/count-tokens", "POST /v1/publishers/anthropic/models/count-tokens:rawPredict",
		},
		modelusage.Auxiliary: {
			"POST /v1/uploads/u1/parts", "POST /v1/responses/r1/cancel", "POST /v1beta/batches/b1:cancel", "POST /v1/messages/batches/b1/cancel",
			"POST /api/pull", "POST /api/blobs/sha256:0a", "POST /v1/vector_stores/vs_1", "POST /v1/vector_stores/vs_1/file_batches",
			"POST /v1/organization/projects/p/users", "PATCH /v1beta/cachedContents/c",
		},
		modelusage.Work: {
			"POST /v1/models", "GET /v1/models body", "GET /v1/mymodels", "GET /v1/responses/", "GET /v1/responses", "GET /", "PUT /v1/files",
			"POST /v1/batches", "POST /v1/Tokenize", "POST /v1/messages;/tokenize", "POST /v1/messages#/tokenize", "POST /v1/%74okenize",
			"GET /v1/my_vector_stores/x", "GET /v1/vector_stores2", "GET /conversations/c/stream",

			// These start work, now or later.
			"POST /v1/threads/runs", "POST /v1/threads/thread_1/runs", "POST /v1/agents/completions", "POST /v1/agents/sessions", "POST /v1/sessions",
			"POST /v1/skills/skill_1/run", "POST /v1/vector_stores/vs_1/search", "POST /v1/evals/eval_1/runs", "POST /v1/realtime/client_secrets", "POST /v1beta/cachedContents",

			// A server may route these to a model, by a prefix or by a model's name with slashes.
			"POST /v1/chat/completions/tokenize", "POST /v1/Messages/files", "POST /v1/responses/x/responses/r1/cancel",
			"POST /invocations/tokenize", "POST /generate_stream/apply-template", "POST /infill/apply-template", "POST /completion;/apply-template",
			"POST /v1beta/models/gemini:generateContent:countTokens", "POST /deployments/assistants/completions",
			"POST /deployments/v1/organization/x/chat/completions", "POST /models/assistants/asst_1:generate",
			"GET /v1beta/models/gemini:generateContent", "PATCH /v1beta/models/gemini:streamGenerateContent",
		},
	} {
		for _, text := range requests {
			parts := strings.Fields(text)
			h := &request.HTTP{Method: parts[0], RawPath: parts[1], Path: strings.NewReplacer("%74", "t", "%3A", ":").Replace(parts[1])}
			var got modelusage.Kind
			if allocs := testing.AllocsPerRun(3, func() { got = modelusage.KindOf(h, len(parts) > 2) }); got != want || allocs > 0 {
				t.Errorf("%s has kind %d with %g allocations, want %d", text, got, allocs, want)
			}
		}
	}
	if h := (&request.HTTP{Method: "GET", Path: "/v1/models", Headers: request.Values{"upgrade": "other, WebSocket"}}); modelusage.KindOf(h, false) != modelusage.Socket {
		t.Error("an upgrade is no socket")
	}
}

func estimated(input, output int64) request.Usage {
	return request.Usage{Input: input, Output: output, Model: "m", Estimated: true}
}

const (
	tenTokens    = `"model":"m","prompt":[1,2,3,4,5,6,7,8,9,10]`
	plainBody    = `{` + tenTokens + `,"max_tokens":500}`
	streamBody   = `{` + tenTokens + `,"max_tokens":500,"stream":true}`
	storedBody   = `{"id":"r1","object":"response","model":"m","status":"completed","usage":{"input_tokens":9,"output_tokens":1}}`
	queuedBody   = `{"id":"r1","object":"response","status":"queued","usage":null}`
	createdEvent = `{"type":"response.created","response":` + queuedBody + `}`
	onlyTotal    = `{"usage":{"total_tokens":70}}`
	resetText    = "upstream connect error or disconnect/reset before headers. "
)

var free = request.Usage{Final: true}

var calls = []struct {
	name, request, body string // the default request is POST /v1/responses
	status              int
	response            string
	aborted, upstream   bool

	want       request.Usage
	background string
	gaveUp     bool
}{
	{name: "a stream left before its response", body: streamBody, aborted: true, want: estimated(10, 0)},
	{name: "Ollama streams by default", request: "POST /api/chat", body: plainBody, aborted: true, want: estimated(10, 0)},
	{name: "Ollama without a stream", request: "POST /api/chat", body: `{` + tenTokens + `,"stream":false}`, aborted: true, want: estimated(10, 1024)},
	{name: "Gemini's stream", request: "POST /v1/models/m:streamGenerateContent", body: `{"x":[1]}`, aborted: true, want: estimated(1, 0)},
	{name: "left without a stream", body: plainBody, aborted: true, want: estimated(10, 500)},
	{name: "a stream in the foreground", body: streamBody, status: 200, response: events(createdEvent), aborted: true, want: estimated(10, 0)},
	{name: "unknown usage", body: plainBody, status: 200, response: `{"tokens":7}`, want: estimated(10, 500)},
	{name: "unknown usage with text", body: plainBody, status: 200, response: `{"choices":[{"message":{"content":"a a a a"}}]}`, want: estimated(10, 3)},
	{name: "the model of the request", body: plainBody, status: 200, response: `{"usage":{"input_tokens":3}}`, want: final(3, 0, 0, 0, "m")},
	{name: "a deployment of that name", request: "POST /openai/deployments/M/x", body: plainBody, status: 200, response: `{"usage":{"input_tokens":3}}`, want: final(3, 0, 0, 0, "m")},
	{name: "another deployment", request: "POST /openai/deployments/n/x", body: plainBody, status: 200, response: `{"usage":{"input_tokens":3}}`, want: final(3, 0, 0, 0, "")},
	{name: "Bedrock's model", request: "POST /model/m/converse", body: `{}`, status: 200, response: `{"usage":{"inputTokens":3}}`, want: final(3, 0, 0, 0, "m")},

	{name: "only a total of embeddings", request: "POST /v1/embeddings", body: plainBody, status: 200, response: onlyTotal, want: final(70, 0, 0, 0, "m")},
	{name: "only a total of a new cache", request: "POST /v1beta/cachedContents", body: plainBody, status: 200, response: onlyTotal, want: final(70, 0, 0, 0, "m")},
	{name: "only a total", body: plainBody, status: 200, response: onlyTotal, want: request.Usage{Input: 10, Output: 70, Overlap: 10, Model: "m", Seen: true, Estimated: true}},

	{name: "counting", request: "POST /v1/messages/count_tokens", body: plainBody, status: 200, response: `{"input_tokens":7}`, want: free},
	{name: "a new conversation", request: "POST /v1/conversations", body: `{"items":[{"content":"a"}],"metadata":{}}`, status: 200, response: `{"id":"c"}`, want: free},
	{name: "a conversation that starts a model", request: "POST /v1/conversations", body: `{"items":[],` + plainBody[1:], aborted: true, want: estimated(10, 500)},
	{name: "an unreadable conversation", request: "POST /v1/conversations", body: `{}x`, aborted: true, want: request.Usage{Output: 1024, Estimated: true}},
	{name: "new metadata", request: "POST /v1/chat/completions/r1", body: `{"metadata":{"a":"b"}}`, status: 200, response: storedBody, want: free},
	{name: "metadata that starts a model", request: "POST /v1/chat/completions/x", body: `{"metadata":{}}`, status: 200, response: storedBody, want: final(9, 0, 0, 1, "m")},
	{name: "a prompt for a chosen ID", request: "POST /v1/chat/completions/r1", body: plainBody, status: 200, response: storedBody, want: final(9, 0, 0, 1, "m")},
	{name: "a cache's new lifetime", request: "PATCH /v1beta/cachedContents/c", body: `{"ttl":"9s"}`, status: 200, response: onlyTotal, want: free},
	{name: "loading a model", request: "POST /api/generate", body: `{"model":"m"}`, status: 200, response: `{"response":"","done":true,"done_reason":"load"}`, want: free},
	{name: "unloading it", request: "POST /api/chat", body: `{"model":"m"}`, status: 200, response: `{"done":true,"done_reason":"unload"}`, want: free},
	{name: "an empty answer", request: "POST /api/generate", body: plainBody, status: 200, response: `{"done":true,"done_reason":"stop"}`, want: estimated(10, 500)},
	{name: "pulling a model", request: "POST /api/pull", body: `{"model":"m"}`, status: 200, response: strings.Repeat(`{"status":"pulling","total":9}`, 2), want: free},
	{name: "an unknown GET", request: "GET /health", status: 200, response: "ok", want: free},
	{name: "an unknown GET with usage", request: "GET /ask", status: 200, response: storedBody, want: final(9, 0, 0, 1, "m")},
	{name: "a spoofed path", request: "POST /x/tokenize", body: plainBody, status: 200, response: storedBody, want: final(9, 0, 0, 1, "m")},
	{name: "a spoofed path without usage", request: "POST /x/files", body: plainBody, status: 200, response: `{"model":"m","choices":[{"index":0,"text":"a"}]}`, want: estimated(0, 1)},
	{name: "a spoofed stream", request: "POST /x/tokenize", body: streamBody, status: 200, response: events(`{"model":"m","delta":"a"}`), want: estimated(0, 1)},

	{name: "an error", body: plainBody, status: 429, response: `{"error":{}}`},
	{name: "an error that is left", body: plainBody, status: 500, aborted: true, upstream: true},
	{name: "an error with usage", body: plainBody, status: 400, response: storedBody, want: final(9, 0, 0, 1, "m")},
	{name: "a timeout", body: plainBody, status: 504, response: "upstream request timeout", want: estimated(10, 500), gaveUp: true},
	{name: "an idle timeout", body: streamBody, status: 408, want: estimated(10, 0), gaveUp: true},
	{name: "the server's timeout", body: plainBody, status: 504, upstream: true},
	{name: "a reset", body: plainBody, status: 503, response: resetText + "reset reason: connection termination", want: estimated(10, 500), gaveUp: true},
	{name: "a reset that the front end knows", body: plainBody, status: 503, aborted: true, want: estimated(10, 500)},
	{name: "a refused connection", body: plainBody, status: 503, response: resetText + "retried and the latest reset reason: remote connection failure, transport"},
	{name: "an overflow", body: plainBody, status: 503, response: resetText + "reset reason: overflow"},
	{name: "no server", body: plainBody, status: 503, response: "no healthy upstream"},

	{name: "background", body: `{` + tenTokens + `,"background":true}`, status: 200, response: queuedBody, want: estimated(10, 16384), background: "r1"},
	{name: "queued", body: plainBody, status: 200, response: queuedBody, want: estimated(10, 500), background: "r1"},
	{
		name: "a stream in the background", body: `{"background":true,` + streamBody[1:], status: 200, response: events(createdEvent), aborted: true,
		want: estimated(10, 500), background: "r1",
	},
	{name: "background with usage", body: `{"background":true}`, status: 200, response: storedBody, want: final(9, 0, 0, 1, "m")},
	{name: "stored", request: "GET /v1/responses/r1", status: 200, response: storedBody, want: final(9, 0, 0, 1, "m"), background: "r1"},
	{
		name: "a stored stream", request: "GET /v1/responses/r1", status: 200,
		response: events(createdEvent, `{"type":"response.completed","response":`+storedBody+`}`), want: final(9, 0, 0, 1, "m"), background: "r1",
	},
	{
		name: "an interaction in the background", request: "POST /v1beta/interactions", body: `{"background":true,` + plainBody[1:], status: 200,
		response: `{"id":"r1","status":"in_progress","usage":{"total_input_tokens":9}}`,
		want:     request.Usage{Input: 9, Output: 500, Model: "m", Seen: true, Estimated: true}, background: "r1",
	},
	{
		name: "an interaction that goes on", request: "GET /v1beta/interactions/r1", status: 200,
		response: `{"id":"r1","status":"in_progress","usage":{"total_input_tokens":9,"total_output_tokens":1}}`, want: free,
	},
	{
		name: "a stored interaction", request: "GET /v1beta/interactions/i1", status: 200,
		response: strings.ReplaceAll(interaction, "TEXT", decoy), want: final(45, 60, 0, 27, "gemini"), background: "i1",
	},
	{name: "cancelled", request: "POST /v1/responses/r1/cancel", status: 200, response: storedBody, want: final(9, 0, 0, 1, "m"), background: "r1"},
	{name: "still queued", request: "GET /v1/responses/r1", status: 200, response: queuedBody, want: free},
	{name: "a batch", request: "GET /v1/batches/b1", status: 200, response: `{"id":"b1","object":"batch","usage":{"input_tokens":9}}`, want: free},
	{name: "a file that poses as a response", request: "GET /v1/files/f/content", status: 200, response: storedBody, want: free},
	{name: "its results", request: "GET /v1/files/f/content", status: 200, response: strings.Repeat(`{"id":"b","response":`+storedBody+"}\n", 2), want: free},
}

func TestWhatACallPays(t *testing.T) {
	for _, tc := range calls {
		method, path, _ := strings.Cut(cmp.Or(tc.request, "POST /v1/responses"), " ")
		c := begin(method, path, nil, tc.body)
		headers := request.Values{}
		if tc.upstream {
			headers["x-envoy-upstream-service-time"] = "12"
		}
		if tc.status != 0 {
			c.BeginResponse(tc.status, headers)
		}
		for _, chunk := range bytewise([]byte(tc.response)) {
			c.Response(chunk, false)
		}
		if got := describe(c, tc.status, tc.aborted); got.Usage != tc.want || got.Background != tc.background || got.Aborted != (tc.aborted || tc.gaveUp) {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func TestARequestThatWasNeverSentPaysNothing(t *testing.T) {
	r := request.Response{Status: 504, NeverSent: true}
	post(chatPath, plainBody).Describe(&r)
	if r.Aborted || r.Usage != (request.Usage{}) {
		t.Errorf("%+v", r)
	}
}

func TestLeavingAStreamPaysForTheTextSoFar(t *testing.T) {
	const promptTokens, words = 200, 400
	body := `{"stream":true,"max_tokens":50000,"messages":[{"role":"user","content":"` + strings.Repeat("word ", promptTokens) + `"}]}`
	for _, event := range []string{
		events(chatChunk), events(geminiChunk[:strings.Index(geminiChunk, `,"usageM`)] + "}"), ollamaChunk,
		events(`{"choices":[{"delta":{"tool_calls":[{"function":{"arguments":TEXT}}]}}]}`),
		events(`{"choices":[{"delta":{"reasoning":TEXT,"reasoning_content":TEXT,"reasoning_details":[{"text":TEXT}]}}]}`),
		events(`{"choices":[{"delta":{"content":TEXT},"message":{"content":TEXT}}]}`),
		events(`{"type":"content_block_delta","delta":{"partial_json":TEXT}}`),
		events(`{"type":"response.output_text.delta","delta":TEXT}`, `{"type":"response.output_text.done","text":TEXT}`,
			`{"type":"response.in_progress","response":{"output":[{"content":[{"text":TEXT}]}]}}`),
	} {
		c := post(chatPath, body)
		c.BeginResponse(200, nil)
		for n := int64(4); n <= words; n += 4 {
			c.Response([]byte(strings.ReplaceAll(event, "TEXT", `" word word word word"`)), false)
			if u := describe(c, 200, true).Usage; !u.Estimated || u.Input < promptTokens || u.Input > promptTokens*1.1 || u.Output < n || u.Output > n*5/4 {
				t.Fatalf("%s after %d words: %+v", event, n, u)
			}
		}
	}
}

func TestEachDeltaIsAToken(t *testing.T) {
	body := strings.Repeat(events(`{"delta":"a"}`, `{"delta":""}`, `{"choices":[{"delta":{"role":"assistant","content":null}}]}`), 100)
	if _, u := relay(streamRequest, []byte(body)); u.Output != 100 {
		t.Errorf("%+v", u)
	}
}
