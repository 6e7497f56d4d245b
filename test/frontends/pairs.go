package frontends

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// This file compares the table of package capability with what real front ends do, for each pair of front end and feature.

// Harness is the folder of a program or test that runs front ends.
type Harness string

// The harnesses.
const (
	InProcess   Harness = "test/frontends"
	WithProxies Harness = "hack/proxies"
	WithModule  Harness = "hack/envoy"
	WithManager Harness = "test/gatewayapi"
)

// Harnesses says where the pairs of each front end are checked.
var Harnesses = map[*capability.FrontEnd]Harness{
	capability.EnvoyGateway:      WithProxies,
	capability.Istio:             WithManager, // its names of routes mean nothing without the manager's document
	capability.TraefikGateway:    WithManager,
	capability.ExtProc:           WithProxies,
	capability.Module:            WithModule,
	capability.RateLimitProtocol: WithProxies,
	capability.ForwardAuth:       WithProxies,
	capability.HTTPAPI:           InProcess,
	capability.GoClient:          InProcess,
}

// Candidate is a program that acts as a front end, with every setup that the table names for it.
type Candidate struct {
	Name     string
	FrontEnd *capability.FrontEnd

	// Start starts it in front of an application, with an enforcer that has only these policies and has had no calls.
	// The policies have PairsDomain, or target the routes of Rules if the front end attaches.
	Start func(policies string, app http.Handler) (*Subject, error)
}

// Subject is a running Candidate. It must fail closed, so that an unchecked request does not look like an admitted one.
type Subject struct {
	Send Sender

	// Warnings returns the current warnings, by the name of their policy.
	Warnings func() (map[string]string, error)

	Stop func()

	acceptsCertificates bool
}

// Covers returns an error unless the candidates include each front end of the harness.
func (h Harness) Covers(candidates []Candidate) error {
	var errs []error
	for _, e := range capability.FrontEnds() {
		found := slices.ContainsFunc(candidates, func(c Candidate) bool { return c.FrontEnd == e })
		if Harnesses[e] == h && !found {
			errs = append(errs, fmt.Errorf("%s does not run the front end %s: add a Candidate for it", h, e.Name))
		}
	}
	return errors.Join(errs...)
}

// CheckPairs checks that each feature is either enforced without a warning, or not enforced and reported, as the table says.
// It returns a summary, and an error for each pair that differs.
func (c Candidate) CheckPairs(ctx context.Context) (summary string, err error) {
	runs, err := runsOf(c.FrontEnd)
	if err != nil {
		return "", err
	}
	var enforced, reported capability.Feature
	var errs []error
	for _, pairs := range runs {
		if err := c.run(ctx, pairs); err != nil {
			return "", fmt.Errorf("%s: %w", c.Name, err)
		}
		for _, p := range pairs {
			switch err := p.compare(); {
			case err != nil:
				errs = append(errs, fmt.Errorf("%s (%s) with %s: %w", c.FrontEnd.Name, c.Name, p.feature, err))
			case p.given:
				enforced |= p.feature
			default:
				reported |= p.feature
			}
		}
	}
	summary = fmt.Sprintf("%s (%s) enforces [%s], and reports [%s]",
		c.FrontEnd.Name, c.Name, strings.Join(enforced.Names(), ", "), strings.Join(reported.Names(), ", "))
	return summary, errors.Join(errs...)
}

// pair is one feature at one front end.
type pair struct {
	probe
	feature capability.Feature
	policy  string
	given   bool // by the table

	// The results.
	verdict                   error  // of the probe
	firstWarning, lastWarning string // after the first call, and after the probe
}

// runsOf returns the pairs of a front end: first those that read descriptors, and then those that read the request. They need
// separate runs, because enforcers take a domain with both kinds of limits as one for two kinds of callers, and warn about neither.
func runsOf(e *capability.FrontEnd) ([][]*pair, error) {
	var ofDescriptors, ofRequests []*pair
	for f := range capability.Everything.All() {
		found, ok := probes[f]
		if !ok {
			return nil, fmt.Errorf("the feature %s has no probe: add one to test/frontends/probes.go", f)
		}
		p := &pair{probe: found, feature: f, given: e.Lacks(f) == 0}
		if found.reads == capability.Descriptors || found.reads == 0 && !e.Gives.Has(capability.Request) {
			p.policy = found.policyFor(f, e, inDescriptor)
			ofDescriptors = append(ofDescriptors, p)
		} else {
			p.policy = found.policyFor(f, e, inRequest)
			ofRequests = append(ofRequests, p)
		}
	}
	return [][]*pair{ofDescriptors, ofRequests}, nil
}

// run starts the candidate with the policies of some pairs, and stores their results.
func (c Candidate) run(ctx context.Context, pairs []*pair) error {
	var policies []string
	for _, p := range pairs {
		policies = append(policies, p.policy)
	}
	app := NewApplication()
	s, err := c.Start(strings.Join(policies, "---\n"), app)
	if err != nil {
		return err
	}
	defer s.Stop()
	s.acceptsCertificates = c.FrontEnd.Lacks(capability.Identity) == 0
	for _, p := range pairs {
		// This also waits for the front end to start. Until then, no call reaches the limit.
		if err := newVisitor(ctx, s, app, p.feature).await(http.StatusOK, visit{service: NewService("first")}); err != nil {
			return fmt.Errorf("the first call for %s: %w", p.feature, err)
		}
	}
	first, err := awaitWarnings(ctx, s, pairs)
	if err != nil {
		return err
	}
	for _, p := range pairs {
		p.firstWarning = first[PolicyName(p.feature)]
		p.verdict = p.judge(newVisitor(ctx, s, app, p.feature))
	}
	last, err := s.Warnings()
	for _, p := range pairs {
		p.lastWarning = last[PolicyName(p.feature)]
	}
	return err
}

// awaitWarnings returns the warnings once each lacking feature has one, or when its patience ends. It causes no further calls.
func awaitWarnings(ctx context.Context, s *Subject, pairs []*pair) (warnings map[string]string, err error) {
	_, _ = wait.Within(ctx, "warnings", wait.Patience, func() error { // compare reports those that are missing
		warnings, err = s.Warnings()
		if err != nil {
			return err
		}
		if slices.ContainsFunc(pairs, func(p *pair) bool { return !p.given && warnings[PolicyName(p.feature)] == "" }) {
			return errors.New("one is missing")
		}
		return nil
	})
	return warnings, err
}

// compare returns an error if the results differ from the table.
func (p *pair) compare() error {
	switch {
	case errors.Is(p.verdict, errUndecided), p.verdict != nil && !errors.Is(p.verdict, errNotEnforced):
		return fmt.Errorf("the probe has failed: %w", p.verdict)
	case p.given && p.verdict != nil:
		return fmt.Errorf("the table gives it, but %w", p.verdict)
	case p.given && p.firstWarning != "":
		return fmt.Errorf("the table gives it, but the first call causes a warning: %s", p.firstWarning)
	case p.given && p.lastWarning != "":
		return fmt.Errorf("the table gives it, but it has a warning: %s", p.lastWarning)
	case p.given:
		return nil
	case p.verdict == nil:
		return errors.New("the table lacks it, but the limit is enforced")
	case p.firstWarning == "":
		return fmt.Errorf("the first call causes no warning, although %w; the warning after more calls is %q", p.verdict, p.lastWarning)
	case p.lastWarning == "":
		return fmt.Errorf("its warning ends, although %w", p.verdict)
	}
	return nil
}
