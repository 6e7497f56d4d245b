package integration

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestPodsOnOpenShiftHaveTheIDsOfTheirNamespace(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, _ := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	w.kubectl("annotate", "namespace", w.operator, "openshift.io/sa.scc.uid-range=1000620000/10000")
	wait.Until(t, "pods with the assigned group, and without a user", func() bool {
		s := w.deployment().Spec.Template.Spec.SecurityContext
		return s.RunAsUser == nil && s.RunAsGroup == nil && *s.FSGroup == 1000620000
	})
}

func TestAdviceIsTheLastColumnAndNoWarning(t *testing.T) {
	suite.Only(t, suite.Integration)
	cpu := func(limit string) *corev1.ResourceRequirements {
		return &corev1.ResourceRequirements{Limits: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(limit)}}
	}
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Resources: cpu("99m"), Protection: v1alpha1.ProtectionOpen})
	awaitAdvice := func(want string) {
		t.Helper()
		wait.For(t, want, func() error {
			if table := w.kubectl("get", "epool", "-n", w.operator); !strings.HasSuffix(strings.TrimSpace(table), " "+want) {
				return errors.New(table)
			}
			return nil
		})
	}
	p := w.newPolicy(w.createNamespace("shop"), "web", "web", "source.address")
	p.Spec.Limits[0].Rate.Per = "24h"
	w.create(p)
	awaitAdvice("Open,LowCPULimit")
	w.read(pool)
	if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionWarning); c != nil {
		t.Errorf("advice has set %+v", c)
	}

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		*s = v1alpha1.EnforcerPoolSpec{Resources: cpu("100m")}
	})
	wait.Until(t, "the end of the advice", func() bool {
		w.read(pool)
		return pool.Status.Advice == nil
	})
}
