package main

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// The parts by which the pool may miss a limit, in normal operation and after a failure.
const tolerance, toleranceAfterFailure = 0.02, 0.20

// client has its own connections to the members.
var client = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// ask sends a request of a user to a member, and returns the status. The ordinary enforcer answers
// forward auth.
func (g *guests) ask(member int, path, user string) (int, error) {
	url := ""
	auth := member == len(g.envoys)
	if auth {
		url = "http://" + g.pool.HTTP + "/v1/auth/shop"
	} else {
		url = "http://" + g.envoys[member].traffic + path
	}
	req, err := http.NewRequestWithContext(g.Context, http.MethodGet, url, http.NoBody)
	if err != nil {
		return 0, err
	}
	req.Header.Set("X-User", user)
	if auth {
		req.Header.Set("X-Forwarded-Uri", path)
		req.Header.Set("X-Forwarded-For", "127.0.0.1")
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}

// admissions has the time of each admitted request.
type admissions struct {
	mu    sync.Mutex
	times []time.Time
}

func (a *admissions) add(t time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.times = append(a.times, t)
}

// between returns the number of admissions in a period.
func (a *admissions) between(from, to time.Time) (n int) {
	for _, t := range a.times {
		if !t.Before(from) && t.Before(to) {
			n++
		}
	}
	return n
}

// offer sends requests of one user to some members, as fast as they answer, for a time. Meanwhile it
// runs during, if that is not nil.
func (g *guests) offer(path, user string, lasting time.Duration, members []int, during func() error) (*admissions, error) {
	a := &admissions{}
	end := time.Now().Add(lasting)
	var asking sync.WaitGroup
	for _, m := range slices.Repeat(members, 2) {
		asking.Go(func() {
			for time.Now().Before(end) && g.Context.Err() == nil {
				switch status, err := g.ask(m, path, user); {
				case err != nil: // the member is being restarted
					time.Sleep(10 * time.Millisecond)
				case status == http.StatusOK:
					a.add(time.Now())
				}
			}
		})
	}
	var err error
	if during != nil {
		err = during()
	}
	asking.Wait()
	return a, err
}

var all = []int{0, 1, 2}

func (g *guests) checkSteady() error {
	began := time.Now()
	a, err := g.offer("/steady", "steady", 10*time.Second, all, nil)
	if err != nil {
		return err
	}
	took := a.times[len(a.times)-1].Sub(began).Seconds()
	return near(len(a.times), perSecond*(took+1), tolerance)
}

// near returns an error if a number is too far from the limit.
func near(got int, limit, tolerance float64) error {
	part := float64(got) / limit
	err := fmt.Errorf("%d of %.0f requests are admitted, %.1f %%", got, limit, 100*part)
	switch {
	case part > 1+tolerance:
		return err
	case part < 1-tolerance:
		return fmt.Errorf("%w: %w", errMissed, err)
	}
	return nil
}

func (g *guests) checkExact() error {
	var miss error
	for user := range 5 {
		a, err := g.offer("/exact", "exact "+strconv.Itoa(user), 500*time.Millisecond, all, nil)
		if err != nil {
			return err
		}
		if len(a.times) > perHour {
			return fmt.Errorf("%d requests are admitted, want %d", len(a.times), perHour)
		}
		if len(a.times) < perHour {
			miss = fmt.Errorf("%w: only %d of the %d requests of an exact limit are admitted in time", errMissed, len(a.times), perHour)
		}
	}
	return miss
}

func (g *guests) checkInFlight() error {
	a, err := g.offer("/slow", "slow", 3*time.Second, []int{0, 0, 1, 1}, nil)
	if err != nil {
		return err
	}
	highest := g.app.highest.Load()
	if highest > 2 {
		return fmt.Errorf("%d requests run at the same time", highest)
	}
	if highest < 2 || len(a.times) < 20 {
		return fmt.Errorf("%w: at most %d requests run at the same time, and %d in 3 s", errMissed, highest, len(a.times))
	}
	return nil
}

// checkCost spends 1000 tokens in requests that cost 300 each: the fourth one makes a debt.
func (g *guests) checkCost() error {
	for i, want := range []int{http.StatusOK, http.StatusOK, http.StatusOK, http.StatusOK, http.StatusTooManyRequests} {
		got, err := g.ask(i%2, "/chat", "chat")
		if err != nil {
			return err
		}
		if got != want {
			return fmt.Errorf("request %d gets %d, not %d", i+1, got, want)
		}
		time.Sleep(300 * time.Millisecond) // until the other Envoy knows the cost
	}
	return nil
}

// checkListeners uses up a limit, and changes the listener.
func (g *guests) checkListeners() error {
	if _, err := g.offer("/few", "listener", time.Second, []int{0}, nil); err != nil {
		return err
	}
	for change := range 5 {
		if _, err := g.writeListener(0, fmt.Sprintf("change %d", change)); err != nil {
			return err
		}
		err := g.Eventually("Envoy to change its listener", func() error {
			n, err := g.envoys[0].statistic("listener_manager.listener_modified")
			if err == nil && n <= change {
				err = fmt.Errorf("%d changes", n)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return g.usedUp(0, "listener")
}

// usedUp returns an error if a member admits more than one request of a user of the limit few: a
// token returns every two minutes.
func (g *guests) usedUp(member int, user string) error {
	a, err := g.offer("/few", user, 500*time.Millisecond, []int{member}, nil)
	if err == nil && len(a.times) > 1 {
		err = fmt.Errorf("%d requests are admitted although the limit is used up", len(a.times))
	}
	return err
}

func (g *guests) checkCrash() error {
	return g.checkFailure("crash", func() error {
		g.envoys[0].Kill()
		return g.launch(0)
	})
}

func (g *guests) checkRestart() error {
	return g.checkFailure("restart", func() error {
		program.Stop(g.envoys[0].Program)
		return g.launch(0)
	})
}

// checkFailure offers load, and breaks something after 3 s. The pool may admit too much for 5 s.
func (g *guests) checkFailure(user string, fail func() error) error {
	var failed time.Time
	a, err := g.offer("/steady", user, 14*time.Second, all, func() error {
		time.Sleep(3 * time.Second)
		failed = time.Now()
		return fail()
	})
	if err != nil {
		return err
	}
	const worst, rest = 5, 4
	after := failed.Add(worst * time.Second)
	if n := a.between(failed, after); float64(n) > worst*perSecond*(1+toleranceAfterFailure) {
		return fmt.Errorf("%d of %d requests are admitted in the %d s after it", n, worst*perSecond, worst)
	}
	if n := a.between(after, after.Add(rest*time.Second)); float64(n) > rest*perSecond*(1+2*tolerance) {
		return fmt.Errorf("%d of %d requests are admitted later", n, rest*perSecond)
	}
	return g.Eventually("the pool to be complete", g.connected)
}

// checkHotRestart starts a new process that takes over the ports of the old one.
func (g *guests) checkHotRestart() error {
	old := g.envoys[1]
	program.Stop(old.Program)
	base := strconv.Itoa(old.PID() % 10_000)
	generation := func(epoch string) []string {
		return []string{"--base-id", base, "--restart-epoch", epoch, "--drain-time-s", "1", "--parent-shutdown-time-s", "2"}
	}
	if err := g.launch(1, generation("0")...); err != nil {
		return err
	}
	if _, err := g.offer("/few", "hot", time.Second, []int{1}, nil); err != nil {
		return err
	}
	before := g.envoys[1].Program
	if err := g.launch(1, generation("1")...); err != nil {
		return err
	}
	select {
	case <-before.Done():
	case <-g.Context.Done():
	}
	if err := g.Eventually("the module's admin port", func() error { return g.envoys[1].Ready("http://" + g.envoys[1].metrics + "/metrics") }); err != nil {
		return err
	}
	return g.usedUp(1, "hot")
}
