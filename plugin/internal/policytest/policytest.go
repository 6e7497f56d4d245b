// Package policytest runs the tests of kubectl sluice test. It sends their requests through the front end and the engine
// of one enforcer, in virtual time and without sockets.
package policytest

import (
	"context"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/testfile"
)

// Run runs a test on a new enforcer, and returns its first unexpected answer or nil. An error means that the test has no
// result. It sets the test's Doubts.
func Run(ctx context.Context, snapshot *policy.Snapshot, t *testfile.Test) (*testfile.Failure, error) {
	n, err := newNode(snapshot, limit.Instant(t.Start.UnixNano()))
	if err != nil {
		return nil, err
	}
	defer n.close()
	for i := range t.Steps {
		s := &t.Steps[i]
		if failure, err := n.play(ctx, t, s); err != nil {
			return nil, s.Errorf("%w", err)
		} else if failure != nil {
			return failure, nil
		}
	}
	expectsNoLimit := func(s testfile.Step) bool { return s.Expect.Outcome == request.NotLimited.String() }
	if !n.limited && !slices.ContainsFunc(t.Steps, expectsNoLimit) {
		return nil, t.Errorf("no limit applied to any request, so the test shows nothing: " +
			"correct the requests with kubectl sluice explain, or expect outcome: not_limited")
	}
	return nil, nil //nolint:nilnil // the test has passed
}

// play sends the requests of a step, up to the first unexpected answer.
func (n *node) play(ctx context.Context, t *testfile.Test, s *testfile.Step) (*testfile.Failure, error) {
	var emptyKey string // the same for all requests of the step
	for number, pause := 1, s.After; number <= s.Repeat; number, pause = number+1, s.Every {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := n.advance(n.now.Add(limit.Span(pause))); err != nil {
			return nil, err
		}
		sent := n.now
		x, err := n.send(s.Request, s.Response)
		if err != nil {
			return nil, err
		}
		if number == 1 {
			emptyKey = n.emptyKey(x)
		}
		got := x.answer()
		got.EmptyKey = emptyKey
		n.limited = n.limited || got.Limited
		accepted := s.Accepts(&got)
		if accepted && number < s.Repeat {
			continue
		}
		if got.Counts, err = n.counts(x); err != nil {
			return nil, err
		}
		if !accepted || !s.AcceptsCounts(got.Counts) {
			return &testfile.Failure{Step: s, Number: number, Time: sent.Time().In(time.UTC), Got: got}, nil
		}
		if doubt := s.Doubt(&got); doubt != nil {
			t.Doubts = append(t.Doubts, doubt)
		}
	}
	return nil, nil //nolint:nilnil // all answers are as expected
}
