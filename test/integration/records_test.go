package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestTheStatusSaysWhetherALimitHasRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	w.openPool()
	p := w.policy(w.shop, "storefront", "", byKey)
	await := func(kept bool, reason string) {
		t.Helper()
		wait.For(w, reason, func() error {
			w.read(p)
			if l := p.Status.Limits; len(l) != 1 || l[0].Records == nil || *l[0].Records != kept || !strings.HasPrefix(l[0].RecordsReason, reason) {
				return fmt.Errorf("the limits are %+v", l)
			}
			return nil
		})
	}
	await(false, "it refills within a minute")
	w.change(p, func(s *v1alpha1.RateLimitPolicySpec) {
		s.Limits[0].Overrides = []v1alpha1.Override{{Key: []v1alpha1.KeyPattern{"gold"}, Rate: &v1alpha1.Rate{Requests: 1000, Per: "1h"}}}
	})
	await(true, "overrides[0] takes more than a minute to refill")

	pool := &v1alpha1.EnforcerPool{}
	pool.Namespace = w.operator
	pool.Name = "default"
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Defaults = &v1alpha1.LimitDefaults{Sharing: v1alpha1.SharingLocal}
	})
	await(false, "it has sharing Local")
}
