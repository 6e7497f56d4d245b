package main

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// pausesName selects this check in --only.
const pausesName = "pauses"

//go:embed pauses-limits.yaml
var pausesLimits []byte

const (
	// avoidedWithin is the time after which Envoy sends no more calls to a frozen enforcer.
	avoidedWithin = 3 * time.Second

	// callInterval is the time between two requests of a customer.
	callInterval = 100 * time.Millisecond
)

// customer sends requests through one of Envoy's files, and pays for them.
type customer struct {
	instance
	byDescriptor bool // the file has the rate limit filter
	served       int
}

// checkPauses freezes one enforcer behind each of Envoy's files, and then pauses all of them. Each request must be checked, and
// charged once. The proxies fail closed, so that an unchecked request shows as an error.
func (s *stage) checkPauses() error {
	path, err := s.programOf(pausesName, "envoy")
	if path == "" {
		return err
	}
	policies := filepath.Join(s.Dir, "pauses-limits.yaml")
	if err := os.WriteFile(policies, pausesLimits, 0o644); err != nil {
		return err
	}
	pool, err := s.StartPool(program.PoolOptions{
		Name: "pauses-enforcer", Size: poolSize, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies},
	})
	if err != nil {
		return err
	}
	defer signalAll(pool, syscall.SIGKILL)
	withSlots := envoyInFlight()
	withSlots.closed = proxyNamed("Envoy").closed
	var customers []*customer
	for _, p := range []proxy{proxyNamed("Envoy"), withSlots, proxyNamed("Envoy-ext_authz"), proxyNamed("Envoy-ext_proc"), proxyNamed("Istio"), proxyNamed("Envoy-Gateway")} {
		p.hasty = true
		i, err := s.startProxy(p, path, "pauses-"+p.name, true, pool)
		if err != nil {
			return err
		}
		defer program.Stop(i.Program)
		if err := s.Eventually(i.Name+" to answer", i.answers); err != nil {
			return err
		}
		customers = append(customers, &customer{instance: i, byDescriptor: p.files[0] == "envoy.yaml"})
	}
	if err := s.freezeAndPause(pool, customers); err != nil {
		return fmt.Errorf("pauses: %w; files and logs are in %s", err, s.Dir)
	}
	return nil
}

func (s *stage) freezeAndPause(pool program.Pool, customers []*customer) error {
	meter := stall.Start()
	if err := s.freeze(pool[:1]); err != nil {
		return err
	}
	miss := meter.Judge(os.Stdout, forEach(customers, s.avoidsFrozen))
	pool[0].Signal(syscall.SIGCONT)
	miss = errors.Join(miss, s.checkBills(pool, customers, "one frozen enforcer"))

	// In the first pause Envoy would hedge, and in the second it cancels a try.
	for _, pause := range []time.Duration{time.Second, 7 * time.Second} {
		meter = stall.Start()
		if err := s.freeze(pool); err != nil {
			return errors.Join(miss, err)
		}
		time.AfterFunc(pause, func() { signalAll(pool, syscall.SIGCONT) })
		failed := forEach(customers, func(c *customer) error {
			_, err := s.sendFor(c, time.Second)
			return err
		})
		miss = errors.Join(miss, meter.Judge(os.Stdout, failed), s.checkBills(pool, customers, fmt.Sprintf("a pause of all enforcers for %v", pause)))
	}
	return miss
}

// freeze returns when the enforcers no longer answer. A call that is in progress when a pause begins may count twice.
func (s *stage) freeze(enforcers program.Pool) error {
	signalAll(enforcers, syscall.SIGSTOP)
	last := enforcers[len(enforcers)-1]
	return s.Eventually(last.Name+" to hang", func() error { return hangs(last) })
}

func forEach(customers []*customer, check func(*customer) error) error {
	errs := make([]error, len(customers))
	var checking sync.WaitGroup
	for n, c := range customers {
		checking.Go(func() {
			if err := check(c); err != nil {
				errs[n] = fmt.Errorf("%s: %w", c.Name, err)
			}
		})
	}
	checking.Wait()
	return errors.Join(errs...)
}

// sendFor sends requests for some time, and returns how long each has taken.
func (s *stage) sendFor(c *customer, length time.Duration) ([]time.Duration, error) {
	// The last two headers would change Envoy's tries, if a client's headers reached the call.
	header := map[string]string{
		"X-Api-Key": c.Name, "X-Customer": c.Name,
		"X-Envoy-Upstream-Rq-Per-Try-Timeout-Ms": "100", "X-Envoy-Hedge-On-Per-Try-Timeout": "true",
	}
	took := make([]time.Duration, length/callInterval)
	errs := make([]error, len(took))
	every := time.NewTicker(callInterval)
	defer every.Stop()
	var sending sync.WaitGroup
	for n := range took {
		sending.Go(func() {
			began := time.Now()
			_, errs[n] = c.expect(s.Context, http.StatusOK, ask{target: "/", header: header})
			took[n] = time.Since(began)
		})
		<-every.C
	}
	sending.Wait()
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	c.served += len(took) - len(errs)
	if len(errs) > 0 {
		return took, fmt.Errorf("%d of %d requests fail, such as: %w", len(errs), len(took), errs[0])
	}
	return took, nil
}

func (s *stage) avoidsFrozen(c *customer) error {
	took, err := s.sendFor(c, 3*avoidedWithin)
	late := countHanging(took[avoidedWithin/callInterval:])
	s.Say("%s: a frozen enforcer holds %d of %d requests for up to %.1f s, and %d after %v",
		c.Name, countHanging(took), len(took), slices.Max(took).Seconds(), late, avoidedWithin)
	if late > 0 {
		return errors.Join(err, fmt.Errorf("%d requests still hang %v after an enforcer froze", late, avoidedWithin))
	}
	return err
}

// checkBills waits until the pool has counted all served requests, and fails if it has counted more. No slot may stay in use.
func (s *stage) checkBills(pool program.Pool, customers []*customer, after string) error {
	if err := pool.AwaitConnected(); err != nil {
		return err
	}
	return forEach(customers, func(c *customer) error {
		var billed int
		err := s.Eventually("the bill after "+after, func() (err error) {
			if billed, err = c.billAt(pool[0]); err == nil && billed < c.served {
				err = fmt.Errorf("it has only %d of %d requests", billed, c.served)
			}
			return err
		})
		s.Say("%s: after %s, %d requests are billed as %d", c.Name, after, c.served, billed)
		if err == nil && billed > c.served {
			err = fmt.Errorf("after %s, %d requests are billed as %d", after, c.served, billed)
		}
		return errors.Join(err, s.Eventually("the slots to return after "+after, func() error { return c.hasNoSlotsAt(pool[0]) }))
	})
}

// billAt returns the requests that the customer has paid for.
func (c *customer) billAt(e *program.Enforcer) (int, error) {
	if c.byDescriptor {
		return usedAt(e, descriptorDomain, fmt.Sprintf(oneEntry, "api_key", c.Name))
	}
	return usedAt(e, "shop", fmt.Sprintf(`{"headers": {"x-api-key": %q}}`, c.Name))
}

func (c *customer) hasNoSlotsAt(e *program.Enforcer) error {
	slots, err := usedAt(e, "exports", fmt.Sprintf(oneEntry, "customer", c.Name))
	if slots > 0 {
		return fmt.Errorf("%d are still in use", slots)
	}
	return err
}

// oneEntry describes a request by the key and the value of one descriptor.
const oneEntry = `{"descriptors": [{"entries": [{"key": %q, "value": %q}]}]}`

// usedAt returns the usage of the only limit that applies to a request.
func usedAt(e *program.Enforcer, domain, request string) (int, error) {
	client := http.Client{Timeout: clientTimeout}
	resp, err := client.Post("http://"+e.HTTP+"/v1/balance/"+domain, "application/json", strings.NewReader(request))
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var balance struct{ Limits []struct{ Used int } }
	if err := json.NewDecoder(resp.Body).Decode(&balance); err != nil || len(balance.Limits) != 1 {
		return 0, errors.Join(err, fmt.Errorf("the balance has the status %s, and %d limits", resp.Status, len(balance.Limits)))
	}
	return balance.Limits[0].Used, nil
}
