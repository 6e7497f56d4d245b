package modelusage_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request"
)

func words(n int) string { return `"` + strings.Repeat(" word", n) + `"` }

func report(input, output int) string {
	return fmt.Sprintf(`"usage":{"prompt_tokens":%d,"completion_tokens":%d}`, input, output)
}

// choice returns a choice with n words. An empty reason means that it goes on.
func choice(index, n int, reason string) string {
	finish := "null"
	if reason != "" {
		finish = `"` + reason + `"`
	}
	return fmt.Sprintf(`{"finish_reason":%s,"index":%d,"text":%s}`, finish, index, words(n))
}

func list(choices ...string) string { return `"choices":[` + strings.Join(choices, ",") + `]` }

func object(members ...string) string { return "{" + strings.Join(members, ",") + "}" }

func answer(body string, aborted bool, chunks ...[]byte) request.Usage {
	c := post(chatPath, body)
	c.BeginResponse(200, nil)
	for _, chunk := range chunks {
		c.Response(chunk, false)
	}
	return describe(c, 200, aborted).Usage
}

// streamStyles has the ways in which servers report a stream with several choices. Each returns the events for one more
// word of a choice, which then has own words. The stream then has all words.
var streamStyles = []struct {
	name               string
	separate, hasTotal bool
	events             func(choice string, own, all int, finished bool) []string
}{
	{name: "one report", hasTotal: true, events: func(choice string, _, _ int, _ bool) []string {
		return []string{object(list(choice))}
	}},
	{name: "a report after each choice", separate: true, events: func(choice string, own, _ int, finished bool) []string {
		if finished {
			return []string{object(list(choice)), object(list(), report(10, own))}
		}
		return []string{object(list(choice))}
	}},
	{name: "a report at the end of each choice", separate: true, events: reportAtTheEnd},
	{name: "these reports and a total", hasTotal: true, events: reportAtTheEnd},
	{name: "running counts for each choice", hasTotal: true, events: func(choice string, own, _ int, _ bool) []string {
		return []string{object(list(choice), report(10, own))}
	}},
	{name: "running totals", events: func(choice string, _, all int, _ bool) []string {
		return []string{object(list(choice), report(10, all))}
	}},
}

func reportAtTheEnd(choice string, own, _ int, finished bool) []string {
	if finished {
		return []string{object(list(choice), report(10, own))}
	}
	return []string{object(list(choice))}
}

func TestEachChoiceIsCountedOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		lengths := rapid.SliceOfN(rapid.IntRange(2, 20), 1, 4).Draw(t, "lengths")
		var order []int
		for index, n := range lengths {
			for range n {
				order = append(order, index)
			}
		}
		order = rapid.Permutation(order).Draw(t, "order")
		for _, style := range streamStyles {
			var all []string
			own := make([]int, len(lengths))
			for i, index := range order {
				own[index]++
				reason := ""
				if own[index] == lengths[index] {
					reason = "stop"
				}
				all = append(all, style.events(choice(index, 1, reason), own[index], i+1, reason != "")...)
			}
			if style.hasTotal {
				all = append(all, object(list(), report(10, len(order))))
			}
			want := final(10, 0, 0, int64(len(order)), "m")
			if style.separate {
				want.Input *= int64(len(lengths))
			}
			if got := answer(streamBody, false, split(t, []byte(events(all...)+events("[DONE]")))...); got != want {
				t.Fatalf("%s: %+v, want %+v", style.name, got, want)
			}
			cut := rapid.IntRange(1, len(order)).Draw(t, "cut")
			seen := events(all[:cut]...)
			if got := answer(streamBody, true, []byte(seen)); got.Output < int64(strings.Count(seen, "word")) {
				t.Fatalf("%s, left after %d events: %+v", style.name, cut, got)
			}
		}
	})
}

func TestUsageMustCoverWhatHasPassed(t *testing.T) {
	const severalBody = `{"n":2,` + tenTokens + `}`
	doubted := func(input, output int64) request.Usage {
		return request.Usage{Input: input, Output: output, Model: "m", Seen: true, Estimated: true}
	}
	three := func(n int, reason string) string {
		return list(choice(0, n, reason), choice(1, n, reason), choice(2, n, reason))
	}
	completed := `{"type":"response.completed","response":` + storedBody + `}`
	for _, tc := range []struct {
		name, body, response string
		want                 request.Usage
	}{
		{name: "a report for all choices", response: object(three(100, "stop"), report(10, 300)), want: final(10, 0, 0, 300, "m")},
		{name: "a report for one of them", response: object(three(100, "stop"), report(2, 100)), want: doubted(10, 310)},
		{name: "timings for one of them", response: object(three(1, "stop"), report(10, 3), `"timings":{"predicted_n":3}`), want: doubted(30, 9)},
		{name: "timings and a total", response: object(three(1, "stop"), report(10, 9), `"timings":{"predicted_n":3}`), want: final(10, 0, 0, 9, "m")},
		{name: "the maximum of one of them", response: object(three(1, "length"), report(10, 500)), want: doubted(30, 1500)},
		{name: "one choice at its maximum", response: object(list(choice(0, 1, "length")), report(10, 500)), want: final(10, 0, 0, 500, "m")},
		{
			name:     "two reports for three choices",
			response: events(object(list(choice(2, 1, ""))), object(list(choice(0, 1, "stop")), report(10, 4)), object(list(choice(1, 1, "stop")), report(10, 4))),
			want:     doubted(30, 12),
		},
		{
			name:     "a choice that ends twice",
			response: events(object(list(choice(0, 1, "stop")), report(10, 4)), object(list(choice(0, 0, "stop")), report(10, 4))),
			want:     final(10, 0, 0, 4, "m"),
		},
		{
			name: "a cache read of only one choice",
			response: events(object(list(choice(0, 1, "stop")), `"usage":{"prompt_tokens":10,"completion_tokens":1,"prompt_tokens_details":{"cached_tokens":8}}`),
				object(list(choice(1, 1, "stop")), report(10, 1))),
			want: final(12, 8, 0, 2, "m"),
		},
		{name: "several responses", body: severalBody, response: "[" + storedBody + "," + storedBody + "]", want: final(18, 0, 0, 2, "m")},
		{name: "responses to a list", body: `{"prompt":["a","b"]}`, response: "[" + storedBody + "," + storedBody + "]", want: final(18, 0, 0, 2, "m")},
		{name: "several responses in a stream", body: severalBody, response: events(completed, completed), want: final(18, 0, 0, 2, "m")},
		{name: "a response that ends twice", response: events(completed, completed), want: final(9, 0, 0, 1, "m")},

		{name: "an efficient tokenizer", response: object(list(choice(0, 300, "stop")), report(10, 100)), want: final(10, 0, 0, 100, "m")},
		{name: "too much text", response: object(`"content":[{"text":`+words(96)+`}]`, report(900, 1)), want: doubted(900, 100)},
		{name: "too much text in a stream", response: events(`{"delta":`+words(96)+`}`, object(report(900, 1)), "[DONE]"), want: doubted(900, 100)},
		{name: "text and no output", response: object(`"content":[{"text":`+words(96)+`}]`, report(900, 0)), want: doubted(900, 100)},
		{name: "an echo", body: `{"echo":true,` + tenTokens + `}`, response: object(list(choice(0, 900, "stop")), report(900, 1)), want: final(900, 0, 0, 1, "m")},
		{name: "the result of a tool", response: object(`"content":[{"content":`+words(900)+`,"tool_use_id":"t"}]`, report(900, 1)), want: final(900, 0, 0, 1, "m")},
		{name: "the user's messages", response: object(`"output":[{"role":"user","content":`+words(900)+`}]`, report(900, 1)), want: final(900, 0, 0, 1, "m")},
		{name: "a summary", response: object(`"output":[{"summary":[{"text":`+words(900)+`,"type":"summary_text"}]}]`, report(9, 1)), want: final(9, 0, 0, 1, "m")},
		{
			name:     "a summary in a stream",
			response: events(`{"type":"response.reasoning_summary_text.delta","delta":`+words(900)+`}`, completed), want: final(9, 0, 0, 1, "m"),
		},
		{name: "Gemini's summary", response: object(`"candidates":[{"text":`+words(900)+`,"thought":true}]`, report(9, 1)), want: final(9, 0, 0, 1, "m")},
		{name: "an image", response: object(`"content":[{"data":"`+strings.Repeat("QUJD", 100_000)+`"}]`, report(10, 1)), want: final(10, 0, 0, 1, "m")},
	} {
		if got := answer(cmp.Or(tc.body, plainBody), false, []byte(tc.response)); got != tc.want {
			t.Errorf("%s: %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
