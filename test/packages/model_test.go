package packages

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/modeltest"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// model answers a chat completion of 7 tokens, whose text imitates a usage. A stream calls think before its last event.
func model(think func()) http.HandlerFunc {
	const usage = `"usage":{"prompt_tokens":3,"completion_tokens":4,"total_tokens":7}`
	const text = `{"content":"hello \"input_tokens\": 900 "}`
	return func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Stream bool }
		_ = json.NewDecoder(r.Body).Decode(&call) // any other body gets JSON
		if !call.Stream {
			w.Header().Set("Content-Encoding", "gzip")
			packed := gzip.NewWriter(w)
			fmt.Fprint(packed, `{"choices":[{"message":`+text+`}],`+usage+`}`)
			_ = packed.Close()
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, `data: {"choices":[{"delta":`+text+"}]}\n\n")
		_ = http.NewResponseController(w).Flush()
		think()
		fmt.Fprint(w, `data: {"choices":[],`+usage+"}\n\ndata: [DONE]\n\n")
	}
}

// tryHabits runs the tests that are written in the languages of the packages.
func (p project) tryHabits(t *testing.T, url string) {
	env := []string{"SLUICE_URL=" + url, "VENDOR_URL=" + serve(t, model(func() {})), "NO_PROXY=127.0.0.1", "no_proxy=127.0.0.1"}
	env = append(env, "PREPAID_URL=http://"+startPrepaid(t).Addresses().HTTP)
	p.start(t, env, python, "habits.py").succeeds()
	p.start(t, env, "node", "habits.js").succeeds()
}

// tryUsage lets both packages read the calls with which the enforcer is tested.
func (p project) tryUsage(t *testing.T) {
	check(t, os.WriteFile(filepath.Join(string(p), "calls.json"), must(json.Marshal(modeltest.Calls())), 0o600))
	t.Run("Python", func(t *testing.T) { p.run(t, python, "usage.py") })
	t.Run("TypeScript", func(t *testing.T) { p.run(t, "node", "--expose-gc", "usage.js") })
}

// The workers call the function ask of the guide's examples, each from eight threads or tasks.
const (
	pythonWorker = `
import concurrent.futures, model
list(concurrent.futures.ThreadPoolExecutor(8).map(model.ask, ["Hello"] * 1000))`
	nodeWorker = `
import("./model.js").then(({ ask }) => Array.from({ length: 8 }, async () => { for (;;) await ask("Hello"); }))`
)

// shareModel lets the OpenAI SDKs stream as fast as they may. Every tenth call fails, and the SDK repeats it.
func shareModel(t *testing.T, p project) {
	p.run(t, pip, "install", "--no-compile", "openai==3.76.1")
	p.run(t, "npm", "install", "--no-audit", "--ignore-scripts", "openai@6.49.0")
	p.compile(t, "--types node model.ts") // for its console
	t.Run("a prompt above the burst", func(t *testing.T) {
		env := []string{"SLUICE_URL=" + startPoolWith(t, p.tokenPolicy(t)).url, "OPENAI_BASE_URL=" + serve(t, model(func() {})), "OPENAI_API_KEY=test", "NO_PROXY=127.0.0.1"}
		p.start(t, env, python, "-c", `import model; print(model.ask("word " * 30000))`).prints("hello", "hello")
		p.start(t, env, "node", "-e", `import("./model.js").then((m) => m.ask("word ".repeat(30000))).then(console.log)`).prints("hello", "hello")
	})
	for takes, most := range map[time.Duration]float64{50 * time.Millisecond: 8, time.Second: vendorSlots / .9} {
		t.Run(fmt.Sprint("calls of ", takes), func(t *testing.T) {
			v := &vendor{}
			var failures atomic.Int32
			url := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if v.arrive(0)%10 == 9 && r.Header.Get("X-Stainless-Retry-Count") == "0" {
					failures.Add(1)
					v.leave()
					w.WriteHeader(http.StatusInternalServerError)
					return
				}
				model(func() {
					time.Sleep(takes)
					v.leave()
				})(w, r)
			})
			pool := startPoolWith(t, p.tokenPolicy(t))
			env := []string{"SLUICE_URL=" + pool.url, "OPENAI_BASE_URL=" + url, "OPENAI_API_KEY=test", "NO_PROXY=127.0.0.1"}
			p.start(t, env, python, "-u", "-c", pythonWorker).prints("hello")
			p.start(t, env, "node", "-e", nodeWorker).prints("hello")

			const calls = 100
			stalls := stall.Start()
			began := time.Now()
			before := v.count().calls
			wait.Until(t, "the calls", func() bool { return v.count().calls >= before+calls })
			used := calls / time.Since(began).Seconds() / most
			t.Logf("the workers use %.0f %% of the tightest limit, with %d retries", 100*used, failures.Load())
			got := v.count()
			if got.tooMany > 0 || failures.Load() == 0 {
				t.Errorf("%d calls exceeded the vendor's slots, and %d were repeated", got.tooMany, failures.Load())
			}
			if got.tooFast > 0 || used < .9 {
				stalls.Missed(t, "%d calls exceeded the vendor's rate, or the workers use less than 90 %%", got.tooFast)
			}
		})
	}
}

// tokenPolicy returns the path of a policy with the guide's limits for tokens.
func (p project) tokenPolicy(t *testing.T) string {
	const head = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: vendor}
spec:
  domain: vendor
  limits:
  - {name: parallel, algorithm: FairShare, key: ["request.headers['x-work']"], inFlight: {requests: 4, timeout: 10m}, wait: {upTo: 60s}}
  `
	p.extract(t, "docs/outgoing.md", "yaml", "tokens.yaml")
	path := filepath.Join(string(p), "tokens.yaml")
	limits := strings.ReplaceAll(string(must(os.ReadFile(path))), "\n", "\n  ")
	check(t, os.WriteFile(path, []byte(head+limits), 0o600))
	return path
}
