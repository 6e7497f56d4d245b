package pool

import (
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestPublishedRoutesStayWhileTheyCannotBeRead(t *testing.T) {
	for want, plans := range map[string][]*attach.PoolPlan{
		"published": {nil, {Incomplete: true}},
		"new":       {{Routes: []policy.Route{{Name: "new"}}}},
	} {
		for _, plan := range plans {
			s := &poolScope{
				pool:   &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Gateways: []v1alpha1.PoolGateway{{}}}},
				memory: &poolMemory{published: &publication{document: &policy.Document{Routes: []policy.Route{{Name: "published"}}}}},
				facts:  poolFacts{gateways: plan},
			}
			if got := s.routes(); len(got) != 1 || got[0].Name != want {
				t.Errorf("with the plan %+v the routes are %+v, want the %s ones", plan, got, want)
			}
		}
	}
}
