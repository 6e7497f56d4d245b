package integration

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// TestAPoolMovesFromVolumesToPostgres makes the usual mistakes on the way. The old enforcers stay until the new ones sync.
func TestAPoolMovesFromVolumesToPostgres(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newEmptyWorld(t)
	network := &podNetwork{fakes: map[string]string{}}
	w.startManagerInCluster(controllers.Options{HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(1)), Storage: &v1alpha1.Storage{}})
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})

	w.editPool(pool, usePostgres)
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "InvalidSecretRef: spec.storage.postgres.secretRef: Secret db does not exist in namespace "+
		w.operator+": create it with the connection string in key uri, or name another one; new pods wait for it")
	system := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system"}}
	w.read(system)
	name := fmt.Sprintf("%s/%s/default", system.UID[:8], w.operator)
	built := w.deployment()
	if args := built.Spec.Template.Spec.Containers[0].Args; pool.Status.PostgresPoolName != name || !slices.Contains(args, "--postgres-pool="+name) {
		t.Errorf("the status has %q and the pods %v, want the name %s", pool.Status.PostgresPoolName, args, name)
	}

	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "db"}, StringData: map[string]string{"uri": "password=wrong"}}
	w.create(secret)
	old, e := startFake(w, "old"), startFake(w, "new")
	e.syncs(report.Database{SyncAge: 20, Problem: "password authentication failed"})
	w.create(endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(old, "10.1.0.1"), network.pod(e, "10.1.0.2")}))
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "RollingOut: 1 of 1 enforcers match the spec; 1 old ones still run; "+
		"the StatefulSet stays until all new enforcers sync with the database; "+
		"new has not synced with the database for more than 10s: password authentication failed")
	w.never("the StatefulSet is deleted", 300*time.Millisecond, func() bool { return !w.exists("StatefulSet") })

	secret.StringData = map[string]string{"uri": "password=right"}
	w.must(w.client.Update(w.Context(), secret))
	e.syncs(report.Database{SyncAge: .2})
	w.awaitGone("StatefulSet")
	if w.deployment().Generation != built.Generation {
		t.Error("the Deployment has changed with the Secret")
	}

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.Storage = nil })
	w.awaitPool(pool, v1alpha1.ConditionPublished, isTrue, "Published: the document is in ConfigMap sluice-default")
	if volumes := w.deployment().Spec.Template.Spec.Volumes; len(volumes) != 2 || pool.Status.PostgresPoolName != "" {
		t.Errorf("without storage, the pods have %v and the status %q", volumes, pool.Status.PostgresPoolName)
	}
}

// movingWorld has a pool of one enforcer with a volume, and the Secret of a database.
func movingWorld(t *testing.T) (*world, *v1alpha1.EnforcerPool, *podNetwork) {
	t.Helper()
	w := newEmptyWorld(t)
	network := &podNetwork{fakes: map[string]string{}}
	w.startManagerInCluster(controllers.Options{HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}})
	w.create(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "db"}})
	return w, w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(1)), Storage: &v1alpha1.Storage{}}), network
}

func usePostgres(s *v1alpha1.EnforcerPoolSpec) {
	s.Storage.Postgres = &v1alpha1.PostgresStorage{SecretRef: v1alpha1.PostgresSecretRef{Name: "db"}}
}

// Users delete the volumes once CountsStored is True.
func TestCountsAreNotStoredUntilTheyHaveLeftTheVolumes(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool, network := movingWorld(t)
	old, e := startFake(w, "old"), startFake(w, "new")
	old.storesOnAVolume()
	e.syncs(report.Database{SyncAge: .2})
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default-enforcers-0", Labels: w.statefulSet().Spec.Template.Labels},
		Spec:       corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "enforcer", Image: "enforcer:test"}}},
	}
	pod.Labels[appsv1.StatefulSetPodNameLabel] = pod.Name
	w.create(pod)
	slice := endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(old, "10.1.0.1")})
	w.create(slice)
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isTrue, "Stored: 1 of 1 enforcers store their counts")

	w.editPool(pool, usePostgres)
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isFalse, moving+"the StatefulSet stays until all new enforcers sync with the database")

	slice.Endpoints = append(slice.Endpoints, network.pod(e, "10.1.0.2"))
	w.must(w.client.Update(w.Context(), slice))
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})
	w.awaitGone("StatefulSet")
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isFalse, "NotStored: 1 of 2 enforcers store their counts; old runs without the database")

	w.delete(pod) // no kubelet confirms it
	slice.Endpoints = slice.Endpoints[1:]
	w.must(w.client.Update(w.Context(), slice))
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isFalse, moving+"the old enforcers are handing them over; "+
		"default-enforcers-0: Terminating on node n1 (if that node is down for good, delete the Node so that the pod is replaced)")

	w.must(w.client.Delete(w.Context(), pod, client.GracePeriodSeconds(0)))
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isTrue, "Stored: 1 of 1 enforcers store their counts")
}

const moving = "NotStored: the counts are moving from volumes to the database; "

// New enforcers that find no old ones start without counts, and sync all the same.
func TestTheStatefulSetStaysWhileItsEnforcersAreDown(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool, network := movingWorld(t)
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1}) // a lost node is noticed late
	w.firstStatusAfter(pool, usePostgres)
	old, e := startFake(w, "old"), startFake(w, "new")
	e.syncs(report.Database{SyncAge: .2})
	slice := endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(e, "10.1.0.2")})
	w.create(slice)
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})
	const stays = "the StatefulSet stays until its enforcers can hand over their counts, and only 0 of 1 are in the pool " +
		"(if the others are down for good, delete the StatefulSet)"
	w.awaitPool(pool, v1alpha1.ConditionGlobalLimitsShared, isTrue, "Shared: no other pool shares Global limits with this one")
	w.never("the StatefulSet is deleted", 300*time.Millisecond, func() bool { return !w.exists("StatefulSet") })
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "RollingOut: 1 of 1 enforcers match the spec; 1 old ones still run; "+stays)
	w.awaitPool(pool, v1alpha1.ConditionCountsStored, isFalse, moving+stays)

	slice.Endpoints = append(slice.Endpoints, network.pod(old, "10.1.0.1"))
	w.must(w.client.Update(w.Context(), slice))
	w.awaitGone("StatefulSet")
}

func TestAStatefulSetWithoutVolumesDoesNotDelayTheDatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	w, pool, network := movingWorld(t)
	w.createPendingClaim()
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 1, UpdatedReplicas: 1})
	w.firstStatusAfter(pool, usePostgres)
	e := startFake(w, "new")
	e.syncs(report.Database{SyncAge: .2})
	w.create(endpointSlice(w.operator, pool.Service(), []discoveryv1.Endpoint{network.pod(e, "10.1.0.2")}))
	w.deploymentHas(appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})
	w.awaitGone("StatefulSet")
}

func TestAPolicySaysThatItsGlobalLimitIsNotShared(t *testing.T) {
	suite.Only(t, suite.Integration)
	w := newWorld(t, 1)
	p := w.newPolicy(w.shop, "storefront", "", byKey)
	p.Spec.Limits[0].Scope = v1alpha1.ScopeGlobal
	p.Spec.Limits[0].Rate.Per = "1h"
	w.create(p)
	w.awaitPolicy(p, v1alpha1.ConditionReady, isTrue, "1 of 1 enforcers; EnforcerPool default has no database")

	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.ServiceName = "theirs" })
	w.enforcers[0].syncs(report.Database{Apart: "it has another hash seed"})
	w.awaitPolicy(p, v1alpha1.ConditionReady, isTrue, "1 of 1 enforcers; EnforcerPool default counts apart from other pools")
	w.awaitPool(pool, v1alpha1.ConditionGlobalLimitsShared, isFalse, "CountedApart: the pool counts its Global limits apart: it has another hash seed")

	w.enforcers[0].syncs(report.Database{Pools: []string{"eu", "us"}})
	w.awaitPool(pool, v1alpha1.ConditionGlobalLimitsShared, isTrue, "Shared: these pools share their Global limits: eu, us")
	wait.For(w, "the advice is gone", func() error {
		w.read(p)
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady); c.Message != "generation 1 runs on 1 of 1 enforcers" {
			return errors.New(c.Message)
		}
		return nil
	})
}
