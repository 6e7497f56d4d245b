package modelusage_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request"
)

func sglang(index, output int) string {
	return fmt.Sprintf(`{"text":%s,"meta_info":{"prompt_tokens":10,"completion_tokens":%d},"index":%d}`, words(output), output, index)
}

func llama(index, output int) string {
	return fmt.Sprintf(`{"index":%d,"content":" word","tokens":[7],"tokens_predicted":%d,"tokens_evaluated":10}`, index, output)
}

func array(element string, n int) string {
	return "[" + strings.Repeat(element+",", n-1) + element + "]"
}

func TestEachNativeAnswerIsCountedOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		event := rapid.SampledFrom([]func(int, int) string{sglang, llama}).Draw(t, "server")
		order := rapid.SliceOfN(rapid.IntRange(0, 4), 1, 40).Draw(t, "order")
		aborted := rapid.Bool().Draw(t, "aborted")
		own := map[int]int{}
		var all []string
		for _, index := range order {
			own[index]++
			all = append(all, event(index, own[index]))
		}
		want := final(10*int64(len(own)), 0, 0, int64(len(order)), "")
		want.Final = !aborted
		want.Estimated = aborted
		if got := answer(streamBody, aborted, split(t, []byte(events(all...)))...); got != want {
			t.Fatalf("%+v, want %+v", got, want)
		}
	})
}

func TestWhatANativeCallPays(t *testing.T) {
	const (
		eightPrompts = `{"model":"m","prompt":[[1],[1],[1],[1],[1],[1],[1],[1]],"n_predict":40,"response_fields":["x"]}`
		tgiBody      = `{"model":"m","inputs":"a a a a","parameters":{"max_new_tokens":500}}`
		tgiToken     = `{"index":9,"token":{"id":1,"text":"a"},"generated_text":null,"details":null}`
	)
	tgiHeaders := request.Values{"x-prompt-tokens": "5", "x-generated-tokens": "70"}
	guessed := func(input, output int64) request.Usage {
		return request.Usage{Input: input, Output: output, Estimated: true}
	}
	partial := func(input, output int64) request.Usage {
		return request.Usage{Input: input, Output: output, Seen: true, Estimated: true}
	}
	for _, tc := range []struct {
		name, path, body, response string
		headers                    request.Values
		aborted                    bool
		want                       request.Usage
	}{
		// These servers ignore the model of a request, so a client could name the cheapest one.
		{name: "a model that the request claims", body: plainBody, response: sglang(0, 3), want: final(10, 0, 0, 3, "")},
		{name: "a list that is left", body: eightPrompts, response: "[" + sglang(0, 3) + `,{"text":"`, aborted: true, want: partial(10, 320)},
		{name: "a list that is left at once", body: eightPrompts, response: `[{"text":"`, aborted: true, want: guessed(9, 320)},
		{name: "a list that is left after its end", body: eightPrompts, response: array(sglang(0, 3), 8), aborted: true, want: final(80, 0, 0, 24, "")},
		{name: "a long list", body: plainBody, response: array(sglang(0, 1), 3000), want: final(30_000, 0, 0, 3000, "")},
		{
			name: "a stream that is left before all answers have begun", body: `{"stream":true,"text":[` + words(96) + `,"a"]}`,
			response: events(sglang(1, 2)), aborted: true, want: partial(100, 2),
		},
		{
			name: "a stream with very many answers", body: streamBody,
			response: events(sglang(0, 1), sglang(1025, 1), sglang(1025, 5), sglang(1024, 2)), want: partial(30, 11),
		},

		// A selection without a count of the input pays the estimate for the input.
		{name: "selected counts", body: eightPrompts, response: array(`{"tokens_predicted":3,"tokens_evaluated":2}`, 8), want: final(16, 0, 0, 24, "")},
		{name: "selected text", body: eightPrompts, response: array(`{"content":"a a a a"}`, 8), want: guessed(9, 320)},
		{name: "selected text beyond the maximum", body: eightPrompts, response: array(`{"content":`+words(96)+`}`, 8), want: guessed(9, 793)},
		{name: "selected text and its count", body: eightPrompts, response: array(`{"content":"a a","tokens_predicted":3}`, 8), want: partial(9, 24)},
		{name: "only the output count", body: eightPrompts, response: array(`{"tokens_predicted":3}`, 8), want: partial(9, 24)},
		{name: "only the stopping word", body: eightPrompts, response: array(`{"stopping_word":"no"}`, 8), want: guessed(9, 320)},
		{name: "nothing, for another script", body: `{"prompt":"ሰላም","n_predict":0,"response_fields":[]}`, response: `{}`, want: guessed(2, 1)},
		{
			name: "the uncached part of that", body: `{"prompt":"ሰላም","response_fields":[]}`,
			response: `{"timings/prompt_n":1,"timings/predicted_n":5}`, want: partial(2, 5),
		},
		{name: "nothing", body: eightPrompts, response: array(`{}`, 8), want: guessed(9, 320)},
		{name: "only the input count", body: eightPrompts, response: array(`{"tokens_evaluated":2}`, 8), want: partial(16, 320)},
		{name: "the input count and text", body: eightPrompts, response: array(`{"tokens_evaluated":2,"content":"a a a a"}`, 8), want: partial(16, 320)},
		{name: "only token IDs", body: eightPrompts, response: array(`{"tokens":`+array("7", 40)+`}`, 8), want: guessed(9, 320)},
		{name: "token IDs without a maximum", body: `{"response_fields":[]}`, response: `{"tokens":` + array("7", 5000) + `}`, want: guessed(0, 5000)},
		{
			name: "probabilities beside little text", body: `{"response_fields":[]}`, want: partial(2, 5000),
			response: `{"content":"a","tokens_evaluated":2,"tokens":` + array("7", 5000) + `,"completion_probabilities":` + array(`{"id":7}`, 5000) + `}`,
		},
		{name: "a stream with a selected end", body: streamBody, response: events(llama(0, 9), llama(1, 2), `{"tokens_predicted":2}`, `{}`), want: final(20, 0, 0, 11, "")},

		{name: "TGI without its headers", body: tgiBody, response: `{"generated_text":` + words(96) + `}`, want: guessed(3, 100)},
		{name: "TGI repeats the prompt", body: tgiBody, headers: tgiHeaders, response: `{"generated_text":` + words(900) + `}`, want: final(5, 0, 0, 70, "")},
		{name: "TGI ignores the flag for a stream", body: `{"stream":true,` + tgiBody[1:], response: `{"generated_text":"a`, aborted: true, want: guessed(3, 500)},
		{
			name: "TGI reports only the best answer", body: `{"parameters":{"best_of":2,"max_new_tokens":500}}`, headers: tgiHeaders,
			response: `{"generated_text":"a"}`, want: partial(10, 570),
		},
		{name: "TGI's stream is left", body: tgiBody, response: strings.Repeat(events(tgiToken), 300), aborted: true, want: guessed(3, 300)},
		{name: "TGI's stream is left at once", path: "/generate_stream", body: tgiBody, aborted: true, want: estimated(3, 0)},
		{name: "TGI's headers on another answer", body: plainBody, headers: tgiHeaders, response: `{}`, want: estimated(10, 500)},

		{name: "llama.cpp's embedding", path: "/embedding", body: plainBody, response: `[{"index":0,"embedding":[[0.5]]}]`, want: estimated(10, 0)},
		{
			name: "vLLM's reranking", path: "/invocations", body: plainBody, want: final(100, 0, 0, 0, "m"),
			response: `{"usage":{"total_tokens":100},"results":[{"index":0,"document":{"text":"a"},"relevance_score":0.1}]}`,
		},
		{
			name: "an answer there with only a total", path: "/invocations", body: plainBody,
			response: `{"choices":[{"text":"a"}],"usage":{"total_tokens":100}}`,
			want:     request.Usage{Input: 10, Overlap: 10, Output: 100, Model: "m", Seen: true, Estimated: true},
		},
		{name: "a template", path: "/apply-template", body: plainBody, response: `{"prompt":"a"}`, want: free},
		{name: "token IDs of a text", path: "/tokenize", body: plainBody, response: `{"tokens":[1,2,3]}`, want: free},
		{name: "an answer at a free route", path: "/x/apply-template", body: plainBody, response: llama(0, 3), want: final(10, 0, 0, 3, "")},
		{name: "an answer at a route without output", path: "/x/encode", body: plainBody, response: sglang(0, 3), want: final(10, 0, 0, 3, "")},
		{name: "counts beside a usage", body: plainBody, response: object(`"tokens_predicted":1`, report(10, 300)), want: final(10, 0, 0, 300, "m")},
	} {
		c := post(cmp.Or(tc.path, "/generate"), tc.body)
		c.BeginResponse(200, tc.headers)
		c.Response([]byte(tc.response), false)
		if got := describe(c, 200, tc.aborted).Usage; got != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func TestStreamsAreAskedForUsageInEachSpelling(t *testing.T) {
	for path, want := range map[string]bool{
		"/invocations": true, "/vllm/Invocations/": true, "/invocations\n": true, "/v1/chat/completions\n": true,
		"/v1/completions;x": true, "/v1/completions;x/y": true, "/v1;x/completions;y": true, `/v1\completions`: true,
		"/invocations;/endpoints/e/invocations": true,

		// These have other formats, or a signature that a change would break.
		"/generate": false, "/completion": false, "/v1/chat/completions/c1": false, "/myinvocations": false,
		"/endpoints/e/invocations": false, "/serving-endpoints/e/invocations": false, "/runtimes/arn:aws:x/y/invocations": false,
	} {
		if _, changed := post(path, "").Request([]byte(streamBody)); changed != want {
			t.Errorf("%q: the request has changed: %t", path, changed)
		}
	}
}
