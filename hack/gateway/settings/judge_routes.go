package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// caseResult is what the traffic of a case has shown.
type caseResult struct {
	*routeCase
	wrong      error // nil if the traffic is as expected
	namesCause bool
	status     []metav1.Condition
}

// sendCases sends the traffic of each case once. A wrong count is never retried.
func (j *judge) sendCases(ctx context.Context) ([]*caseResult, error) {
	endpoints := j.endpoints(j.plan.start, j.plan.subject)
	var results []*caseResult
	for i, c := range j.plan.cases {
		e := endpoints[i%len(endpoints)]
		if err := poll(bedPatience, func() error { return j.checkSettings(c, e) }); err != nil {
			return nil, err
		}
		result := &caseResult{routeCase: c}
		results = append(results, result)
		result.wrong = poll(sluicePatience, func() error { return checkCanary(c, e) })
		if err := j.readStatus(ctx, result); err != nil {
			return nil, err
		}
		result.namesCause = namesCause(result.status, c.reads)
		if result.wrong != nil {
			continue
		}
		for _, x := range c.expectations {
			admitted, err := j.expectedAdmissions(ctx, c, x)
			if err != nil {
				return nil, err
			}
			result.wrong = errors.Join(result.wrong, checkExpectation(c, e, x, admitted))
		}
	}
	return results, nil
}

// checkSettings succeeds when Envoy has the route and its policies. Earlier traffic could be right by accident.
func (j *judge) checkSettings(c *routeCase, e endpoint) error {
	path := "/" + c.name
	if c.auth != nil {
		if err := e.answers(http.StatusUnauthorized, path, http.Header{}); err != nil {
			return err
		}
	}
	status, mark := e.send(path, c.auth.credentials("alice", nil))
	if status != http.StatusOK {
		return fmt.Errorf("%s%s answers %d: %q", e, path, status, mark)
	}
	if len(c.early) > 0 && mark != j.plan.name("early") {
		return fmt.Errorf("the ClientTrafficPolicy is not in force at %s", e)
	}
	return nil
}

// checkCanary sends two requests, because the limit admits one.
func checkCanary(c *routeCase, e endpoint) error {
	header := c.auth.credentials("alice", nil)
	header.Set(caseHeader, c.canary())
	e.send("/"+c.name, header)
	if err := e.answers(http.StatusTooManyRequests, "/"+c.name, header); err != nil {
		return fmt.Errorf("the policy limits nobody: %w", err)
	}
	return nil
}

func (j *judge) expectedAdmissions(ctx context.Context, c *routeCase, x expectation) (int, error) {
	if c.reading != readsClaim {
		return x.admitted, nil
	}
	applies, err := j.bed.explain(ctx, c, x.claims[c.reads])
	if applies {
		return freeLimit, err
	}
	return requestsSent, err
}

func checkExpectation(c *routeCase, e endpoint, x expectation, admitted int) error {
	header := c.auth.credentials(x.user, x.claims)
	header.Set(caseHeader, c.name)
	header.Set(clientHeader, x.user)
	for name, value := range x.headers {
		header.Set(name, value)
	}
	var got []int
	for i := range requestsSent {
		if x.forges != "" {
			header.Set(x.forges, fmt.Sprint(x.user, "-forged-", i))
		}
		status, _ := e.send("/"+c.name, header)
		got = append(got, status)
	}
	if err := compare(got, admitted); err != nil {
		return fmt.Errorf("%s: %w\n  for %s at %s, with the claims %v and the headers %v", x.why, err, x.user, e, x.claims, header)
	}
	return nil
}

// awaitCauses gives the policies whose traffic is wrong a few seconds to name the cause.
// The objects alone must suffice, so a warning that the traffic has caused does not count.
func (j *judge) awaitCauses(ctx context.Context, results []*caseResult) error {
	errSilent := errors.New("a status is silent")
	err := poll(warningPatience, func() error {
		for _, r := range results {
			if r.wrong == nil || r.namesCause {
				continue
			}
			if err := j.readStatus(ctx, r); err != nil {
				return err
			}
			aboutObjects := slices.DeleteFunc(slices.Clone(r.status), isAboutTraffic)
			r.namesCause = namesCause(aboutObjects, r.reads)
		}
		if slices.ContainsFunc(results, func(r *caseResult) bool { return r.wrong != nil && !r.namesCause }) {
			return errSilent
		}
		return nil
	})
	if errors.Is(err, errSilent) {
		return nil // judgeCases reports it
	}
	return err
}

func (j *judge) readStatus(ctx context.Context, r *caseResult) error {
	s, err := j.api.get(ctx, "RateLimitPolicy", j.plan.subject.namespace, r.name)
	r.status = s.Status.Conditions
	return err
}

func isAboutTraffic(c metav1.Condition) bool { return c.Reason == "TrafficMismatch" }

// hasWarning ignores the warning about the used quotas that each seed deletes at its end.
func hasWarning(conditions []metav1.Condition) bool {
	c := meta.FindStatusCondition(conditions, "Warning")
	return c != nil && c.Status == metav1.ConditionTrue && c.Reason != "QuotaRemoved"
}

func namesCause(conditions []metav1.Condition, name string) bool {
	return slices.ContainsFunc(conditions, func(c metav1.Condition) bool {
		warns := c.Type == "Warning" && c.Status == metav1.ConditionTrue
		unready := c.Type == "Ready" && c.Status == metav1.ConditionFalse
		return (warns || unready) && strings.Contains(strings.ToLower(c.Message), name)
	})
}

func (j *judge) judgeCases(ctx context.Context, results []*caseResult) error {
	for _, r := range results {
		if r.wrong == nil {
			if err := j.readStatus(ctx, r); err != nil {
				return err
			}
		}
		warns := hasWarning(r.status)
		switch {
		case !r.touched && r.wrong != nil:
			j.failCase(r, fmt.Errorf("nothing touches %s, but the traffic is wrong:\n%w", r.reads, r.wrong))
		case !r.touched && warns:
			j.failCase(r, fmt.Errorf("false alarm: nothing touches %s", r.reads))
		case r.wrong == nil && warns:
			j.pass(r.kind(), limitedWithWarning)
		case r.wrong == nil:
			j.pass(r.kind(), limited)
		case r.namesCause:
			j.pass(r.kind(), namesTheCause)
		default:
			j.failCase(r, fmt.Errorf("the traffic is wrong, and the status does not name %s:\n%w", r.reads, r.wrong))
		}
	}
	return nil
}

func (j *judge) failCase(r *caseResult, problem error) {
	g := j.plan.subject
	objects := r.objects(g)
	if g.auth != nil {
		objects = append(objects, g.auth.objects(g.namespace, g.probe+"-auth", g.name)...)
	}
	if len(r.early) > 0 {
		objects = append(objects, j.plan.earlyPolicy()...)
	}
	j.fail(r.kind(), fmt.Errorf("%w\nthe policy's status:\n%s", problem, describe(r.status)), objects)
}
