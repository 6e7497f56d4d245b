package client

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// responseWith returns a response with headers, given as lines.
func responseWith(code int, lines string) *http.Response {
	resp := &http.Response{StatusCode: code, Header: http.Header{}}
	for line := range strings.SplitSeq(lines, "\n") {
		name, value, _ := strings.Cut(line, ": ")
		resp.Header.Add(name, value)
	}
	return resp
}

// The Date of GitHub's answers is the Unix time 1700000000, far from the clock of the test.
func TestWaitOf(t *testing.T) {
	const gitHub = "x-github-request-id: 1\ndate: Tue, 14 Nov 2023 22:13:20 GMT\n"
	const openAI = "x-ratelimit-reset-requests: 1.5s\nx-ratelimit-reset-tokens: 6m0s\n"
	for name, c := range map[string]struct {
		code    int
		headers string
		want    time.Duration
	}{
		"GitHub, primary limit":           {403, gitHub + "x-ratelimit-remaining: 0\nx-ratelimit-reset: 1700000030", 30 * time.Second},
		"GitHub, a reset in this second":  {403, gitHub + "x-ratelimit-remaining: 0\nx-ratelimit-reset: 1700000000", time.Second},
		"GitHub, secondary limit":         {403, gitHub + "retry-after: 7\nx-ratelimit-remaining: 9\nx-ratelimit-reset: 1700003000", 7 * time.Second},
		"GitHub, secondary without time":  {429, gitHub + "x-ratelimit-remaining: 9\nx-ratelimit-reset: 1700003000", time.Minute},
		"GitHub, no permission":           {403, gitHub + "x-ratelimit-remaining: 9\nx-ratelimit-reset: 1700003000", 0},
		"a date on the service's clock":   {429, gitHub + "retry-after: Tue, 14 Nov 2023 22:13:25 GMT", 5 * time.Second},
		"a Unix time in milliseconds":     {429, gitHub + "x-ratelimit-reset: 1700000002500", 2500 * time.Millisecond},
		"OpenAI, milliseconds come first": {429, openAI + "retry-after-ms: 20.5\nretry-after: 1", 20500 * time.Microsecond},
		"OpenAI, no requests left":        {429, openAI + "x-ratelimit-remaining-requests: 0\nx-ratelimit-remaining-tokens: 9", 1500 * time.Millisecond},
		"OpenAI, too few tokens left":     {429, openAI + "x-ratelimit-remaining-requests: 9\nx-ratelimit-remaining-tokens: 9", 6 * time.Minute},
		"OpenAI, a failure":               {500, openAI + "x-ratelimit-remaining-requests: 9\nx-ratelimit-remaining-tokens: 9", 0},
		"Envoy":                           {429, "x-ratelimit-remaining: 0\nx-ratelimit-reset: 12", 12 * time.Second},
		"an early draft":                  {429, "ratelimit-reset: 3", 3 * time.Second},
		"a reset beside a failure":        {500, "ratelimit-reset: 3", 0},
		"a negative time":                 {429, "retry-after: -5", 0},
		"not a number":                    {429, "retry-after: NaN", 0},
		"a huge time":                     {429, "retry-after: 99999999999999999999", longestWait},
	} {
		if got, _ := waitOf(responseWith(c.code, c.headers)); got != c.want { //nolint:bodyclose // it has no body
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func FuzzWaitOf(f *testing.F) {
	for _, name := range []string{"Retry-After", "Retry-After-Ms", "X-RateLimit-Reset", "X-RateLimit-Reset-Tokens"} {
		f.Add(name + ": 9223372036854775807")
	}
	f.Add(`RateLimit: "a";r=0;t=999999999999999`)
	f.Fuzz(func(t *testing.T, headers string) {
		if wait, _ := waitOf(responseWith(429, headers)); wait < 0 || wait > longestWait { //nolint:bodyclose // it has no body
			t.Errorf("%q asks to wait %v", headers, wait)
		}
	})
}
