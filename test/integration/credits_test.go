package integration

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestTheWarningAboutCreditsFollowsThePool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.newPolicy(w.shop, "api", "api", "row['org']")
	p.Spec.Table = &v1alpha1.TableRef{Name: "customers", Key: byKey}
	l := &p.Spec.Limits[0]
	l.Algorithm = "FixedWindow"
	l.Rate = v1alpha1.Rate{Requests: 100, Per: "Month"}
	l.Credits = &v1alpha1.Credits{Bought: "int(row['bought'])"}
	w.create(p)
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	edge := []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "edge"}}}}
	for _, closed := range []v1alpha1.EnforcerPoolSpec{{AllowedClients: &v1alpha1.AllowedClients{Proxies: edge}}, {Protection: v1alpha1.ProtectionRestricted}} {
		w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
			*s = v1alpha1.EnforcerPoolSpec{AllowedClients: &v1alpha1.AllowedClients{Admin: edge}}
		})
		w.awaitPolicy(p, v1alpha1.ConditionWarning, isTrue, v1alpha1.ReasonCreditsExposed)
		w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { *s = closed })
		wait.Until(w, "the warning ends", func() bool {
			w.read(p)
			return meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionWarning) == nil
		})
	}
}
