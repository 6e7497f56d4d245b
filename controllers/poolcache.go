package controllers

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// poolCache holds the last result and the last observation of each pool. The reconcilers and
// the collector exchange them here. It is empty after a start of the manager.
//
// Results and observations are immutable: a writer replaces them. A poolCache is safe for
// concurrent use.
type poolCache struct {
	mu    sync.Mutex
	pools map[string]poolState
	moves map[types.NamespacedName]move // the last one of each policy
	plan  *attach.Plan                  // the last one; empty before the first
}

// poolState is the cached state of a pool. Each part is nil until it is set for the first time.
type poolState struct {
	result      *poolResult
	observation *observation
}

// poolResult is the result of checking and publishing the policies of a pool.
type poolResult struct {
	policies     map[types.NamespacedName]policyResult
	digest       string         // of the published document; "" before the first
	versions     policyVersions // in the published document
	records      recordsByVersion
	following    map[types.NamespacedName]following
	publishError string // why the newest document is not published; "" if it is
	lacksStorage bool
}

// policyResult is the result of checking one generation of a policy.
type policyResult struct {
	uid        types.UID
	generation int64
	outcome    assemble.Outcome

	omittedRoute                         string // a target that does not fit into the document, or ""
	omittedBelow                         string // the same for a route of a targeted Gateway
	removedQuotas                        string // the warning about quotas that this policy may continue, or ""
	pause, suspendedBans, endedOverrides string // see noteIncident

	table types.NamespacedName // of spec.table; zero without one
}

// resultInputs is all that the status of a policy reads of a poolResult. The status is written again when it differs.
type resultInputs struct {
	policyResult

	version      policyVersion // in the published document
	records      []limitRecords
	following    following
	publishError string
	lacksStorage bool
}

// of returns the inputs of a policy.
func (r *poolResult) of(name types.NamespacedName) resultInputs {
	version := r.versions[name]
	return resultInputs{r.policies[name], version, r.records[version], r.following[name], r.publishError, r.lacksStorage}
}

func newPoolCache() *poolCache {
	return &poolCache{pools: map[string]poolState{}, moves: map[types.NamespacedName]move{}, plan: &attach.Plan{}}
}

// get returns the state of a pool.
func (c *poolCache) get(pool string) poolState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pools[pool]
}

// all returns the state of every pool by name.
func (c *poolCache) all() map[string]poolState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.pools)
}

// setResult stores the result of a pool, and returns the policies for which it differs from
// the previous one.
//
// setResult and setObservation compare and store under one lock. So the later of two concurrent
// calls sees the data of the other one, and no policy keeps an old status.
func (c *poolCache) setResult(pool string, next *poolResult) (changed []types.NamespacedName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.pools[pool]
	previous := state.result
	state.result = next
	c.pools[pool] = state

	for name := range next.policies {
		if previous == nil || !reflect.DeepEqual(previous.of(name), next.of(name)) {
			changed = append(changed, name)
		}
	}
	return changed
}

// setObservation stores an observation of a pool that has a result. It returns the policies with
// a new status, and the digest of the published document. It also reports whether the pool has a
// new status.
func (c *poolCache) setObservation(pool string, next *observation) (policies []types.NamespacedName, poolChanged bool, digest string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.pools[pool]
	if state.result == nil {
		return nil, false, ""
	}
	policies, poolChanged = changedStatuses(state.observation, next, state.result.policies)
	state.observation = next
	c.pools[pool] = state
	return policies, poolChanged, state.result.digest
}

// changedStatuses returns those of some policies whose inputs differ between two observations, and reports whether those of the
// pool differ. Before the first observation, last is nil, and all of them do.
func changedStatuses(last, next *observation, all map[types.NamespacedName]policyResult) (policies []types.NamespacedName, pool bool) {
	if last == nil {
		return slices.Collect(maps.Keys(all)), true
	}
	pool = !reflect.DeepEqual(last.poolInputs, next.poolInputs)
	var before, after []enforcerInputs
	for name, policy := range all {
		if pool { // otherwise the enforcers are the same for each policy
			before = last.enforcersOf(name, before[:0])
			after = next.enforcersOf(name, after[:0])
		}
		if !slices.Equal(before, after) || !reflect.DeepEqual(last.trafficOf(name, policy.uid, policy.table), next.trafficOf(name, policy.uid, policy.table)) {
			policies = append(policies, name)
		}
	}
	return policies, pool
}

// lastPlan returns the state of all Gateways and targets.
func (c *poolCache) lastPlan() *attach.Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.plan
}

// setPlan stores a plan, and returns the policies and the pools for which it differs from the previous one.
func (c *poolCache) setPlan(next *attach.Plan) (policies []types.NamespacedName, pools []string) {
	c.mu.Lock()
	previous := c.plan
	c.plan = next
	c.mu.Unlock()
	return changedKeys(previous.Policies, next.Policies), changedKeys(previous.Pools, next.Pools)
}

// changedKeys returns the keys of next whose values differ from those in previous.
func changedKeys[K comparable, V any](previous, next map[K]V) (keys []K) {
	for key, value := range next {
		if !reflect.DeepEqual(previous[key], value) {
			keys = append(keys, key)
		}
	}
	return keys
}

// setMove stores that a policy has left a pool.
func (c *poolCache) setMove(policy types.NamespacedName, m move) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moves[policy] = m
}

// movedFrom returns the pool that a policy left with this generation, or "".
func (c *poolCache) movedFrom(policy types.NamespacedName, uid types.UID, generation int64) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.moves[policy]; m.policy.uid == uid && m.policy.generation == generation {
		return m.from
	}
	return ""
}

// forgetMove removes the last move of a deleted policy.
func (c *poolCache) forgetMove(policy types.NamespacedName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.moves, policy)
}

// forget removes a deleted pool.
func (c *poolCache) forget(pool string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pools, pool)
}
