package pool

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestPoolStatus(t *testing.T) {
	published := &publication{document: &policy.Document{Pool: "default", Policies: make([]policy.Policy, 2)}, digest: "new", versions: observe.PolicyVersions{fixture.Storefront: {UID: "u1", Generation: 4, Digest: 7}}, bytes: 300}
	good := observe.Enforcer{Name: "a", Digest: "new"}
	type want struct {
		published, ready string
		enforcers        string
		policies         int32
	}
	tests := map[string]struct {
		facts poolFacts
		want  want
	}{
		"every enforcer runs the document": {
			facts: poolFacts{published: published, Enforcers: []observe.Enforcer{good, {Name: "b", Digest: "new"}}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"True Ready: 2 of 2 enforcers run the published document", "2/2", 2,
			},
		},
		"other enforcers are named": {
			facts: poolFacts{published: published, Enforcers: []observe.Enforcer{
				good, {Name: "b", Digest: "old"}, {Name: "c", Digest: "old", Rejected: "too new"}, {Name: "d"},
			}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False Pending: 1 of 4 enforcers run the published document; b runs another document; c rejects it: too new; d has no document", "1/4", 2,
			},
		},
		"a guest may be late": {
			facts: poolFacts{published: published, Enforcers: []observe.Enforcer{good}, Guests: []observe.Enforcer{{Name: "envoy", Digest: "old"}}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"True Ready: 1 of 1 enforcers run the published document", "1/1", 2,
			},
		},
		"a guest that rejects the document is named": {
			facts: poolFacts{published: published, Enforcers: []observe.Enforcer{good}, Guests: []observe.Enforcer{{Name: "envoy", Digest: "old", Rejected: "too new"}}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False Pending: 1 of 1 enforcers run the published document; guest envoy rejects it: too new", "1/1", 2,
			},
		},
		"an enforcer that is too old for a field": {
			facts: poolFacts{published: published, Enforcers: []observe.Enforcer{good, {Name: "b", Version: "v0.9.0", Digest: "lossy", Versions: observe.PolicyVersions{fixture.Storefront: {UID: "u1", Generation: 4, Digest: 6}}}}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False Pending: 1 of 2 enforcers run the published document; b runs it with other settings: it has not loaded the current defaults of the pool yet, or its version v0.9.0 does not know a field", "1/2", 2,
			},
		},
		"enforcers have time to load a new document": {
			facts: poolFacts{published: published, settling: true, Enforcers: []observe.Enforcer{good, {Name: "b", Digest: "old"}}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"True Ready: 2 of 2 enforcers run the published document", "2/2", 2,
			},
		},
		"a dead enforcer has no such time": {
			facts: poolFacts{published: published, settling: true, Enforcers: []observe.Enforcer{good, {Name: "b", Problem: "does not answer"}}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False Pending: 1 of 2 enforcers run the published document; b does not answer", "1/2", 2,
			},
		},
		"disconnected enforcers are named": {
			facts: poolFacts{published: published, Enforcers: []observe.Enforcer{
				{Name: "a", Digest: "new", Members: 2}, {Name: "b", Digest: "new", Members: 1, Disconnected: "b receives nothing from 1 of 1 other enforcers"},
			}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False Apart: 2 of 2 enforcers run the published document; b receives nothing from 1 of 1 other enforcers; " +
					"let TCP port 7946 pass between the enforcers", "2/2", 2,
			},
		},
		"a pool without enforcers": {
			facts: poolFacts{published: published},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False NoEnforcers: the pool has no ready enforcer", "0/0", 2,
			},
		},
		"a pool that is scaled to 0": {
			facts: poolFacts{published: published, workload: &workloadState{}},
			want: want{
				"True Published: the document is in ConfigMap sluice-default",
				"False NoEnforcers: the pool has no ready enforcer, because it is scaled to 0: nothing limits its requests", "0/0", 2,
			},
		},
		"the API server rejects the document": {
			facts: poolFacts{published: published, publishError: errors.New("apply ConfigMap sluice-default: forbidden"), Enforcers: []observe.Enforcer{good}},
			want: want{
				"False PublishFailed: apply ConfigMap sluice-default: forbidden",
				"False PublishFailed: apply ConfigMap sluice-default: forbidden", "1/1", 2,
			},
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{ServiceName: "theirs"}}
			pool.Generation = 4
			s := poolStatus(pool, tc.facts, fixture.Day)
			got := want{
				fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionPublished), fixture.ConditionText(t, s.Conditions, v1alpha1.ConditionReady),
				s.Enforcers.Summary, s.Document.Policies,
			}
			if diff := cmp.Diff(tc.want, got, cmp.AllowUnexported(want{})); diff != "" {
				t.Errorf("status (-want +got):\n%s", diff)
			}
		})
	}
}

func TestMembers(t *testing.T) {
	for want, counts := range map[string][]int{"": {0, 0}, "3": {3, 3, 3}, "2-3": {3, 2, 3}, "1": {0, 1}} {
		var f poolFacts
		for _, n := range counts {
			f.Enforcers = append(f.Enforcers, observe.Enforcer{Members: n})
		}
		if got := f.members(); got != want {
			t.Errorf("counts %v: %q, want %q", counts, got, want)
		}
	}
}

func TestTheStatusNamesTheServiceForProxies(t *testing.T) {
	for own, want := range map[string]string{"": "sluice", "limits": "limits"} {
		pool := &v1alpha1.EnforcerPool{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.DefaultPool}}
		pool.Spec.ServiceName = own
		if got := poolStatus(pool, poolFacts{}, time.Time{}).Service; got != want {
			t.Errorf("with spec.serviceName %q, status.service is %q, want %q", own, got, want)
		}
	}
}
