package pool

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// A failed read is an error of the pass. The status of the pool must give its reason, so
// that an operator does not need the log of the manager.
func TestPoolStatusSaysWhichReadFailed(t *testing.T) {
	selector := &v1alpha1.AllowedNamespaces{From: v1alpha1.NamespacesFromSelector, Selector: &metav1.LabelSelector{}}
	for name, tc := range map[string]struct {
		spec      v1alpha1.EnforcerPoolSpec
		failing   any    // an object or a list of the kind that cannot be read
		condition string // the one with the reason
		want      string // reason and message
	}{
		"policies": {
			v1alpha1.EnforcerPoolSpec{},
			&v1alpha1.RateLimitPolicyList{},
			v1alpha1.ConditionPublished, "PublishFailed: list the policies of the pool: unavailable",
		},
		"labels of a namespace": {
			v1alpha1.EnforcerPoolSpec{AllowedNamespaces: selector},
			&metav1.PartialObjectMetadata{},
			v1alpha1.ConditionPublished, "PublishFailed: read the labels of namespace shop: unavailable",
		},
		"pods": {
			v1alpha1.EnforcerPoolSpec{},
			&corev1.PodList{},
			v1alpha1.ConditionProgressing, "BuildFailed: list the pods of the pool: unavailable",
		},
	} {
		t.Run(name, func(t *testing.T) {
			pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Namespace: fixture.DefaultPool.Namespace, Name: fixture.DefaultPool.Name}, Spec: tc.spec}
			pool.Status.Enforcers = kube.EnforcerCount(3, 3)
			fails := func(o any) error {
				if reflect.TypeOf(o) == reflect.TypeOf(tc.failing) {
					return errors.New("unavailable")
				}
				return nil
			}
			r := newPoolReconciler(t, interceptor.Funcs{
				Get: func(ctx context.Context, c client.WithWatch, name client.ObjectKey, into client.Object, o ...client.GetOption) error {
					// Secrets and other objects of the pool are read as metadata too.
					if name.Namespace == "" && fails(into) != nil {
						return fails(into)
					}
					return c.Get(ctx, name, into, o...)
				},
				List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, o ...client.ListOption) error {
					return errors.Join(fails(into), c.List(ctx, into, o...))
				},
				// The fake API server cannot apply every kind. The objects do not matter here.
				Apply: func(context.Context, client.WithWatch, runtime.ApplyConfiguration, ...client.ApplyOption) error {
					return nil
				},
			}, pool, fixture.PolicyAt(1))

			_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: fixture.DefaultPool})
			if err == nil || !strings.Contains(err.Error(), "unavailable") {
				t.Errorf("error %v, want one that has the pass repeated", err)
			}
			if err := r.client.Get(t.Context(), fixture.DefaultPool, pool); err != nil {
				t.Fatal(err)
			}
			if pool.Status.Enforcers.Summary != "3/3" {
				t.Errorf("%s enforcers, want the last known ones: a new manager has not asked them yet", pool.Status.Enforcers.Summary)
			}
			for _, kind := range []string{tc.condition, v1alpha1.ConditionReady} {
				c := meta.FindStatusCondition(pool.Status.Conditions, kind)
				if c == nil || c.Status != metav1.ConditionFalse || c.Reason+": "+c.Message != tc.want {
					t.Errorf("condition %s is %v, want False, %s", kind, c, tc.want)
				}
			}
		})
	}
}

// newPoolReconciler returns a reconciler with a fake API server that has some objects. Answers
// replaces some of its methods.
func newPoolReconciler(t *testing.T, answers interceptor.Funcs, objects ...client.Object) *poolReconciler {
	t.Helper()
	c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(objects...).WithStatusSubresource(&v1alpha1.EnforcerPool{}).
		WithIndex(&v1alpha1.RateLimitPolicy{}, kube.PoolField, func(o client.Object) []string { return []string{o.(*v1alpha1.RateLimitPolicy).Pool()} }).
		WithInterceptorFuncs(answers).Build()
	return &poolReconciler{
		client: c, statuses: &kube.StatusWriter{Client: c},
		applier:   &applier{client: c, live: c, image: "enforcer:test", random: bytes.NewReader(make([]byte, gossipkey.Size))},
		publisher: &publisher{client: c, live: c}, endpoints: newEndpointWatch(nil, logr.Discard(), &kube.RequestSource{}),
		cache: poolcache.New(), collector: noPolls{}, clients: observe.ClientsFor(observe.NewHTTPClient(), c, fixture.DefaultPool.Namespace, time.Now),
		policyRequests: &kube.RequestSource{}, events: &events.FakeRecorder{}, now: func() time.Time { return fixture.Day }, memory: map[string]*poolMemory{},
	}
}

type noPolls struct{}

func (noPolls) Poll(context.Context, string, string) {}

func (noPolls) StopPolling(context.Context, string) {}
