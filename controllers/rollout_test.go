package controllers

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
)

func TestAwaitRollout(t *testing.T) {
	type pool = v1alpha1.EnforcerPool
	notReady := func(reason, message string, desired int32) func(*pool) {
		return func(p *pool) {
			ready := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady)
			ready.Status = "False"
			ready.Reason = reason
			ready.Message = message
			p.Status.Workload.Desired = desired
		}
	}
	for name, tc := range map[string]struct {
		edit        func(*pool) // of a pool that is ready with the new image
		defaultPool bool
		want        string // in the error; "": none
	}{
		"complete":                    {func(*pool) {}, true, ""},
		"the old manager still leads": {func(p *pool) { p.Status.Image = "old" }, true, "EnforcerPool default: it runs old instead of new"},
		"an earlier release leads":    {func(p *pool) { p.Status.Image = "" }, true, "it has no status.image"},
		"the spec has changed":        {func(p *pool) { p.Generation++ }, true, "has not seen its spec"},
		"the image does not exist":    {notReady("RollingOut", "e-1: ErrImagePull", 3), true, "RollingOut: e-1: ErrImagePull"},
		"no enforcer answers":         {notReady("NoEnforcers", "none", 3), true, "NoEnforcers"},
		"scaled to 0":                 {notReady("NoEnforcers", "none", 0), true, ""},
		"an image of its own":         {func(p *pool) { p.Spec.Image = "mine" }, true, ""},
		"enforcers of its own": {func(p *pool) {
			p.Spec.ServiceName = "mine"
			p.Status.Image = ""
		}, true, ""},
		"the default pool is missing": {func(p *pool) { p.Name = "edge" }, true, "has not created it"},
		"another pool lags": {func(p *pool) {
			p.Name = "edge"
			p.Status.Image = "old"
		}, false, "EnforcerPool edge"},
		"no pool is in this namespace": {func(p *pool) {
			p.Namespace = "shop"
			p.Status.Image = ""
		}, false, ""},
	} {
		p := &pool{ObjectMeta: metav1.ObjectMeta{Namespace: "limits", Name: v1alpha1.DefaultPool, Generation: 4}}
		p.Status = v1alpha1.EnforcerPoolStatus{
			ObservedGeneration: 4, Image: "new", Workload: &v1alpha1.WorkloadStatus{Desired: 3},
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}},
		}
		tc.edit(p)
		c := fake.NewClientBuilder().WithScheme(kube.NewScheme()).WithObjects(p).Build()
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			reported := ""
			err := AwaitRollout(ctx, c, Options{Namespace: "limits", Image: "new", DefaultPool: tc.defaultPool}, func(reason string) { reported += reason })
			if (err == nil) != (tc.want == "") || !strings.Contains(reported, tc.want) || err != nil && reported != err.Error() {
				t.Errorf("%s: error %v after the reports %q, want %q once in each", name, err, reported, tc.want)
			}
		})
	}
}
