package gateway

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
)

// plansFor runs a pass each second, and returns the longest time that one asked to wait.
func plansFor(t *testing.T, period time.Duration, pass func(*hookPass)) (longest time.Duration) {
	now := fixture.Day
	w := &hookWriter{now: func() time.Time { return now }, attempts: map[attach.Key]*attempt{}}
	for ; now.Sub(fixture.Day) < period; now = now.Add(time.Second) {
		p := w.begin(t.Context(), nil)
		pass(p)
		again := p.end()
		if again == 0 {
			t.Fatalf("after %s no further attempt is planned", now.Sub(fixture.Day))
		}
		longest = max(longest, again)
	}
	return longest
}

func TestFailedWritesOfHooksAreRare(t *testing.T) {
	const hooks, attempts = 50, 15 // in 100 s: after 0, 1, 2, 3, 5, 9 and 17 s, and then each 10 s
	refusal := func(text string) error {
		return apierrors.NewForbidden(hookResources["Middleware"].GroupResource(), "x", errors.New(text))
	}
	for reason, tc := range map[string]struct {
		err    error
		writes int
	}{
		v1alpha1.ReasonForbidden:     {refusal(`User "m" cannot get resource "middlewares" in API group "traefik.io"`), attempts},
		v1alpha1.ReasonPatchRejected: {refusal("an admission policy denied the request"), hooks * attempts},
	} {
		writes := 0
		longest := plansFor(t, 100*time.Second, func(p *hookPass) {
			for i := range hooks {
				key := attach.Key{Kind: "Middleware", Namespace: "shop", Name: fmt.Sprint(i)}
				if got := p.try(key, "spec", func(context.Context) error { writes++; return tc.err }); got.Reason != reason {
					t.Fatalf("the problem is %v, want %s", got, reason)
				}
			}
		})
		if writes != tc.writes || longest != maxHookRetry {
			t.Errorf("%s: %d writes at most %s apart, want %d and %s", reason, writes, longest, tc.writes, maxHookRetry)
		}
	}
}
