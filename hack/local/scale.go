package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/hack/local/launch"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// The sizes and the goals of scale.
const (
	somePolicies = 1000   // during the changes that are timed
	manyPolicies = 10_000 // when the memory of the manager is measured

	timedChanges = 100 // first one at a time, then ten at a time
	longestWait  = time.Second
	mostMemory   = 150e6 // highest resident memory in bytes, with the program itself

	firstRate  = 100
	settleTime = 30 * time.Second
)

// scalePolicy is the template of a policy, with its number and its rate.
const scalePolicy = `
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: policy-%05[1]d, namespace: ` + launch.SampleNamespace + `}
spec:
  limits:
  - name: per-client
    key: ["request.headers['x-api-key']"]
    rate: {requests: %[2]d, per: 1s}
  - name: writes
    when: ["request.path.startsWith('/team-%[1]d/')", "request.method != 'GET'"]
    key: ["request.headers['x-api-key']"]
    rate: {requests: 10, per: 1m}
    overrides:
    - {key: [batch-%[1]d], rate: {requests: 100, per: 1m}}
`

// scaling is one run of scale.
type scaling struct {
	*stage
	*product
	client *http.Client
	rates  [manyPolicies]int // last applied rate, 0 for none; one goroutine uses each element
	table  *tabwriter.Writer
	missed []error
}

// scale measures how long a change takes with many policies, and how much memory the manager
// uses.
func scale(s *stage) error {
	w, err := s.startProduct()
	if err != nil {
		return err
	}
	r := &scaling{stage: s, product: w, client: &http.Client{Timeout: 2 * time.Second}, table: tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)}
	fmt.Fprintln(r.table, "\nWHAT\tMEASURED\tGOAL\t")
	for _, step := range []func() error{
		func() error { return r.grow(0, somePolicies) },
		func() error { return r.change(1) },
		func() error { return r.change(10) },
		func() error { return r.grow(somePolicies, manyPolicies) },
		func() error { return r.memory("created while it runs") },
		r.restart,
		func() error { return r.memory("loaded at its start") },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return errors.Join(append(r.missed, r.table.Flush())...)
}

// figure adds a line to the table. It returns the miss, or nil.
func (r *scaling) figure(what, measured, goal string, met bool) (miss error) {
	verdict := "ok"
	if !met {
		verdict = "MISSED"
		miss = fmt.Errorf("%s: %s, want %s", what, measured, goal)
	}
	r.Say("%s: %s", what, measured)
	fmt.Fprintf(r.table, "%s\t%s\t%s\t%s\n", what, measured, goal, verdict)
	return miss
}

// grow applies the policies from one number up to another, and waits until the enforcers use
// them.
func (r *scaling) grow(from, to int) error {
	const step = 1000
	began := time.Now()
	for ; from < to; from += step {
		var applying errgroup.Group
		applying.SetLimit(8)
		for i := from; i < from+step; i++ {
			applying.Go(func() error { return r.apply(i) })
		}
		if err := applying.Wait(); err != nil {
			return err
		}
		r.Say("%d policies applied", from+step)
	}
	applied := time.Now()
	for i := to - 8; i < to; i++ { // eight run at a time, so one of these was the last
		if err := r.awaitEnforced(i); err != nil {
			return err
		}
	}
	r.Say("enforced %v later; applying took %v", time.Since(applied).Round(time.Millisecond), applied.Sub(began).Round(time.Millisecond))
	return nil
}

// apply applies a policy with a new rate.
func (r *scaling) apply(i int) error {
	r.rates[i] = max(firstRate, r.rates[i]+1)
	policy := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(fmt.Appendf(nil, scalePolicy, i, r.rates[i]), &policy.Object); err != nil {
		return err
	}
	err := r.cluster.client.Apply(r.Context, client.ApplyConfigurationFromUnstructured(policy), client.FieldOwner("scale"))
	if err != nil {
		return fmt.Errorf("apply %s: %w", policy.GetName(), err)
	}
	return nil
}

// awaitEnforced waits until every enforcer reports the current rate of a policy in its answers.
func (r *scaling) awaitEnforced(i int) error {
	want := strconv.Itoa(r.rates[i])
	for _, e := range r.pool {
		err := r.Eventually(fmt.Sprintf("policy %d enforced by %s", i, e.Name), func() error {
			got, err := limitOf(r.Context, e, r.client, fmt.Sprintf("%s.policy-%05d", launch.SampleNamespace, i))
			if err == nil && got != want {
				err = fmt.Errorf("its limit is %q, want %s", got, want)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// change changes timedChanges policies, atOnce at a time. It checks the time from each change
// until every enforcer uses the new rate.
func (r *scaling) change(atOnce int) error {
	meter := stall.Start()
	took := make([]time.Duration, timedChanges)
	for first := 0; first < timedChanges; first += atOnce {
		var changing errgroup.Group
		for n := first; n < first+atOnce; n++ {
			i := n * somePolicies / timedChanges
			changing.Go(func() error {
				began := time.Now()
				if err := r.apply(i); err != nil {
					return err
				}
				err := r.awaitEnforced(i)
				took[n] = time.Since(began)
				return err
			})
		}
		if err := changing.Wait(); err != nil {
			return err
		}
	}
	slices.Sort(took)
	p99 := took[len(took)*99/100-1]
	miss := r.figure(fmt.Sprintf("apply → enforced on %d enforcers, %d policies, %d changed at once", len(r.pool), somePolicies, atOnce),
		fmt.Sprintf("p99 %d ms, median %d ms", p99.Milliseconds(), took[len(took)/2].Milliseconds()),
		fmt.Sprintf("p99 < %v", longestWait), p99 < longestWait)
	r.missed = append(r.missed, meter.Judge(os.Stdout, miss))
	return nil
}

// restart restarts the manager, and waits until a change takes effect.
func (r *scaling) restart() error {
	r.manager.Kill()
	if err := launch.Restart(r.manager); err != nil {
		return err
	}
	if err := r.apply(0); err != nil {
		return err
	}
	return r.awaitEnforced(0)
}

// memory checks the highest resident memory of the manager, and prints the current one after
// some idle time.
func (r *scaling) memory(of string) error {
	if err := launch.SleepUntil(r.Context, time.Now().Add(settleTime)); err != nil {
		return err
	}
	now, err := r.manager.Memory()
	if err != nil {
		return err
	}
	most, err := r.manager.PeakMemory()
	if err != nil {
		return err
	}
	miss := r.figure(fmt.Sprintf("memory of a manager with %d policies, %s", manyPolicies, of),
		fmt.Sprintf("%.0f MB, at most %.0f MB", now/1e6, most/1e6), fmt.Sprintf("< %.0f MB", mostMemory/1e6), most < mostMemory)
	r.missed = append(r.missed, miss)
	return nil
}

// limitOf returns the limit that an enforcer reports for a domain.
func limitOf(ctx context.Context, e *program.Enforcer, client *http.Client, domain string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+e.HTTP+"/v1/auth/"+domain, nil)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	return resp.Header.Get("X-RateLimit-Limit"), resp.Body.Close()
}
