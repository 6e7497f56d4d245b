package plugin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// Usage is how much clients use one limit, over all enforcers of its pool.
type Usage struct {
	inspect.Name
	ActiveKeys int64   `json:"activeKeys"`
	Admitted   float64 `json:"admittedPerSecond"` // tokens
	Limited    float64 `json:"limitedPerSecond"`

	// Shadow means that the limit denies nothing, so Limited is what it would deny.
	Shadow bool `json:"shadow,omitempty"`

	// OverAdmission is the fraction of admitted tokens above the limit, from 0 to 1.
	OverAdmission float64 `json:"overAdmission"`

	// Capacity is the rate of a limit whose clients share one counter, in tokens per second. It
	// is 0 if each client has its own counter.
	Capacity float64 `json:"capacityPerSecond,omitempty"`

	// Shares describes a limit with algorithm FairShare.
	Shares *report.Shares `json:"shares,omitempty"`

	// NeverMatched means that the limit has applied to no request of its domain since the enforcers started.
	NeverMatched bool `json:"neverMatched,omitempty"`

	matched   bool    // at some enforcer
	over      float64 // tokens per second admitted above the limit
	plainKeys bool    // the limit has keyVisibility: Plain
}

// meter keeps the last state of every enforcer, by URL. Differences between states give rates.
type meter struct{ last map[string]*report.State }

// measure asks the enforcers for their states. It returns the usage of the selected limits
// since the last call, ordered by policy. An enforcer counts from its second state on. The
// error names the enforcers that did not answer.
func (m *meter) measure(ctx context.Context, scopes []scope) ([]Usage, error) {
	sums := sums{at: map[inspect.Name]int{}}
	var problems []error
	next := map[string]*report.State{}
	for _, s := range scopes {
		states, err := askAll[report.State](ctx, s.enforcers, http.MethodGet, "/v1/state", nil)
		problems = append(problems, s.problem, err)
		for i, state := range states {
			if state != nil {
				url := s.enforcers[i].url
				next[url] = state
				sums.add(&s, m.last[url], state)
			}
		}
	}
	m.last = next
	for i := range sums.usage {
		if u := &sums.usage[i]; u.over > 0 {
			u.OverAdmission = u.over / max(u.Admitted, u.over)
		}
	}
	slices.SortStableFunc(sums.usage, func(a, b Usage) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Policy, b.Policy))
	})
	return sums.usage, errors.Join(problems...)
}

// sums adds up the usage on several enforcers.
type sums struct {
	usage []Usage
	at    map[inspect.Name]int // index in usage
}

// of returns the sum for a limit.
func (s *sums) of(name inspect.Name) *Usage {
	i, known := s.at[name]
	if !known {
		i = len(s.usage)
		s.at[name] = i
		s.usage = append(s.usage, Usage{Name: name})
	}
	return &s.usage[i]
}

// add adds the usage of the selected limits on one enforcer, between two of its states. Before
// is nil for its first state.
func (s *sums) add(scope *scope, before, after *report.State) {
	counted := map[inspect.Name]report.Usage{}
	elapsed := time.Duration(0)
	if before != nil {
		before = after.Base(before)
		for _, p := range before.Policies {
			for _, l := range p.Limits {
				counted[inspect.Name{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name}] = l
			}
		}
		elapsed = after.Now.Sub(before.Now)
	}
	for _, p := range after.Policies {
		if !scope.selects(p.Namespace, p.Name) {
			continue
		}
		for _, l := range p.Limits {
			name := inspect.Name{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name}
			u := s.of(name)
			went := l.Since(counted[name])
			u.Capacity = float64(l.Capacity) / 1000
			u.Shadow = u.Shadow || l.Shadow
			u.plainKeys = u.plainKeys || l.PlainKeys
			u.matched = u.matched || l.HasMatched()
			u.NeverMatched = (u.NeverMatched || l.HasTraffic) && !u.matched
			u.Shares = cmp.Or(l.Shares, u.Shares)
			u.ActiveKeys = l.AddKeys(u.ActiveKeys)
			u.Admitted += perSecond(went.Admitted, elapsed)
			u.Limited += perSecond(went.Limited, elapsed)
			u.over += perSecond(went.OverAdmitted, elapsed) / 1000
		}
	}
}

// perSecond returns an increase as a rate. It returns 0 if the time is unknown.
func perSecond(went int64, elapsed time.Duration) float64 {
	if elapsed <= 0 {
		return 0
	}
	return float64(went) / elapsed.Seconds()
}
