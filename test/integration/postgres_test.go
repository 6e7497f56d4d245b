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

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers"
	"github.com/sluice-dev/sluice/enforcer/report"
)

// TestAPoolMovesFromVolumesToPostgres makes the usual mistakes on the way. The old enforcers stay until the new ones sync.
func TestAPoolMovesFromVolumesToPostgres(t *testing.T) {
	w := newEmptyWorld(t)
	network := &podNetwork{fakes: map[string]string{}}
	w.startManagerInCluster(controllers.Options{HTTP: &http.Client{Transport: &http.Transport{DialContext: network.dial}}})
	pool := w.buildPool(v1alpha1.EnforcerPoolSpec{Replicas: new(int32(1)), Storage: &v1alpha1.Storage{}})
	w.statefulSetHas(appsv1.StatefulSetStatus{Replicas: 1, UpdatedReplicas: 1, ReadyReplicas: 1})

	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) {
		s.Storage.Postgres = &v1alpha1.PostgresStorage{SecretRef: v1alpha1.PostgresSecretRef{Name: "db"}}
	})
	w.awaitPool(pool, v1alpha1.ConditionReady, isFalse, "InvalidSecretRef: spec.storage.postgres.secretRef: Secret db does not exist in namespace "+
		w.operator+": create it with the connection string in key uri, or name another one; new pods wait for it")
	system := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system"}}
	w.read(system)
	name, built := fmt.Sprintf("%s/%s/default", system.UID[:8], w.operator), w.deployment()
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

func TestAPolicySaysThatItsGlobalLimitIsNotShared(t *testing.T) {
	w := newWorld(t, 1)
	p := w.newPolicy(w.shop, "storefront", "", byKey)
	p.Spec.Limits[0].Scope, p.Spec.Limits[0].Rate.Per = v1alpha1.ScopeGlobal, "1h"
	w.create(p)
	w.awaitPolicy(p, v1alpha1.ConditionReady, isTrue, "1 of 1 enforcers; EnforcerPool default has no database")

	pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: w.operator, Name: "default"}}
	w.editPool(pool, func(s *v1alpha1.EnforcerPoolSpec) { s.ServiceName = "theirs" })
	w.enforcers[0].syncs(report.Database{Apart: "it has another hash seed"})
	w.awaitPolicy(p, v1alpha1.ConditionReady, isTrue, "1 of 1 enforcers; EnforcerPool default counts apart from other pools")
	w.awaitPool(pool, v1alpha1.ConditionGlobalLimitsShared, isFalse, "CountedApart: the pool counts its Global limits apart: it has another hash seed")

	w.enforcers[0].syncs(report.Database{Pools: []string{"eu", "us"}})
	w.awaitPool(pool, v1alpha1.ConditionGlobalLimitsShared, isTrue, "Shared: these pools share their Global limits: eu, us")
	w.eventually("the advice is gone", func() error {
		w.read(p)
		if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady); c.Message != "generation 1 runs on 1 of 1 enforcers" {
			return errors.New(c.Message)
		}
		return nil
	})
}
