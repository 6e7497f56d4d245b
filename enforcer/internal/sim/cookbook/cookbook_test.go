// Package cookbook_test drives each policy of config/cookbook to its denial.
package cookbook_test

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const root = "../../../../"

// step repeats an exchange. All are admitted. With a limit, one more is then denied by it.
type step struct {
	after time.Duration // since the last step
	exchange
	admitted   int
	limit      string
	deniedWith int           // the default is 429
	retryAfter time.Duration // 0: not checked
}

const (
	anthropic = `{"type": "message", "stop_reason": "end_turn", "usage": {"input_tokens": 1000, "cache_read_input_tokens": 90000, "output_tokens": 2000}}`
	longInput = `{"type": "message", "stop_reason": "end_turn", "usage": {"input_tokens": 5000, "cache_creation_input_tokens": 10000, "output_tokens": 1}}`
	miniJob   = `{"object": "chat.completion", "model": "gpt-5-mini-2025-08-07", "usage": {"prompt_tokens": 20000000, "completion_tokens": 0}}`
	largeJob  = `{"object": "chat.completion", "usage": {"prompt_tokens": 20000000, "prompt_tokens_details": {"cached_tokens": 4000000}, "completion_tokens": 100}}`
	cachedJob = `{"object": "chat.completion", "usage": {"prompt_tokens": 20000000, "prompt_tokens_details": {"cache_write_tokens": 19999000}, "completion_tokens": 100}}`

	day = 24 * time.Hour
)

func asking(model string) exchange {
	return exchange{route: "models", line: "POST /v1/chat/completions", json: `{"model": "` + model + `"}`}
}

// recipes has the steps for each file.
var recipes = map[string][]step{
	"anonymous": {
		{admitted: 60, limit: "per-address", retryAfter: time.Hour},
		{exchange: exchange{claims: "sub=alice"}, admitted: 61},
		{exchange: exchange{route: "blog"}, admitted: 1},
	},
	"per-user": {
		{exchange: exchange{claims: "sub=alice jti=1"}, admitted: 10},
		{exchange: exchange{claims: "sub=alice jti=2", address: "192.0.2.2"}, admitted: 4990, limit: "per-user"},
		{exchange: exchange{claims: "sub=bob"}, admitted: 1},
	},
	"billed-calls": {
		{exchange: exchange{claims: "account=a"}, admitted: 10_000, limit: "monthly"},
		{exchange: exchange{claims: "account=b"}, admitted: 1},
	},
	"concurrent": {
		{exchange: exchange{claims: "sub=alice"}, admitted: 101},
		{exchange: exchange{claims: "sub=alice", unanswered: true}, admitted: 100, limit: "concurrent"},
	},
	"points": {
		{exchange: exchange{claims: "sub=alice", route: "api/issues", line: "POST /"}, admitted: 180, limit: "per-endpoint"},
		{exchange: exchange{claims: "sub=alice", route: "api/users"}, admitted: 900, limit: "per-endpoint"},
	},
	"cpu-time": {{exchange: exchange{claims: "sub=alice", responseHeaders: "x-cpu-ms=3000"}, admitted: 30, limit: "cpu"}},
	"live-and-test": {
		{exchange: exchange{claims: "account=a mode=live"}, admitted: 100, limit: "per-account"},
		{exchange: exchange{claims: "account=a mode=test"}, admitted: 25, limit: "per-account"},
	},
	"per-object": {
		{exchange: exchange{line: "POST /v1/payments/1"}, admitted: 1},
		{exchange: exchange{line: "POST /v1/payments/1/capture", address: "192.0.2.2"}, admitted: 999, limit: "updates"},
		{exchange: exchange{line: "POST /v1/payments/2"}, admitted: 1},
	},
	"model-tokens": {
		{exchange: exchange{route: "models", claims: "org=a", body: anthropic}, admitted: 4, limit: "output"},
		{exchange: exchange{route: "models", claims: "org=b", body: longInput}, admitted: 2, limit: "input"},
	},
	"model-spend": {
		{exchange: exchange{route: "models", claims: "org=a", body: largeJob}, admitted: 3, limit: "spend", deniedWith: http.StatusPaymentRequired},
		{exchange: exchange{route: "models", claims: "org=b", body: cachedJob}, admitted: 2, limit: "spend", deniedWith: http.StatusPaymentRequired},
		{exchange: exchange{route: "models", claims: "org=c", body: miniJob}, admitted: 25, limit: "spend", deniedWith: http.StatusPaymentRequired},
		{exchange: exchange{route: "models", claims: "org=d", line: "POST /v1/messages/batches"}, limit: "batches", deniedWith: http.StatusForbidden},
		{exchange: exchange{route: "models", claims: "org=d", line: "POST /v1/batches/1/cancel"}, admitted: 1},
	},
	"model-rates": {
		{exchange: asking("gpt-5-pro"), admitted: 10},
		{exchange: asking("gpt-5-mini-pro"), admitted: 10, limit: "by-body"},
		{exchange: asking(""), limit: "by-body"},
		{exchange: asking("claude-sonnet-4-5"), admitted: 50},
		{exchange: asking("claude-sonnet-4-5-20250929"), admitted: 50, limit: "by-body"},
		{exchange: asking("gpt-5-mini"), admitted: 600, limit: "by-body"},
		{exchange: exchange{route: "models", line: "POST /upload/v1beta/files", json: "an image"}, admitted: 1},
		{exchange: exchange{route: "models", line: "POST /v1beta/models/gemini-2.5-pro:generateContent"}, admitted: 20, limit: "by-path"},
		{exchange: exchange{route: "models", line: "POST /v1beta/models/gemini-2.5-flash:streamGenerateContent"}, admitted: 600, limit: "by-path"},
	},
	"model-queue": {
		// This Gateway declares no time to wait.
		{exchange: exchange{route: "models", line: "POST /v1/messages", claims: "org=a", unanswered: true}, admitted: 32, limit: "servers"},
		{exchange: exchange{route: "models", line: "GET /v1/models", claims: "org=a"}, admitted: 1},
	},
	"midnight": {
		{exchange: exchange{claims: "project=a"}, admitted: 250, limit: "daily", retryAfter: 20 * time.Hour},
		{after: 20 * time.Hour, exchange: exchange{claims: "project=a"}, admitted: 250, limit: "daily", retryAfter: day},
	},
	"plans": {
		{exchange: exchange{claims: "app=a store=1 plan=basic"}, admitted: 40, limit: "per-app-and-store"},
		{exchange: exchange{claims: "app=a store=2 plan=plus"}, admitted: 400, limit: "per-app-and-store"},
		{after: time.Second, exchange: exchange{claims: "app=a store=2 plan=plus"}, admitted: 20, limit: "per-app-and-store"},
	},
	"query-points": {{exchange: exchange{domain: "queries", descriptor: "app=a", cost: 250}, admitted: 4, limit: "points", retryAfter: 5 * time.Second}},
	"bots": {
		{exchange: exchange{claims: "sub=a"}, admitted: 50, limit: "global"},
		{admitted: 50, limit: "global"},
		{exchange: exchange{claims: "sub=a", route: "api/interactions"}, admitted: 51},
	},
	"invalid-requests": {
		{admitted: 10},
		{exchange: exchange{status: http.StatusForbidden}, admitted: 10_000, limit: "invalid", retryAfter: time.Hour},
		{after: 59 * time.Minute, exchange: exchange{route: "blog"}, limit: "invalid", retryAfter: time.Minute},
	},
	"sign-ups": {
		{exchange: exchange{route: "api/sign-up", address: "2001:db8::1"}, admitted: 10, limit: "per-address"},
		{exchange: exchange{route: "api/sign-up", address: "2001:db8::2"}, admitted: 10, limit: "per-address"},
		{exchange: exchange{route: "api/other", address: "2001:db8::1"}, admitted: 1},
	},
	"certificates": {{exchange: exchange{domain: "certificates", descriptor: "registered_domain=example.com"}, admitted: 50, limit: "per-domain"}},
	"consecutive-failures": {
		{exchange: exchange{domain: "validations", descriptor: "name=a"}, admitted: 1152, limit: "failures", retryAfter: day},
		{exchange: exchange{domain: "validations", descriptor: "name=a", cost: -1152}, admitted: 1},
		{exchange: exchange{domain: "validations", descriptor: "name=a"}, admitted: 1152, limit: "failures"},
	},
	"partners": {
		{exchange: exchange{line: "GET /status"}, admitted: 10, limit: "status"},
		{exchange: exchange{line: "GET /status", address: "203.0.113.7"}, admitted: 11},
	},
	"block-host": {
		{exchange: exchange{line: "GET /download", unanswered: true}, admitted: 30},
		{exchange: exchange{line: "GET /private", status: http.StatusUnauthorized}, admitted: 30},
		{exchange: exchange{line: "POST /login", status: http.StatusUnauthorized}, admitted: 20, limit: "logins", retryAfter: day},
		{after: 23 * time.Hour, exchange: exchange{route: "blog"}, limit: "logins", retryAfter: time.Hour},
		{after: time.Hour, admitted: 1},
	},
	"failed-logins": {
		{exchange: exchange{route: "api/login"}, admitted: 10},
		{exchange: exchange{route: "api/login", status: http.StatusUnauthorized}, admitted: 5, limit: "failures"},
		{exchange: exchange{route: "api/other"}, admitted: 1},
		{after: 9 * time.Minute, exchange: exchange{route: "api/login"}, limit: "failures"},
		// The window returns its tokens a little late. An attempt before that must not begin a second ban.
		{after: 65 * time.Second, exchange: exchange{route: "api/login"}, limit: "failures"},
		{after: 55 * time.Second, exchange: exchange{route: "api/login"}, admitted: 1},
	},
	"sessions": {
		{exchange: exchange{route: "api/prices", headers: "cookie=theme=dark;session=1"}, admitted: 10, limit: "per-session"},
		{exchange: exchange{route: "api/prices", headers: "cookie=theme=dark;session=2"}, admitted: 1},
	},
}

func TestEachRecipeReachesItsDenial(t *testing.T) {
	page, err := os.ReadFile(root + "docs/cookbook.md")
	must(t, err)
	paths, err := filepath.Glob(root + "config/cookbook/*.yaml")
	if must(t, err); len(paths) != len(recipes) {
		t.Errorf("config/cookbook has %d files, and this test %d recipes", len(paths), len(recipes))
	}
	for name, steps := range recipes {
		t.Run(name, func(t *testing.T) {
			file := "config/cookbook/" + name + ".yaml"
			if !strings.Contains(string(page), file) {
				t.Errorf("docs/cookbook.md does not list %s", file)
			}
			g := newGateway(t, root+file)
			for i, s := range steps {
				g.play(i, s)
			}
		})
	}
}

func (g *gateway) play(number int, s step) {
	g.now.Add(int64(s.after))
	for i := range s.admitted {
		if d := g.send(s.exchange); d != (denial{}) {
			g.t.Fatalf("step %d: request %d of %d is denied: %+v", number, i+1, s.admitted, d)
		}
	}
	if s.limit == "" {
		return
	}
	d := g.send(s.exchange)
	status := cmp.Or(s.deniedWith, http.StatusTooManyRequests)
	if d.status != status || d.limit != s.limit || s.retryAfter != 0 && d.retryAfter != s.retryAfter {
		g.t.Fatalf("step %d: after %d requests, the answer is %+v; want %d by %s, for %v", number, s.admitted, d, status, s.limit, s.retryAfter)
	}
}
