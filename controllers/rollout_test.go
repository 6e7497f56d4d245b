package controllers

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/sluice-dev/sluice/api/v1alpha1"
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
	options, err := ManagerOptions("limits")
	if err != nil {
		t.Fatal(err)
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
		p, status := poolStatusOf(poolFacts{workload: deployment(3, 3, 3).after(appliedVersion{generation: 2}, "new")})
		p.Namespace = "limits"
		p.Status = status
		tc.edit(p)
		c := fake.NewClientBuilder().WithScheme(options.Scheme).WithObjects(p).Build()
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			reported := ""
			err := AwaitRollout(ctx, c, Options{Namespace: "limits", Image: "new", DefaultPool: tc.defaultPool}, func(reason string) { reported += reason })
			if got := errorText(err); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) || reported != got {
				t.Errorf("%s: error %q after the reports %q, want %q once in each", name, got, reported, tc.want)
			}
		})
	}
}
