package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"sigs.k8s.io/yaml"
)

// The bounds only end the wait of a case that fails.
const (
	bedPatience     = time.Minute      // for Envoy Gateway and Envoy
	sluicePatience  = 20 * time.Second // for the hook and the status, once Envoy serves the routes
	warningPatience = 5 * time.Second  // for a warning, once the policy is in force

	// pollInterval leaves the processors to the programs that the judge waits for.
	pollInterval = 100 * time.Millisecond
)

// judge runs one seed. Its methods report a wrong count or status as a verdict. They return an error if the seed cannot continue.
type judge struct {
	bed   bed
	api   cluster
	tally *tally
	plan  *plan

	written []object
	serial  int
	passed  int
	failed  int
}

func (j *judge) run(ctx context.Context) error {
	for _, label := range j.plan.drawn {
		j.tally.Drawn[label]++
	}
	if err := j.setUp(ctx); err != nil {
		return err
	}
	if err := j.judgeAll(ctx); err != nil {
		// A wrong hook can make Envoy reject its configuration, so this may be a fault of Sluice too.
		j.fail("the seed cannot continue", err, j.written)
	}
	return j.tearDown(ctx)
}

func (j *judge) judgeAll(ctx context.Context) error {
	start := j.plan.start
	if err := j.awaitLayout(ctx, start, "/probe"); err != nil {
		return err
	}
	unlimited := j.awaitLimits(ctx, start)
	j.judgeLayout(ctx, start, "start", unlimited)
	if unlimited != nil {
		// Without a working hook, all cases would fail for that one reason.
		for _, c := range j.plan.cases {
			j.tally.count(c.kind(), notJudged)
		}
		return nil
	}
	results, err := j.sendCases(ctx)
	if err != nil {
		return err
	}
	if err := j.awaitCauses(ctx, results); err != nil {
		return err
	}
	if err := j.judgeChanges(ctx); err != nil {
		return err
	}
	// The changes have given a false alarm the time to appear.
	return j.judgeCases(ctx, results)
}

func (j *judge) setUp(ctx context.Context) error {
	p := j.plan
	for _, g := range p.start.gateways {
		for _, l := range g.listeners {
			if err := j.putCertificate(ctx, g, l); err != nil {
				return err
			}
		}
	}
	all := p.layoutObjects(p.start)
	all = append(all, p.earlyPolicy()...)
	for _, c := range p.cases {
		all = append(all, c.objects(p.subject)...)
	}
	return j.put(ctx, all...)
}

func (p *plan) layoutObjects(l layout) []object {
	all := p.classObjects(l.merged)
	for _, g := range l.gateways {
		all = append(all, g.object())
		all = append(all, g.probeObjects()...)
	}
	return append(all, l.pool())
}

func (j *judge) put(ctx context.Context, objects ...object) error {
	for _, o := range objects {
		if err := j.api.put(ctx, o); err != nil {
			return err
		}
		j.written = append(j.written, o)
	}
	return nil
}

// putCertificate writes the listener's Secret, if it has HTTPS.
func (j *judge) putCertificate(ctx context.Context, g gateway, l listener) error {
	if l.secret == "" {
		return nil
	}
	certificate, certificateErr := os.ReadFile(filepath.Join(j.bed.folder, "pki", "edge.crt"))
	key, keyErr := os.ReadFile(filepath.Join(j.bed.folder, "pki", "edge.key"))
	if err := errors.Join(certificateErr, keyErr); err != nil {
		return err
	}
	o := secret(g.namespace, l.secret, fields{"tls.crt": string(certificate), "tls.key": string(key)})
	o.body["type"] = "kubernetes.io/tls"
	return j.put(ctx, o)
}

// tearDown deletes what only this seed has. The next seed overwrites the rest.
func (j *judge) tearDown(ctx context.Context) error {
	for _, o := range slices.Backward(j.written) {
		if !j.plan.owns(o) {
			continue
		}
		if err := j.api.remove(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

func (j *judge) pass(kind string, v verdict) {
	j.passed++
	j.tally.count(kind, v)
}

// fail prints what was expected, and the objects that show the case.
func (j *judge) fail(kind string, problem error, objects []object) {
	j.failed++
	j.tally.count(kind, failed)
	j.tally.addFailedSeed(j.plan.seed)
	fmt.Printf("FAILED seed %d, %s\n%v\n", j.plan.seed, kind, problem)
	printObjects(objects)
	fmt.Printf("repeat it: make gateway SCENARIO=settings SEEDS=1 FIRST_SEED=%d\n\n", j.plan.seed)
}

// printObjects leaves out the Secrets, which are long and always alike.
func printObjects(objects []object) {
	for _, o := range objects {
		if o.kind == "Secret" {
			continue
		}
		text, err := yaml.Marshal(o.manifest())
		if err != nil {
			text = []byte(err.Error())
		}
		fmt.Printf("---\n%s", text)
	}
}

// poll calls check until it succeeds, and returns its last error if the patience ends first.
func poll(patience time.Duration, check func() error) error {
	deadline := time.Now().Add(patience)
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		err := check()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		<-ticker.C
	}
}
