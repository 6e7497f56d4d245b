package pool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/controllers/internal/poolcache"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// publishInterval is the shortest time between two documents of a pool with up to a thousand
// policies. It grows with the number of policies, because every enforcer loads a whole document.
// The first change is published at once. A thousand policies that are applied in a row make some
// documents, not a thousand.
const publishInterval = 100 * time.Millisecond

// reconcileDocument checks the policies of a pool, publishes the valid ones, and enqueues the
// policies whose result changed.
func (r *poolReconciler) reconcileDocument(ctx context.Context, s *poolScope) error {
	if err := r.loadPublished(ctx, client.ObjectKeyFromObject(s.pool), s.memory); err != nil {
		return err
	}
	policies, err := r.listPolicies(ctx, s.pool.Name)
	if err != nil {
		return err
	}
	observed := r.cache.Get(s.pool.Name).Observation
	followers := followersOf(policies)
	counts := r.endpoints.count(client.ObjectKeyFromObject(s.pool), followers.services)
	waiting := followers.waiting(counts)
	assembled, err := r.assemble(ctx, s, policies, observed, counts, waiting)
	if err != nil {
		return err
	}
	// Copied, so that the list of policies, which takes megabytes, is free during publishing.
	results := policyResults(policies, assembled)
	for _, name := range waiting {
		delete(results, name)
	}
	if (observed == nil && dropUndecided(results) || len(waiting) > 0) && s.memory.published == nil {
		// The ConfigMaps may have been deleted while enforcers run these policies. The first poll or count starts another pass.
		r.cache.SetResult(s.pool.Name, &poolcache.Result{})
		r.collector.Poll(ctx, s.pool.Name, s.pool.Service())
		return nil
	}
	before := s.memory.document()
	err = r.publish(ctx, s.pool, s.memory, assembled.Document)
	if err == nil && before != s.memory.document() {
		r.reportStopped(ctx, s.pool, before, assembled)
		r.reportRemoved(s, before, observed)
	}
	s.memory.removals.expire(r.now())
	s.wakeIn(s.memory.removals.toNextEnd(r.now()))
	s.memory.removals.warn(results, s.memory.document())
	s.noteIncident(results, r.now())

	if p := s.memory.published; p != nil {
		s.memory.records = s.memory.records.Update(p.document, p.versions)
	}
	s.memory.following = followers.describe(counts, s.memory.published, s.memory.following)
	result := newPoolResult(results, s.memory, err)
	result.LacksStorage = s.facts.lacksStorage(s.pool)
	result.OpenToPods = isOpenToPods(s.pool)
	r.policyRequests.Enqueue(r.cache.SetResult(s.pool.Name, result)...)
	r.collector.Poll(ctx, s.pool.Name, s.pool.Service())
	return err
}

// assemble builds the next document of a pool. The waiting policies keep their version.
func (r *poolReconciler) assemble(ctx context.Context, s *poolScope, policies []v1alpha1.RateLimitPolicy, observed *observe.Observation,
	counts endpointCounts, waiting []types.NamespacedName,
) (assemble.Result, error) {
	rejected, err := r.rejectedNamespaces(ctx, s.pool, policies)
	if err != nil {
		return assemble.Result{}, err
	}
	named, err := r.namespacesInDomains(ctx, policies)
	if err != nil {
		return assemble.Result{}, err
	}
	unchecked := kube.OutlinesOf(policies)
	for _, name := range waiting {
		unchecked[name] = "the endpoints are not counted yet"
	}
	database := s.facts.mayHaveDatabase(s.pool)
	apart := whyApart(s.facts.Enforcers) != ""
	result := assemble.Document(assemble.Input{
		Pool: s.pool.Name, Policies: policies, Gateways: s.gateways(), Routes: s.routes(),
		Barred: rejected, Unchecked: unchecked, Endpoints: counts.ready, Domains: s.pool.Spec.Domains, Namespaces: named,
		Defaults: s.pool.Spec.Defaults, Protection: s.pool.Spec.Protection, Oldest: observe.OldestOf(s.pool, observed, r.applier.image),
		Previous: s.memory.document(), Cache: s.memory.compiled, Database: database && !apart, Paused: s.pool.Spec.LimitsPaused,
		Tables: &assemble.Tables{Database: database, Guests: hasGuests(s.pool, observed), Budgets: s.pool.Spec.Tables, AnyNamespace: !s.pool.BuiltByOperator()},
	})
	result.Document.ResumedAt = resumedAt(s.memory.document(), result.Document, r.now())
	if apart {
		pointToThePool(result.Outcomes, s.pool.Name)
	}
	return result, nil
}

// dropUndecided removes the results that the first poll of the enforcers may change, so that their status stays until then.
// It reports whether there were any.
func dropUndecided(results map[types.NamespacedName]poolcache.PolicyResult) bool {
	before := len(results)
	maps.DeleteFunc(results, func(_ types.NamespacedName, r poolcache.PolicyResult) bool {
		return r.Outcome.Reason == v1alpha1.ReasonEnforcersTooOld || r.Outcome.Warning != ""
	})
	return len(results) < before
}

// loadPublished reads the published document from the API server, once after a start of the
// manager. So the last valid version of a policy stays in force.
func (r *poolReconciler) loadPublished(ctx context.Context, pool types.NamespacedName, memory *poolMemory) error {
	if memory.loaded {
		return nil
	}
	published, err := r.publisher.load(ctx, pool)
	if _, ok := errors.AsType[*unreadableError](err); ok {
		logf.FromContext(ctx).Error(err, "Cannot read the published document. It is replaced, and invalid policies lose their last valid version")
	} else if err != nil {
		return err
	}
	memory.loaded = true
	memory.published = published
	return nil
}

// listPolicies returns the policies of a pool. They are part of the cache: do not change them.
func (r *poolReconciler) listPolicies(ctx context.Context, pool string) ([]v1alpha1.RateLimitPolicy, error) {
	var list v1alpha1.RateLimitPolicyList
	if err := r.client.List(ctx, &list, client.MatchingFields{kube.PoolField: pool}, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list the policies of the pool: %w", err)
	}
	return list.Items, nil
}

// publish stores a document in the ConfigMaps of a pool. It encodes the document only if it
// differs from the published one.
func (r *poolReconciler) publish(ctx context.Context, pool *v1alpha1.EnforcerPool, memory *poolMemory, document *policy.Document) error {
	want := memory.published
	if digests := document.Digests(); want == nil || want.digest != digests.Document {
		var err error
		if want, err = newPublication(client.ObjectKeyFromObject(pool), document, digests); err != nil {
			return err
		}
	}
	if err := r.publisher.publish(ctx, pool, want); err != nil {
		memory.loaded = false // some writes may have succeeded
		return err
	}
	if want != memory.published {
		memory.published = want
		memory.publishedAt = r.now()
		logf.FromContext(ctx).Info("Published", "digest", want.digest, "policies", len(document.Policies), "bytes", want.bytes)
	}
	return nil
}

// document returns the published document, or nil.
func (m *poolMemory) document() *policy.Document {
	if m.published == nil {
		return nil
	}
	return m.published.document
}

// publishInterval returns the shortest time between the last document and the next one.
func (m *poolMemory) publishInterval() time.Duration {
	if m.published == nil {
		return publishInterval
	}
	return publishInterval * time.Duration(max(1000, len(m.published.document.Policies))) / 1000
}

// policyResults returns the result of each policy.
func policyResults(policies []v1alpha1.RateLimitPolicy, assembled assemble.Result) map[types.NamespacedName]poolcache.PolicyResult {
	omitted := map[attach.Key]bool{}
	omittedBelow := map[string]string{} // one route of each Gateway
	for _, r := range assembled.Omitted {
		key := attach.Key{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}
		omitted[key] = true
		omittedBelow[r.Gateway] = key.String()
	}
	results := make(map[types.NamespacedName]poolcache.PolicyResult, len(policies))
	for i := range policies {
		p := &policies[i]
		name := client.ObjectKeyFromObject(p)
		result := poolcache.PolicyResult{UID: p.UID, Generation: p.Generation, Outcome: assembled.Outcomes[name]}
		if p.Spec.Table != nil {
			result.Table = types.NamespacedName{Namespace: p.Namespace, Name: p.Spec.Table.Name}
		}
		for _, t := range p.Spec.TargetRefs {
			if key := (attach.Key{Kind: string(t.Kind), Namespace: p.Namespace, Name: string(t.Name)}); omitted[key] {
				result.OmittedRoute = key.String()
			}
			target := policy.Target{Kind: string(t.Kind), Name: string(t.Name)}
			result.OmittedBelow = cmp.Or(result.OmittedBelow, omittedBelow[target.Key(p.Namespace)])
		}
		results[name] = result
	}
	return results
}

func newPoolResult(policies map[types.NamespacedName]poolcache.PolicyResult, memory *poolMemory, publishErr error) *poolcache.Result {
	r := &poolcache.Result{Policies: policies, Records: memory.records, Following: memory.following}
	if memory.published != nil {
		r.Digest = memory.published.digest
		r.Versions = memory.published.versions
	}
	if publishErr != nil {
		r.PublishError = publishErr.Error()
	}
	return r
}
