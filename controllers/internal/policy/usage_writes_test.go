package policy

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/fixture"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

// Traffic patterns. Each applies to a quarter of the policies.
const (
	idle     = iota
	steady   // the same rate all the time
	stepping // four times the rate from a certain second on
	restless // another rate each second, until calmsDown
)

const (
	stepsFrom = 60
	calmsDown = 120 // second after which no rate changes
)

// demand returns the requests per second for a policy.
func demand(policy, second int) int64 {
	switch policy % 4 {
	case steady:
		return 100
	case stepping:
		if second >= stepsAt(policy) {
			return 400
		}
		return 100
	case restless:
		return 10 + int64(min(second, calmsDown)*(policy+7)*7919%1000)
	}
	return 0
}

func stepsAt(policy int) int { return stepsFrom + policy%17 }

// For three minutes, some policies have traffic. Their statuses must be written at most
// every 15 seconds, and only after a change. A new rate must be in the status within 15 seconds
// after the first sample that has only this rate.
func TestUsageCausesFewWrites(t *testing.T) {
	const policies, late = 48, int((observe.RefreshInterval + observe.SampleInterval) / time.Second)
	w := newUsedWorld(t, policies)
	for second := range calmsDown + 60 {
		w.pass(second)
		for i := range policies {
			if i%4 == stepping && second == stepsAt(i)+late && !observe.Similar(w.shown(i), 400) {
				t.Errorf("policy %d has 400/s since %d s, but its status has %d/s", i, late, w.shown(i))
			}
		}
	}
	for i := range policies {
		writes := w.writes[i][1:] // the first one made it Ready
		for n, second := range writes {
			switch {
			case n > 0 && second-writes[n-1] < int(observe.RefreshInterval/time.Second):
				t.Errorf("the status of policy %d was written at %d s and again at %d s", i, writes[n-1], second)
			case second >= calmsDown+late:
				t.Errorf("the status of policy %d was written at %d s, although nothing changed after %d s", i, second, calmsDown)
			}
		}
		// A step in the middle of a sample also shows a rate between the two.
		if most := map[int]int{idle: 0, steady: 1, stepping: 3, restless: 1000}[i%4]; len(writes) > most {
			t.Errorf("the status of policy %d was written at %d s, want %d times at most", i, writes, most)
		}
		if want := demand(i, calmsDown); !observe.Similar(w.shown(i), want) {
			t.Errorf("at the end, the status of policy %d has %d/s, want %d/s", i, w.shown(i), want)
		}
	}
}

func TestPoolsShareFiveWritesASecond(t *testing.T) {
	const seconds = 120
	total := 0
	for pool, w := range runPools(t, seconds, 200, 150, 4) {
		for i, writes := range w.writes {
			total += len(writes) - 1 // the first one made it Ready
			if i%4 != idle && w.shown(i) == 0 {
				t.Errorf("policy %d of pool %d has had no turn", i, pool)
			}
		}
	}
	if total >= 5*seconds {
		t.Errorf("%d writes in %d s", total, seconds)
	}
}

func TestIdlePoolsDoNotDelayABusyPool(t *testing.T) {
	const seconds = 60
	alone := runPools(t, seconds, 100)[0]
	withIdlePools := runPools(t, seconds, 100, 1, 1, 1, 1, 1, 1, 1, 1, 1)[0] // the first policy of a pool is idle
	for i, want := range alone.writes {
		if got := withIdlePools.writes[i]; !slices.Equal(got, want) {
			t.Fatalf("the status of policy %d was written at %d s, but at %d s without the idle pools", i, got, want)
		}
	}
}

// runPools runs pools with the given numbers of policies side by side, as one manager does.
func runPools(t *testing.T, seconds int, sizes ...int) (worlds []*usedWorld) {
	var all observe.RefreshBudget
	for i, policies := range sizes {
		w := newUsedWorld(t, policies)
		w.tracker = all.NewTrackerFor(fmt.Sprint(i))
		worlds = append(worlds, w)
	}
	for second := range seconds {
		for _, w := range worlds {
			w.pass(second)
		}
	}
	return worlds
}

// usedWorld runs the path from the reports of two enforcers to the statuses of policies, with its
// own clock.
type usedWorld struct {
	*testing.T
	client.Client // nil: the test does not call the other methods
	now           time.Time
	tracker       *observe.Tracker
	reconciler    *policyReconciler
	policies      []*v1alpha1.RateLimitPolicy
	index         map[types.NamespacedName]int
	admitted      []int64 // of each policy, at each enforcer
	writes        [][]int // the seconds at which the status of each policy was written
}

func newUsedWorld(t *testing.T, policies int) *usedWorld {
	w := &usedWorld{
		T: t, tracker: observe.NewTracker(), index: map[types.NamespacedName]int{},
		admitted: make([]int64, policies), writes: make([][]int, policies),
	}
	w.reconciler = &policyReconciler{
		client: w, statuses: &kube.StatusWriter{Client: w}, namespace: fixture.DefaultPool.Namespace, cache: poolcache.New(), events: &events.FakeRecorder{},
		now: func() time.Time { return w.now }, announced: map[types.NamespacedName]observe.PolicyVersion{},
	}
	results := map[types.NamespacedName]poolcache.PolicyResult{}
	for i := range policies {
		p := fixture.PolicyAt(1)
		p.Name = fmt.Sprint("policy-", i)
		p.UID = types.UID(fmt.Sprint("u", i))
		p.Spec.Limits = p.Spec.Limits[:1]
		w.policies = append(w.policies, p)
		w.index[client.ObjectKeyFromObject(p)] = i
		results[client.ObjectKeyFromObject(p)] = poolcache.PolicyResult{UID: p.UID, Generation: p.Generation, Outcome: accepted(1)}
	}
	w.reconciler.cache.SetResult(fixture.DefaultPool.Name, &poolcache.Result{Policies: results})
	return w
}

// pass simulates a second: requests arrive, the enforcers are polled, and changed policies are
// reconciled.
func (w *usedWorld) pass(second int) {
	w.now = fixture.Day.Add(time.Duration(second) * time.Second)
	var reports []report.Policy
	for i, p := range w.policies {
		w.admitted[i] += demand(i, second) / 2
		used := report.Usage{Name: p.Spec.Limits[0].Name, ActiveKeys: min(1, w.admitted[i]), Admitted: w.admitted[i], Calls: &report.Calls{Admitted: w.admitted[i]}}
		reports = append(reports, report.Policy{Namespace: p.Namespace, Name: p.Name, UID: string(p.UID), Generation: 1, Limits: []report.Usage{used}})
	}
	same := responseWith(&report.State{Started: fixture.Day, Now: w.now, Document: &report.Document{Digest: "1"}}, reports...)
	o, _ := w.tracker.Observe(w.now, []discovery.Endpoint{{Name: "a"}, {Name: "b"}}, map[string]observe.Response{"a": same, "b": same})
	changed, _, _ := w.reconciler.cache.SetObservation(fixture.DefaultPool.Name, o)
	for _, name := range changed {
		if _, err := w.reconciler.Reconcile(w.Context(), ctrl.Request{NamespacedName: name}); err != nil {
			w.Fatal(err)
		}
	}
}

// shown returns the admitted requests per second in the status of a policy.
func (w *usedWorld) shown(policy int) int64 { return *w.policies[policy].Status.AdmittedPerSecond }

// Get implements client.Reader. Every pool exists.
func (w *usedWorld) Get(_ context.Context, name types.NamespacedName, into client.Object, _ ...client.GetOption) error {
	if p, ok := into.(*v1alpha1.RateLimitPolicy); ok {
		w.policies[w.index[name]].DeepCopyInto(p)
	}
	return nil
}

// Status implements client.StatusClient.
func (w *usedWorld) Status() client.SubResourceWriter { return usedStatus{w: w} }

type usedStatus struct {
	client.SubResourceWriter // nil
	w                        *usedWorld
}

// Patch implements client.SubResourceWriter.
func (s usedStatus) Patch(_ context.Context, o client.Object, _ client.Patch, _ ...client.SubResourcePatchOption) error {
	i := s.w.index[client.ObjectKeyFromObject(o)]
	s.w.policies[i] = o.(*v1alpha1.RateLimitPolicy).DeepCopy()
	s.w.writes[i] = append(s.w.writes[i], int(s.w.now.Sub(fixture.Day)/time.Second))
	return nil
}
