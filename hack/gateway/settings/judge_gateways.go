package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
)

func (j *judge) endpoints(l layout, g gateway) []endpoint {
	envoy := j.bed.plainEnvoy
	if l.merged {
		envoy = j.bed.mergedEnvoy
	}
	var all []endpoint
	for _, working := range g.working() {
		all = append(all, endpoint{envoy, working})
	}
	return all
}

// awaitLayout waits until the status of each Gateway is current, and all its listeners serve a path.
func (j *judge) awaitLayout(ctx context.Context, l layout, path string) error {
	for _, g := range l.served() {
		if err := j.awaitGateway(ctx, l, g, path); err != nil {
			return err
		}
	}
	return nil
}

func (j *judge) awaitGateway(ctx context.Context, l layout, g gateway, path string) error {
	for _, e := range j.endpoints(l, g) {
		err := poll(bedPatience, func() error { return e.answers(http.StatusOK, path, g.auth.credentials("alice", nil)) })
		if err != nil {
			return fmt.Errorf("%w\n%s", err, j.api.describeHooks(ctx))
		}
	}
	return poll(bedPatience, func() error { return j.checkListeners(ctx, g) })
}

func (j *judge) checkListeners(ctx context.Context, g gateway) error {
	s, err := j.api.get(ctx, "Gateway", g.namespace, g.name)
	if err != nil {
		return err
	}
	for _, l := range g.listeners {
		i := slices.IndexFunc(s.Status.Listeners, func(e statusEntry) bool { return e.Name == l.name })
		if i < 0 {
			return fmt.Errorf("the listener %s has no status", l.name)
		}
		conditions := s.Status.Listeners[i].Conditions
		programmed := meta.FindStatusCondition(conditions, "Programmed")
		current := programmed != nil && programmed.ObservedGeneration == s.Metadata.Generation
		if !current || meta.IsStatusConditionTrue(conditions, "Programmed") == l.lacksSecret {
			return fmt.Errorf("the status of the listener %s is not current:\n%s", l.name, describe(conditions))
		}
	}
	return nil
}

// awaitLimits waits until the probe policies have the right status, and count exactly.
func (j *judge) awaitLimits(ctx context.Context, l layout) error {
	if err := poll(sluicePatience, func() error { return j.checkProbeStatus(ctx, l) }); err != nil {
		return errors.Join(err, j.checkCounts(l))
	}
	return poll(sluicePatience, func() error { return j.checkCounts(l) })
}

// judgeLayout gives the verdict for the start of a seed, or for a change.
func (j *judge) judgeLayout(ctx context.Context, l layout, step string, problem error) {
	kind := l.class() + ": " + step
	if problem == nil {
		j.pass(kind, limited)
		return
	}
	problem = fmt.Errorf("%w\n%s names\n%s", problem, j.bed.names, j.api.describeHooks(ctx))
	j.fail(kind, problem, j.plan.layoutObjects(l))
}

func (j *judge) checkProbeStatus(ctx context.Context, l layout) error {
	for _, g := range l.served() {
		s, err := j.api.get(ctx, "RateLimitPolicy", g.namespace, g.probe)
		if err != nil {
			return err
		}
		conditions := s.Status.Conditions
		ready := meta.FindStatusCondition(conditions, "Ready")
		switch {
		case g.connected && !meta.IsStatusConditionTrue(conditions, "Ready"):
			return fmt.Errorf("the policy %s must be Ready:\n%s", g.probe, describe(conditions))
		case g.connected && hasWarning(conditions):
			return fmt.Errorf("false alarm: nothing touches what the policy %s reads:\n%s", g.probe, describe(conditions))
		case !g.connected && (ready == nil || ready.Reason != "GatewayNotInPool"):
			return fmt.Errorf("the policy %s must be GatewayNotInPool:\n%s", g.probe, describe(conditions))
		}
	}
	return nil
}

// checkCounts exhausts a new client's limit at each listener. The same client visits a listener of each Gateway, so
// it is denied too early if a policy counts the requests of the other Gateway.
func (j *judge) checkCounts(l layout) error {
	rounds := 0
	for _, g := range l.served() {
		rounds = max(rounds, len(g.working()))
	}
	for round := range rounds {
		client := j.unique("client")
		for _, g := range l.served() {
			endpoints := j.endpoints(l, g)
			if err := exhaust(g, endpoints[round%len(endpoints)], client); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *judge) unique(prefix string) string {
	j.serial++
	return fmt.Sprint(prefix, "-", j.serial)
}

func exhaust(g gateway, e endpoint, client string) error {
	var got []int
	for range probeLimit + 1 {
		got = append(got, probe(g, e, client))
	}
	admitted := len(got)
	why := "a Gateway outside the pool has no limits"
	if g.connected {
		admitted = probeLimit
		why = "a policy counts each request of its Gateway once, and no others"
	}
	if err := compare(got, admitted); err != nil {
		return fmt.Errorf("%s; at %s of %s/%s: %w", why, e, g.namespace, g.name, err)
	}
	return nil
}

func probe(g gateway, e endpoint, client string) int {
	header := g.auth.credentials("alice", nil)
	header.Set(probeHeader, client)
	status, _ := e.send("/probe", header)
	return status
}
