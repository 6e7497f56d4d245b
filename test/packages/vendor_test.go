package packages

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const (
	vendorRate, vendorSlots = 10, 4 // in any second, and at once
	workers                 = 12
	usualTimeout            = 1.5 // seconds
)

// vendor counts the calls that a real one would refuse.
type vendor struct {
	takes func(call int) time.Duration

	mu       sync.Mutex
	arrivals []time.Time
	running  int
	counts   vendorCounts
}

type vendorCounts struct {
	calls, tooFast, tooMany int
	byWorker                [workers]int
}

func (v *vendor) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	time.Sleep(v.takes(v.arrive(must(strconv.Atoi(r.URL.Path[1:])))))
	v.leave()
	fmt.Fprint(w, "{}")
}

func (v *vendor) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.running--
}

func (v *vendor) arrive(worker int) (call int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	call = len(v.arrivals)
	if call >= vendorRate && time.Since(v.arrivals[call-vendorRate]) < time.Second {
		v.counts.tooFast++
	}
	if v.running >= vendorSlots {
		v.counts.tooMany++
	}
	v.arrivals = append(v.arrivals, time.Now())
	v.running++
	v.counts.calls++
	v.counts.byWorker[worker]++
	return call
}

func (v *vendor) count() vendorCounts {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.counts
}

func TestPackagesInRealTime(t *testing.T) {
	suite.Only(t, suite.Timing)
	p := newProject(t)
	for name, takes := range map[string]func(int) time.Duration{
		"a quick vendor": func(int) time.Duration { return 50 * time.Millisecond },
		"a slow vendor":  func(call int) time.Duration { return time.Duration(400+call*137%500) * time.Millisecond },
		"a vendor that stalls": func(call int) time.Duration { // all slots return at once
			if call%24 >= vendorSlots {
				return 10 * time.Millisecond
			}
			return time.Until(time.Now().Add(time.Second).Round(2 * time.Second))
		},
	} {
		t.Run(name, func(t *testing.T) { shareVendor(t, p, &vendor{takes: takes}) })
	}
	t.Run("the SDKs share a model", func(t *testing.T) { shareModel(t, p) })
	t.Run("threads do not fail open", func(t *testing.T) {
		env := []string{"SLUICE_URL=" + startPool(t).url, "VENDOR_URL=", "CHECKS=20000"}
		p.start(t, env, python, "habits.py", "-k", "threads").succeeds()
	})
	t.Run("a flood does not fail open", func(t *testing.T) { flood(t, p) })
	t.Run("a busy event loop gets its answers", func(t *testing.T) { busyLoop(t, p) })
}

// shareVendor lets workers in all forms call a vendor as fast as they may, also during a rollout. Half of them run batch jobs.
func shareVendor(t *testing.T, p project, v *vendor) {
	const calls = 160
	pool := startPool(t)
	url := serve(t, v.ServeHTTP)
	// A worker's first request loads its HTTP client. While the others start, that can take longer than the policy's margin.
	start := startTogether(t, workers)
	var all []*worker
	for i := range workers {
		all = append(all, p.startJob(t, forms[i%len(forms)], job{
			Domain: "vendor", Key: []string{"interactive", "batch"}[2*i/workers], Work: fmt.Sprint(url, "/", i),
			Repeat: math.MaxInt32, Wait: long, Timeout: usualTimeout, Expires: 30, Start: start, url: pool.url,
		}))
	}
	stalls := stall.Start()
	began := time.Now()
	wait.Until(t, "the calls", func() bool { return v.count().calls >= calls })
	got := v.count()
	t.Logf("%.1f calls a second, by worker %v", calls/time.Since(began).Seconds(), got.byWorker)
	interactive, batch := got.byWorker[:workers/2], got.byWorker[workers/2:]
	if slices.Min(batch) < 2 || slices.Min(interactive) <= slices.Max(batch) {
		stalls.Missed(t, "interactive workers made %v calls, and batch jobs %v", interactive, batch)
	}

	pool.rollOut(t)
	got = v.count()
	if got.tooMany > 0 {
		t.Errorf("%d calls exceeded the vendor's slots", got.tooMany)
	}
	if got.tooFast > 0 {
		stalls.Missed(t, "%d calls exceeded the vendor's rate", got.tooFast)
	}
	for _, w := range all {
		w.signal(os.Kill)
		for w.lines.Scan() {
			if w.lines.Text() != "admitted" {
				t.Errorf("%s prints %s", w.cmd, w.lines.Text())
			}
		}
	}
}

func flood(t *testing.T, p project) {
	const calls = 5000
	pool := startPool(t)
	for _, f := range forms {
		w := p.startJob(t, f, job{Domain: "quota", Key: f.name, Parallel: calls, Timeout: usualTimeout, url: pool.url})
		results := map[string]int{}
		for w.lines.Scan() {
			results[w.lines.Text()]++
		}
		if results["admitted"] != 10 || results["failed_open"] > 0 {
			t.Errorf("%s: %v, want 10 admitted and all others refused", f.name, results)
		}
	}
}

func busyLoop(t *testing.T, p project) {
	const calls = 500
	pool := startPool(t)
	for _, f := range forms[1:] {
		p.startJob(t, f, job{Domain: "quota", Key: f.name, Timeout: 1, Block: .3, url: pool.url}).prints("admitted")

		// Of many equal calls, only some wait at the pool.
		work := newSlowWork(t)
		w := p.startJob(t, f, job{Domain: "slot", Key: f.name, Parallel: calls, Wait: long, Work: work.url, url: pool.url})
		wait.Until(t, "the work", work.hasBegun)
		pool.awaitWaiting(t, 32)
		w.signal(os.Kill)
		pool.awaitWaiting(t, 0)
	}
}
