package engine_test

import (
	"fmt"
	"runtime"
	"sort"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// The benchmarks in this file compare a complete decision, with a reading of the clock, with a
// well-known operation. Both run alternately in short batches. Other processes can only make a
// batch slower. So the ratio of the two shortest batches is the result. The ratio of the medians
// shows how busy the machine was.

// ratio reports the time of ours divided by the time of theirs. Each function receives the number
// of operations.
func ratio(b *testing.B, ours, theirs func(n int)) {
	b.Helper()
	ratioOf(b, 10_000, ours, theirs)
}

// ratioOf is ratio with another size of the batches.
func ratioOf(b *testing.B, batch int, ours, theirs func(n int)) {
	b.Helper()
	var own, other []float64
	timed := func(f func(int)) float64 {
		began := time.Now()
		f(batch)
		return float64(time.Since(began).Nanoseconds()) / float64(batch)
	}
	ours(batch)
	theirs(batch)
	for b.Loop() {
		own = append(own, timed(ours))
		other = append(other, timed(theirs))
	}
	sort.Float64s(own)
	sort.Float64s(other)
	b.ReportMetric(own[0]/other[0], "ratio")
	b.ReportMetric(own[len(own)/2]/other[len(other)/2], "ratio-of-medians")
	b.ReportMetric(own[0], "ours-ns/op")
	b.ReportMetric(other[0], "theirs-ns/op")
	b.ReportMetric(own[0]-other[0], "more-ns/op")
	b.ReportMetric(0, "ns/op")
}

// wall is a clock like that of an enforcer.
type wall struct{ at time.Time }

func (w wall) now() limit.Instant { return start.Add(limit.Span(time.Since(w.at))) }

// decider returns a function that decides the requests in turn. It writes only to memory of its
// own, so that two deciders do not share a cache line.
func decider(e *engine.Engine, reqs ...*request.Request) func(n int) {
	clock := wall{time.Now()}
	own := new(struct {
		ans request.Answer
		at  int
		_   [128]byte
	})
	return func(n int) {
		at := own.at
		for range n {
			e.Decide(clock.now(), reqs[at], &own.ans, nil)
			at++
			if at == len(reqs) {
				at = 0
			}
		}
		own.at = at
	}
}

func BenchmarkRatioHotKeyToXTimeRate(b *testing.B) {
	e := newEngine(b, compile(b, perClient("client", 1e9, "1s", 1e9)))
	limiter := rate.NewLimiter(1e9, 1e9)
	ratio(b, decider(e, client("a")), func(n int) {
		for range n {
			limiter.Allow()
		}
	})
}

const million = 1_000_000

// millionClients returns an engine with the counters of a million clients, and their names. With a period
// above a minute, the counters are records.
func millionClients(b *testing.B, period string) (*engine.Engine, []string) {
	e, err := engine.New(engine.Options{Node: "node", MaxKeys: 2 * million, Seed: [16]byte{1}, Born: start})
	if err != nil {
		b.Fatal(err)
	}
	e.Driver().SetView(start, gossip.View{})
	e.Driver().SetPolicy(start, compile(b, perClient("client", 1_000_000, period, 1_000_000)))
	names := make([]string, million)
	for i := range names {
		names[i] = fmt.Sprintf("client-%07d", i)
	}
	req := client("")
	for _, name := range names { // not in the order of the benchmarks
		req.HTTP.Headers = request.Values{"x-api-key": name}
		ask(e, start, req)
	}
	runtime.GC()
	return e, names
}

// scattered returns a function that decides requests of all clients in a scattered order.
func scattered(e *engine.Engine, names []string, from int) func(n int) {
	const step = 736_787 // prime, so it reaches all names
	own := new(struct {
		req     request.Request
		http    request.HTTP
		headers oneHeader
		ans     request.Answer
		at      int
		_       [128]byte
	})
	own.req = request.Request{Domain: "web", Cost: 1, HTTP: &own.http}
	own.http = request.HTTP{Method: "GET", Path: "/", Headers: &own.headers}
	own.at = from
	clock := wall{time.Now()}
	return func(n int) {
		for range n {
			own.at = (own.at + step) % len(names)
			own.headers.value = names[own.at]
			e.Decide(clock.now(), &own.req, &own.ans, nil)
		}
	}
}

// oneHeader is a header that always has the same value.
type oneHeader struct{ value string }

func (h *oneHeader) Get(string) string { return h.value }

// BenchmarkRatioHotKeyWithoutClock is like BenchmarkRatioHotKeyToXTimeRate, but the decision does
// not read the clock. Allow still does, which takes most of its time.
func BenchmarkRatioHotKeyWithoutClock(b *testing.B) {
	e := newEngine(b, compile(b, perClient("client", 1e9, "1s", 1e9)))
	limiter := rate.NewLimiter(1e9, 1e9)
	req := client("a")
	now := start
	var ans request.Answer
	ratio(b, func(n int) {
		for range n {
			now += 1000
			e.Decide(now, req, &ans, nil)
		}
	}, func(n int) {
		for range n {
			limiter.Allow()
		}
	})
}

func BenchmarkRatioMillionKeysToMap(b *testing.B)    { compareWithMap(b, "1m") }
func BenchmarkRatioMillionRecordsToMap(b *testing.B) { compareWithMap(b, "24h") }

func compareWithMap(b *testing.B, period string) {
	e, names := millionClients(b, period)
	counters := make(map[string]*atomic.Int64, len(names))
	for _, name := range names {
		counters[name] = new(atomic.Int64)
	}
	runtime.GC()
	var lock sync.RWMutex
	clock := wall{time.Now()}
	at := 0
	const step = 736_787
	ratio(b, scattered(e, names, 0), func(n int) {
		for range n {
			at = (at + step) % len(names)
			_ = clock.now()
			lock.RLock()
			counter := counters[names[at]]
			lock.RUnlock()
			counter.Add(1)
		}
	})
}

// These benchmarks compare two cores with one core that makes the same number of decisions.
// BenchmarkRatioTwoCoresToOneNothingShared shows the highest ratio that the machine can reach.

func BenchmarkRatioTwoCoresToOneMillionKeys(b *testing.B) {
	e, names := millionClients(b, "1m")
	speedup(b, 20_000, scattered(e, names, 0), scattered(e, names, len(names)/2))
}

func BenchmarkRatioTwoCoresToOneHotKeys(b *testing.B) {
	e := newEngine(b, compile(b, perClient("client", 1e9, "1s", 1e9)))
	speedup(b, 40_000, decider(e, client("a")), decider(e, client("b")))
}

func BenchmarkRatioTwoCoresToOneThousandKeys(b *testing.B) {
	e := newEngine(b, compile(b, perClient("client", 1e9, "1s", 1e9)))
	clients := func(of string) (all []*request.Request) {
		for i := range 1000 {
			all = append(all, client(fmt.Sprint(of, i)))
		}
		return all
	}
	speedup(b, 40_000, decider(e, clients("a")...), decider(e, clients("b")...))
}

func BenchmarkRatioTwoCoresToOneNothingShared(b *testing.B) {
	private := func() func(n int) {
		own := new(struct {
			_  [128]byte
			mu sync.Mutex
			n  int
			_  [128]byte
		})
		clock := wall{time.Now()}
		return func(n int) {
			for range n {
				_ = clock.now()
				own.mu.Lock()
				own.n++
				own.mu.Unlock()
			}
		}
	}
	speedup(b, 100_000, private(), private())
}

// speedup reports the speed of two cores divided by that of one. A batch takes some milliseconds:
// long enough to start the second goroutine, and short enough to find both cores idle sometimes.
func speedup(b *testing.B, batch int, one, other func(n int)) {
	b.Helper()
	both := func(n int) {
		var done sync.WaitGroup
		done.Go(func() { one(n / 2) })
		other(n / 2)
		done.Wait()
	}
	alone := func(n int) {
		one(n / 2)
		other(n / 2)
	}
	ratioOf(b, batch, alone, both)
}

func BenchmarkRatioThreeLimitsToOne(b *testing.B) {
	one := newEngine(b, compile(b, perClient("client", 1e9, "1s", 1e9)))
	three := newEngine(b, compile(b, perClient("client", 1e9, "1s", 1e9), total("all", 1e9, "1s"), perClient("slow", 1e9, "1m", 1e9)))
	ratio(b, decider(three, client("a")), decider(one, client("a")))
}

// twentyOperators has a few more than 20 operators, and all are evaluated.
const twentyOperators = "request.method == 'GET' && request.path.startsWith('/') && !request.path.endsWith('.css') && " +
	"(request.host == 'shop.example' || request.host == 'www.shop.example' || request.host.endsWith('.com')) && " +
	"!(request.headers['x-api-key'] in ['banned', 'blocked']) && size(request.path) <= 100 && " +
	"(request.headers['x-tier'] == 'gold' || request.query['page'] != '1') && 'x-api-key' in request.headers"

func BenchmarkRatioTwentyOperatorsToNone(b *testing.B) {
	plain := perClient("client", 1e9, "1s", 1e9)
	picky := plain
	picky.When = []string{twentyOperators}
	e := newEngine(b, compile(b, picky))
	if got := ask(e, start, client("a")); got.Outcome != request.Admitted {
		b.Fatalf("the limit does not apply: %v", got.Outcome)
	}
	ratio(b, decider(e, client("a")), decider(newEngine(b, compile(b, plain)), client("a")))
}

func BenchmarkRatioThousandLimitsToOne(b *testing.B) {
	limits := func(n int) []policy.Policy {
		var all []policy.Policy
		for i := range n {
			l := perClient("client", 1e9, "1s", 1e9)
			l.When = []string{fmt.Sprintf("request.path == '/%d'", i)}
			all = append(all, policy.Policy{Namespace: "shop", Name: fmt.Sprintf("p%04d", i), Domain: "web", Limits: []policy.Limit{l}})
		}
		return all
	}
	req := client("a")
	req.HTTP.Path = "/0"
	ratio(b, decider(newEngine(b, compileAll(b, limits(1000)...)), req), decider(newEngine(b, compileAll(b, limits(1)...)), req))
}
