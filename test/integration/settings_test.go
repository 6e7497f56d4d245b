package integration

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/controllers/workload"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// A new workload must not take the variables of spec.env for those of a user, which it keeps.
func TestPodSettingsComeAndGo(t *testing.T) {
	suite.Only(t, suite.Integration)
	team := map[string]string{"team": "edge"}
	env := []corev1.EnvVar{{Name: "SLUICE_TRUSTED_HOPS", Value: "1"}, {Name: "SLUICE_LOG_LEVEL", Value: "debug"}}
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{PodLabels: team, PodAnnotations: team, Env: env, PodSecurityContext: &corev1.PodSecurityContext{}})
	check := func(pod corev1.PodTemplateSpec, team string, env []corev1.EnvVar, user *int64) {
		t.Helper()
		got := []any{pod.Labels["team"], pod.Annotations["team"], workload.UserVariables(&pod.Spec), pod.Spec.SecurityContext.RunAsUser}
		if diff := cmp.Diff([]any{team, team, env, user}, got); diff != "" {
			t.Errorf("label, annotation, variables and user (-want +got):\n%s", diff)
		}
	}
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 0 of 3 enforcers are ready")
	check(w.deployment().Spec.Template, "edge", env, nil)

	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Storage = &v1alpha1.Storage{}
		s.Env = slices.Clone(env[:1])
	})
	check(w.statefulSet().Spec.Template, "edge", env[:1], nil)

	w.firstStatusAfter(pool, func(s *v1alpha1.EnforcerPoolSpec) { *s = v1alpha1.EnforcerPoolSpec{Storage: s.Storage} })
	check(w.statefulSet().Spec.Template, "", nil, new(int64(65532)))
}

// TestTheSettingsOfTheDefaultPool runs the managers and the hooks of several Helm releases.
func TestTheSettingsOfTheDefaultPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	user := w.managerUser()
	hookClient, err := client.New(user, client.Options{Scheme: w.client.Scheme()})
	if err != nil {
		t.Fatal(err)
	}
	options := func(spec string) controllers.Options {
		o := controllers.Options{Namespace: w.operator, Image: "enforcer:test", DefaultPool: true, Discover: w.endpointSlices(user)}
		if err := yaml.Unmarshal([]byte(spec), &o.DefaultPoolSpec); err != nil {
			t.Fatal(err)
		}
		return o
	}
	hookSays := func(spec, want string) {
		t.Helper()
		wait.For(w, "the hook says "+want, func() error {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := controllers.AwaitRollout(ctx, hookClient, options(spec), func(string) { cancel() })
			if err == nil || !strings.Contains(err.Error(), want) {
				return errors.Join(errors.New("it does not"), err)
			}
			return nil
		})
	}
	release := func(spec, want string) {
		t.Helper()
		hookSays(spec, "has not applied its settings")
		w.stop()
		w.startManagerAs(user, false, options(spec))
		hookSays(spec, "RollingOut")
		w.awaitDefaultSpec(want)
	}

	hookSays("{replicas: -1}", "spec.replicas: Invalid value")
	release("{image: mine, storage: {}}", "{image: mine, storage: {size: 1Gi}}")
	release("", "{}")
	release("{autoscaling: {maxReplicas: 9}}", "{autoscaling: {minReplicas: 3, maxReplicas: 9, targetCPUUtilizationPercentage: 70}}")
	release("{podLabels: {a: b}}", "{podLabels: {a: b}}")
	release("{podLabels: {}, replicas: 5}", "{replicas: 5}")

	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Replicas = new(int32(2))
		s.MaxKeys = new(int32(5000))
	})
	w.awaitDefaultSpec("{replicas: 5, maxKeys: 5000}")
	release("", "{maxKeys: 5000}")
}

// The pool of an earlier release has an empty spec, which another field manager owns.
func TestSettingsOfAnExistingDefaultPool(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.createPool("default")
	for _, spec := range []string{
		"{podLabels: {a: b}, env: [{name: A}], podSecurityContext: {runAsUser: 1}, resources: {limits: {cpu: 1}}}",
		"{podLabels: {}, env: [], podSecurityContext: {}, resources: {limits: {}}}",
		"{}",
	} {
		o := controllers.Options{DefaultPool: true, Discover: w.endpointSlices(config)}
		if err := yaml.Unmarshal([]byte(spec), &o.DefaultPoolSpec); err != nil {
			t.Fatal(err)
		}
		w.startManagerAs(config, false, o)
		w.awaitDefaultSpec(spec)
		w.stop()
	}
}

// awaitDefaultSpec waits until the pool "default" has a spec, given in YAML.
func (w *world) awaitDefaultSpec(text string) {
	w.Helper()
	var want v1alpha1.EnforcerPoolSpec
	if err := yaml.Unmarshal([]byte(text), &want); err != nil {
		w.Fatal(err)
	}
	wait.For(w, "the spec is "+text, func() error {
		pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
		w.read(pool)
		if diff := cmp.Diff(want, pool.Spec, cmpopts.EquateEmpty()); diff != "" {
			return errors.New(diff)
		}
		return nil
	})
}
