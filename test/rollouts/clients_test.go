package rollouts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// policies has two monthly quotas and a login limit of one team, and a daily limit of another.
const policies = `
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: exact, namespace: billing}, spec: {domain: exact, limits: [
  {name: monthly, key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 10000, per: Month}, sharing: Exact, onUnreachable: Deny}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: default, namespace: billing}, spec: {domain: default, limits: [
  {name: monthly, key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 10000, per: Month}}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: logins, namespace: billing}, spec: {domain: logins, limits: [
  {name: attempts, key: ["descriptor['client']"], rate: {requests: 5, per: 2m}, ban: 2h}]}}
---
{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: site, namespace: shop}, spec: {domain: site, limits: [
  {name: daily, key: ["descriptor['client']"], algorithm: FixedWindow, rate: {requests: 1000, per: Day}}]}}
`

const (
	quota    = 10_000
	attempts = 5

	samples = 300 // customers of each quota whose usage is compared
	payers  = 200 // customers that call during the rollout
	blocked = 50  // banned clients, and used-up customers of each quota
)

var quotas = []string{"exact", "default"}

var httpClient = &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// call is a request with a descriptor for each client.
type call struct {
	route, domain string
	cost          int
	clients       []string
}

func check(domain string, cost int, clients ...string) call {
	return call{"check", domain, cost, clients}
}

// answer has the status 0 if there was none.
type answer struct {
	status int
	Limits []struct{ Used int }
}

func (a answer) isDecided() bool {
	return a.status == http.StatusOK || a.status == http.StatusTooManyRequests
}

// clients sends calls to the ready pods in turn.
type clients struct {
	pool *pool
	turn atomic.Int64
}

func (c *clients) send(r call) (a answer) {
	descriptors := make([]string, len(r.clients))
	for i, name := range r.clients {
		descriptors[i] = fmt.Sprintf(`{"entries":[{"key":"client","value":%q}]}`, name)
	}
	body := fmt.Sprintf(`{"cost":%d,"descriptors":[%s]}`, r.cost, strings.Join(descriptors, ","))
	pods := c.pool.serving()
	to := pods[int(c.turn.Add(1))%len(pods)]
	resp, err := httpClient.Post(fmt.Sprintf("http://%s/v1/%s/%s", to.HTTP, r.route, r.domain), "application/json", strings.NewReader(body))
	if err != nil {
		return answer{}
	}
	defer resp.Body.Close()
	if json.NewDecoder(resp.Body).Decode(&a) == nil {
		a.status = resp.StatusCode
	}
	return a
}

// insist repeats a call that a busy machine has left undecided.
func (c *clients) insist(r call) (a answer, err error) {
	err = c.pool.stage.Eventually("a decision", func() error {
		a = c.send(r)
		if !a.isDecided() {
			return fmt.Errorf("%s of %s answers %d", r.route, r.domain, a.status)
		}
		return nil
	})
	return a, err
}

func named(prefix string, number int) string { return fmt.Sprint(prefix, "-", number) }

// useOnce lets many clients use a limit.
func (c *clients) useOnce(domain, prefix string, count int) error {
	const perCall = 50
	var calls errgroup.Group
	calls.SetLimit(8)
	for first := 0; first < count; first += perCall {
		calls.Go(func() error {
			r := check(domain, 1)
			for i := first; i < min(count, first+perCall); i++ {
				r.clients = append(r.clients, named(prefix, i))
			}
			_, err := c.insist(r)
			return err
		})
	}
	return calls.Wait()
}

// block uses up the quotas of some customers, and earns some bans. It returns the calls that must be denied from now on.
func (c *clients) block() (denied []call, err error) {
	for i := range blocked {
		name := named("blocked", i)
		login := check("logins", 1, name)
		denied = append(denied, login)
		for range 2 * attempts {
			if _, err := c.insist(login); err != nil {
				return nil, err
			}
		}
		for _, domain := range quotas {
			denied = append(denied, check(domain, 1, name))
			if err := c.useUp(domain, name); err != nil {
				return nil, err
			}
		}
	}
	return denied, nil
}

// useUp takes the whole quota of a customer. On a busy machine, tokens that were leased for a call that has timed out
// can cause a denial.
func (c *clients) useUp(domain, name string) error {
	return c.pool.stage.Eventually("a call that takes a whole quota", func() error {
		a := c.send(check(domain, quota, name))
		if a.status != http.StatusOK {
			return fmt.Errorf("it gets %d", a.status)
		}
		return nil
	})
}

// usage returns what every step-th client has used.
func (c *clients) usage(domain, prefix string, count, step int) (used []int, err error) {
	for i := range count {
		a, err := c.insist(call{"balance", domain, 1, []string{named(prefix, i*step)}})
		if err != nil || len(a.Limits) != 1 {
			return nil, errors.Join(err, fmt.Errorf("the balance of %s has %d limits", domain, len(a.Limits)))
		}
		used = append(used, a.Limits[0].Used)
	}
	return used, nil
}

// traffic has the results of the calls during a rollout.
type traffic struct {
	mu             sync.Mutex
	paid, admitted int             // calls of customers with an Exact quota
	waits          []time.Duration // of the paid calls
	passed         map[string]int  // calls that had to be denied, by their domain
}

// keepCalling sends 20 calls a second of paying customers, and half as many that must be denied, until ctx ends.
func (c *clients) keepCalling(ctx context.Context, denied []call) *traffic {
	t := &traffic{passed: map[string]int{}}
	var calls sync.WaitGroup
	defer calls.Wait()
	tick := time.Tick(50 * time.Millisecond)
	for i := 0; ctx.Err() == nil; i++ {
		calls.Go(func() {
			began := time.Now()
			a := c.send(check("exact", 1, named("payer", i*7%payers)))
			t.notePaid(a, time.Since(began))
		})
		if i%2 == 0 {
			r := denied[i/2%len(denied)]
			calls.Go(func() { t.noteBlocked(r, c.send(r)) })
		}
		<-tick
	}
	return t
}

func (t *traffic) notePaid(a answer, waited time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.paid++
	t.waits = append(t.waits, waited)
	if a.status == http.StatusOK {
		t.admitted++
	}
}

func (t *traffic) noteBlocked(r call, a answer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.status == http.StatusOK {
		t.passed[r.domain]++
	}
}
