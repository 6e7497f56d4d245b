package main

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/sharing/lease"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// growth is the memory that Envoy may take in addition during the second half of the load. Larger:
// a slow leak stays unseen. Smaller: the variation of Go's heap fails the check.
const growth = 1.15

// checkLoad sends requests of many users for a time, and watches both Envoys.
func (g *guests) checkLoad() error {
	before, err := g.troubles()
	if err != nil {
		return err
	}
	end := time.Now().Add(g.opts.load)
	var failed, sent atomic.Int64
	var unavailable unavailableTimes
	meter := stall.Start()
	var sending sync.WaitGroup
	const senders = 16
	for sender := range senders {
		sending.Go(func() {
			tick := time.NewTicker(time.Duration(senders) * time.Second / time.Duration(g.opts.loadRate))
			defer tick.Stop()
			for i := sender; time.Now().Before(end) && g.Context.Err() == nil; i += senders {
				path := []string{"/steady", "/few", "/exact", "/chat"}[i/2%4]
				began := time.Now()
				status, err := g.ask(i%2, path, strconv.Itoa(i%5000))
				if path == "/exact" && status == http.StatusServiceUnavailable {
					unavailable.add(began)
				} else if err != nil || status != http.StatusOK && status != http.StatusTooManyRequests {
					if failed.Add(1) == 1 {
						g.Say("the first failure: %s has the status %d (%v)", path, status, err)
					}
				}
				sent.Add(1)
				<-tick.C
			}
		})
	}
	memory, err := g.watch(end)
	sending.Wait()
	if err != nil {
		return err
	}
	g.Say("%d requests; the Envoys take %.0f MB, and took %.0f MB after the first half", sent.Load(), memory[1], memory[0])
	unexplained := unavailable.outside(meter)
	excused := stall.Excused{Calls: len(unavailable.times) - unexplained, Of: int(sent.Load())}
	fmt.Println(excused)
	if n := failed.Load(); n > 0 {
		return fmt.Errorf("%d of %d requests fail", n, sent.Load())
	}
	if memory[1] > growth*memory[0] {
		return fmt.Errorf("the memory grows from %.0f to %.0f MB", memory[0], memory[1])
	}
	after, err := g.troubles()
	switch {
	case err != nil:
		return err
	case after.undecided != before.undecided:
		return fmt.Errorf("%d requests were not decided", after.undecided-before.undecided)
	case after.blockedWorkers != before.blockedWorkers:
		return fmt.Errorf("%w: under load, a worker was blocked %d times", errMissed, after.blockedWorkers-before.blockedWorkers)
	case unexplained > 0:
		return fmt.Errorf("%w: under load, %d requests to /exact got 503 outside of stalls", errMissed, unexplained)
	case excused.Err() != nil:
		return fmt.Errorf("%w: %w", errMissed, excused.Err())
	}
	return nil
}

// unavailableTimes has the beginning and the end of each request that found no owner of its count in time.
type unavailableTimes struct {
	mu    sync.Mutex
	times [][2]time.Time
}

func (u *unavailableTimes) add(began time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.times = append(u.times, [2]time.Time{began, time.Now()})
}

// outside returns the number of requests that no stall explains. An owner cannot answer in time if the machine takes away
// half of a request's wait.
func (u *unavailableTimes) outside(m *stall.Meter) (n int) {
	for _, t := range u.times {
		stalled := m.Since(t[0]).Between(0, t[1].Sub(t[0])).Total()
		if stalled < lease.Patience.Duration()/2 {
			n++
		}
	}
	return n
}

// troubles are the counters of both Envoys that must not rise under load.
type troubles struct{ blockedWorkers, undecided int }

func (g *guests) troubles() (t troubles, err error) {
	for _, e := range g.envoys {
		blocked, err := e.statistic("watchdog_(mega_)?miss")
		if err != nil {
			return t, err
		}
		undecided, err := e.statistic("sluice_undecided")
		if err != nil {
			return t, err
		}
		t.blockedWorkers += blocked
		t.undecided += undecided
	}
	return t, nil
}

// watch returns the highest memory of both Envoys in MB, in the second and in the last quarter of the
// time.
func (g *guests) watch(end time.Time) (memory [2]float64, err error) {
	began := time.Now()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for time.Now().Before(end) {
		select {
		case <-g.Context.Done():
			return memory, g.Context.Err()
		case <-tick.C:
		}
		sum := 0.0
		for _, e := range g.envoys {
			if err := e.Failed(); err != nil {
				return memory, err
			}
			mb, err := residentMB(e.PID())
			if err != nil {
				return memory, err
			}
			sum += mb
		}
		switch int(4 * time.Since(began) / end.Sub(began)) {
		case 1:
			memory[0] = math.Max(memory[0], sum)
		case 3:
			memory[1] = math.Max(memory[1], sum)
		}
	}
	return memory, nil
}

// residentMB returns the resident memory of a process.
func residentMB(pid int) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kb, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			return kb / 1000, err
		}
	}
	return 0, fmt.Errorf("process %d has no resident memory", pid)
}
