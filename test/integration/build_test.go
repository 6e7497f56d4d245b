package integration

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestThePoolOwnsWhatIsBuilt(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	want := []string{
		"Deployment default-enforcers", "NetworkPolicy default-enforcers", "PodDisruptionBudget default-enforcers",
		"Role default-enforcers", "Role default-enforcers-teams", "RoleBinding default-enforcers", "RoleBinding default-enforcers-teams",
		"Secret default-gossip-keys", "Service default-enforcers", "Service sluice", "ServiceAccount default-enforcers",
	}
	built := w.built()
	if got := slices.Sorted(maps.Keys(built)); !slices.Equal(got, want) {
		t.Errorf("there are %v, want %v", got, want)
	}
	for name, o := range built { // this cluster has no garbage collector
		if !metav1.IsControlledBy(&o, pool) || !ptr.Deref(o.OwnerReferences[0].BlockOwnerDeletion, false) {
			t.Errorf("%s has owners %v: it would outlive its pool", name, o.OwnerReferences)
		}
	}
	usage := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-usage-0"}}
	w.read(usage)
	if len(usage.OwnerReferences) > 0 {
		t.Errorf("%s has owners %v: the usage would end with its pool", usage.Name, usage.OwnerReferences)
	}
	if d := w.deployment(); *d.Spec.Replicas != 3 || d.Spec.Template.Spec.Containers[0].Image != "enforcer:test" {
		t.Errorf("%d replicas of %s", *d.Spec.Replicas, d.Spec.Template.Spec.Containers[0].Image)
	}
	if keys := w.keyring(); len(keys) != 1 {
		t.Errorf("keys %v, want one", keys)
	}
}

// TestThePodsAreAdmitted checks the pods against Pod Security level "restricted", which the
// namespace of config/default enforces.
func TestThePodsAreAdmitted(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, _ := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: w.operator}}
	w.read(ns)
	ns.Labels["pod-security.kubernetes.io/enforce"] = "restricted"
	if err := w.client.Update(w.Context(), ns); err != nil {
		t.Fatal(err)
	}
	template := w.deployment().Spec.Template
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Namespace = w.operator
	pod.Name = "one"
	if err := w.client.Create(w.Context(), pod.DeepCopy(), client.DryRunAll); err != nil {
		t.Error(err)
	}
	pod.Spec.SecurityContext.SeccompProfile = nil
	wait.For(w, "a pod without a seccomp profile is rejected", func() error {
		if w.client.Create(w.Context(), pod.DeepCopy(), client.DryRunAll) == nil {
			return errors.New("it is admitted")
		}
		return nil
	})
}

// TestAnExistingDeploymentIsAdopted creates a Deployment with the name and selector that
// config/enforcer had. The operator updates it, and does not replace it.
func TestAnExistingDeploymentIsAdopted(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	labels := map[string]string{"app.kubernetes.io/name": "sluice", "app.kubernetes.io/component": "enforcer", v1alpha1.LabelPool: "default"}
	theirs := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-enforcers", Labels: labels},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(5)), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "enforcer", Image: "by:hand", Args: []string{"--pool-name=default"}}}},
			},
		},
	}
	w.create(theirs)
	w.startManagerInCluster(controllers.Options{})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{})
	d := w.deployment()
	if d.UID != theirs.UID || !metav1.IsControlledBy(d, pool) || *d.Spec.Replicas != 5 || d.Spec.Template.Spec.Containers[0].Image != "enforcer:test" {
		t.Errorf("Deployment %s, owners %v, %d replicas of %v; want the same one, five, with the operator's image",
			d.UID, d.OwnerReferences, *d.Spec.Replicas, d.Spec.Template.Spec.Containers)
	}
}

func TestBuiltObjectsAreWrittenOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Autoscaling: &v1alpha1.Autoscaling{MaxReplicas: 9}})
	w.awaitPool(pool, v1alpha1.ConditionAvailable, isFalse, "Unavailable: 0 of 3 enforcers are ready")
	want := w.versions(pool)
	p := w.policy(w.shop, "storefront", "", byKey) // triggers a reconciliation of the pool
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isTrue, "")
	wait.For(w, "the pool counts its policy", func() error {
		w.read(pool)
		if pool.Status.Document.Policies != 1 {
			return errors.New("not yet")
		}
		return nil
	})
	delete(want, "EnforcerPool default")
	same := func() bool {
		got := w.versions(pool)
		delete(got, "EnforcerPool default")
		return maps.Equal(got, want)
	}
	w.never("a write", time.Second, func() bool { return !same() })

	// A new manager finds everything up to date, and writes nothing either.
	w.stop()
	w.startManagerAs(config, false, controllers.Options{Discover: w.endpointSlices(config)})
	q := w.policy(w.shop, "second", "", byPath)
	w.awaitPolicy(q, v1alpha1.ConditionAccepted, isTrue, "")
	w.never("a write", time.Second, func() bool { return !same() })
}

func TestTheOperatorRestoresOnlyItsFields(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, _ := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	w.editDeployment(func(d *appsv1.Deployment) {
		pod := &d.Spec.Template
		pod.Spec.Containers[0].Image = "somebody:else"
		pod.Annotations = map[string]string{"sidecar.istio.io/inject": "false"}
		pod.Spec.Containers[0].Env = append(pod.Spec.Containers[0].Env, corev1.EnvVar{Name: "SLUICE_TRUSTED_HOPS", Value: "1"})
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: "shell", Image: "busybox"})
		d.Labels["team"] = "edge"
		delete(d.Labels, "app.kubernetes.io/name")
	})
	var d *appsv1.Deployment
	wait.For(w, "the operator's fields are restored", func() error {
		d = w.deployment()
		if image := d.Spec.Template.Spec.Containers[0].Image; image != "enforcer:test" || d.Labels["app.kubernetes.io/name"] != "sluice" {
			return fmt.Errorf("image %s, labels %v", image, d.Labels)
		}
		return nil
	})
	if d.Labels["team"] != "edge" || d.Spec.Template.Annotations["sidecar.istio.io/inject"] != "false" || len(d.Spec.Template.Spec.Containers) != 2 {
		t.Errorf("labels %v, annotations %v, %d containers; want the changes of other writers kept", d.Labels, d.Spec.Template.Annotations, len(d.Spec.Template.Spec.Containers))
	}
	// Options without a field in EnforcerPool are set as environment variables.
	if env := d.Spec.Template.Spec.Containers[0].Env; !slices.Contains(env, corev1.EnvVar{Name: "SLUICE_TRUSTED_HOPS", Value: "1"}) || len(env) < 2 {
		t.Errorf("the enforcer's environment is %v, want the operator's variables and SLUICE_TRUSTED_HOPS=1", env)
	}

	// The operator creates deleted objects again. Only a deleted Secret gets a new key.
	secret := w.keys().DeepCopy()
	for name, o := range w.built() {
		for _, kind := range builtKinds {
			if name != kind.Kind+" "+o.Name {
				continue
			}
			gone := &metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Namespace: o.Namespace, Name: o.Name}}
			gone.SetGroupVersionKind(kind)
			w.delete(gone)
			wait.For(w, name+" is back", func() error {
				if again, ok := w.built()[name]; !ok || again.UID == o.UID {
					return errors.New("it is missing")
				}
				return nil
			})
		}
	}
	if again := w.keys(); string(again.Data["keys"]) == string(secret.Data["keys"]) {
		t.Error("the new Secret has the deleted key, want a new one")
	}
}

// TestAPoolThatIsDeletedIsNotBuiltAgain holds a deleted pool with a finalizer, as a foreground
// deletion does until all dependents are deleted.
func TestAPoolThatIsDeletedIsNotBuiltAgain(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	before := pool.DeepCopy()
	pool.Finalizers = []string{"example.com/wait"}
	if err := w.client.Patch(w.Context(), pool, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	w.delete(pool)
	d := w.deployment()
	built := func() bool { return w.client.Get(w.Context(), client.ObjectKeyFromObject(d), d) == nil }
	// Until the deletion reaches the manager's cache, it may build the Deployment once more.
	wait.For(w, "the Deployment is not built again", func() error {
		w.delete(d)
		if happens(time.Second, built) {
			return errors.New("it was built again")
		}
		return nil
	})
	w.read(pool)
	before = pool.DeepCopy()
	pool.Finalizers = nil
	if err := w.client.Patch(w.Context(), pool, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
}

func TestAnAutoscalerOwnsTheReplicas(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Replicas: new(int32(4))})
	w.scaleTo(6) // differs from the spec
	wait.For(w, "the replicas follow the spec again", func() error { return w.hasReplicas(4) })

	// The replicas stay when the autoscaler takes over. If the operator only gave up the
	// field, the API server would set its default, 1.
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Replicas = nil
		s.Autoscaling = &v1alpha1.Autoscaling{MaxReplicas: 9}
	})
	wait.For(w, "there is an autoscaler", func() error {
		if _, ok := w.built()["HorizontalPodAutoscaler default-enforcers"]; !ok {
			return errors.New("there is none")
		}
		return w.hasReplicas(4)
	})
	w.scaleTo(7)
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Image = "enforcer:new" })
	wait.For(w, "the new image is there", func() error {
		if image := w.deployment().Spec.Template.Spec.Containers[0].Image; image != "enforcer:new" {
			return errors.New(image)
		}
		return nil
	})
	w.never("the operator scales", 500*time.Millisecond, func() bool { return w.hasReplicas(7) != nil })

	// Without its label the Deployment is missing from the manager's cache. The manager must
	// update it, not create it with the default replicas.
	w.editDeployment(func(d *appsv1.Deployment) { delete(d.Labels, v1alpha1.LabelPool) })
	wait.For(w, "the label is back", func() error {
		if w.deployment().Labels[v1alpha1.LabelPool] == "" {
			return errors.New("it is missing")
		}
		return w.hasReplicas(7)
	})

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Replicas = new(int32(5))
		s.Autoscaling = nil
	})
	wait.For(w, "the autoscaler is gone", func() error {
		if _, ok := w.built()["HorizontalPodAutoscaler default-enforcers"]; ok {
			return errors.New("it still exists")
		}
		return w.hasReplicas(5)
	})
}

func TestAPoolWithExternalEnforcers(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{Autoscaling: &v1alpha1.Autoscaling{MaxReplicas: 9}})
	before := w.keys()
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { *s = v1alpha1.EnforcerPoolSpec{ServiceName: "theirs"} })
	wait.For(w, "only the keys and the access of teams are left", func() error {
		want := []string{"Role default-enforcers-teams", "RoleBinding default-enforcers-teams", "Secret default-gossip-keys"}
		if got := slices.Sorted(maps.Keys(w.built())); !slices.Equal(got, want) {
			return fmt.Errorf("there are %v", got)
		}
		return nil
	})
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "NoEnforcers: the pool has no ready enforcer")
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.ServiceName = "" })
	wait.For(w, "the pool is built again", func() error {
		return w.client.Get(w.Context(), client.ObjectKey{Namespace: w.operator, Name: "default-enforcers"}, &appsv1.Deployment{})
	})
	if after := w.keys(); after.UID != before.UID || after.ResourceVersion != before.ResourceVersion {
		t.Error("the Secret with the keys was written")
	}
}

func TestBuildErrorsAreReported(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{MaxSkew: 0, TopologyKey: "rack", WhenUnsatisfiable: "Maybe"}}
	})
	wait.For(w, "the status has the error of the API server", func() error {
		w.read(pool)
		c := cmp.Or(meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionReady), &metav1.Condition{})
		if c.Reason != v1alpha1.ReasonBuildFailed || c.Status != isFalse {
			return fmt.Errorf("conditions %v", pool.Status.Conditions)
		}
		t.Log(c.Message)
		return nil
	})
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.TopologySpreadConstraints = nil })
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RollingOut: 0 of 3 enforcers match the spec")
}

func TestThePoolReportsItsDeployment(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 4, UpdatedReplicas: 2, ReadyReplicas: 3})
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "RollingOut: 2 of 3 enforcers match the spec; 2 old ones still run")
	want := v1alpha1.WorkloadStatus{
		Desired: 3, Replicas: 4, Ready: 3, Updated: 2,
		Selector: "app.kubernetes.io/component=enforcer,app.kubernetes.io/name=sluice,sluice.dev/pool=default",
	}
	if *pool.Status.Workload != want {
		t.Errorf("workload %+v, want %+v", *pool.Status.Workload, want)
	}
}

// TestThePoolReportsItsPods checks the message of a failed rollout, which names the pod.
// kstatus reports such a pool as failed until the rollout makes progress again.
func TestThePoolReportsItsPods(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool := builtWorld(t, v1alpha1.EnforcerPoolSpec{})
	template := w.deployment().Spec.Template
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Namespace = w.operator
	pod.Name = "default-enforcers-1"
	w.create(pod)
	pod.Status = corev1.PodStatus{
		Conditions:        []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}},
		ContainerStatuses: []corev1.ContainerStatus{{Name: "enforcer", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff", Message: "no such image"}}}},
	}
	if err := w.client.Status().Update(w.Context(), pod); err != nil {
		t.Fatal(err)
	}
	w.awaitPool(pool, v1alpha1.ConditionProgressing, isTrue, "RollingOut: 0 of 3 enforcers match the spec; default-enforcers-1: ImagePullBackOff: no such image")

	now := appsv1.DeploymentStatus{Replicas: 3, UpdatedReplicas: 3, ReadyReplicas: 2, Conditions: []appsv1.DeploymentCondition{
		{Type: appsv1.DeploymentProgressing, Status: corev1.ConditionFalse, Reason: "ProgressDeadlineExceeded", Message: "it timed out"},
	}}
	w.deploymentHas(now)
	says := "Stuck: 3 of 3 enforcers match the spec; Deployment default-enforcers: it timed out; default-enforcers-1: ImagePullBackOff: no such image"
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, says)
	w.awaitPool(pool, v1alpha1.ConditionStalled, isTrue, says)

	now.Conditions[0].Status = corev1.ConditionTrue
	w.deploymentHas(now)
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "Unavailable: 2 of 3 enforcers are ready; default-enforcers-1: ImagePullBackOff: no such image")
	w.delete(pod)
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "Unavailable: 2 of 3 enforcers are ready")
	if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionStalled); c != nil {
		t.Errorf("the pool is still stalled: %v", c)
	}
}

func TestTheDefaultPoolComesWithTheManager(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	w.startManagerInCluster(controllers.Options{DefaultPool: true})
	p := w.policy(w.shop, "storefront", "", byKey)
	w.awaitPolicy(p, v1alpha1.ConditionAccepted, isTrue, "")
	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.read(pool)
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Replicas = new(int32(5)) })
	wait.For(w, "the pool is built", func() error {
		d := &appsv1.Deployment{}
		if err := w.client.Get(w.Context(), client.ObjectKey{Namespace: w.operator, Name: "default-enforcers"}, d); err != nil {
			return err
		}
		return w.hasReplicas(5)
	})
}
