package poolcache

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/attach"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// Cache holds the last result and the last observation of each pool. The reconcilers and
// the collector exchange them here. It is empty after a start of the manager.
//
// Results and observations are immutable: a writer replaces them. A Cache is safe for
// concurrent use.
type Cache struct {
	mu    sync.Mutex
	pools map[string]State
	moves map[types.NamespacedName]Move // the last one of each policy
	plan  *attach.Plan                  // the last one; empty before the first
}

// State is the cached state of a pool. Each part is nil until it is set for the first time.
type State struct {
	Result      *Result
	Observation *observe.Observation
}

// Result is the result of checking and publishing the policies of a pool.
type Result struct {
	Policies     map[types.NamespacedName]PolicyResult
	Digest       string                 // of the published document; "" before the first
	Versions     observe.PolicyVersions // in the published document
	Records      RecordsByVersion
	Following    map[types.NamespacedName]Following
	PublishError string // why the newest document is not published; "" if it is
	LacksStorage bool
	OpenToPods   bool // every pod may charge the pool
}

// PolicyResult is the result of checking one generation of a policy.
type PolicyResult struct {
	UID        types.UID
	Generation int64
	Outcome    assemble.Outcome

	OmittedRoute                         string // a target that does not fit into the document, or ""
	OmittedBelow                         string // the same for a route of a targeted Gateway
	RemovedQuotas                        string // the warning about quotas that this policy may continue, or ""
	Pause, SuspendedBans, EndedOverrides string // see noteIncident

	Table types.NamespacedName // of spec.table; zero without one
}

// ResultInputs is all that the status of a policy reads of a Result. The status is written again when it differs.
type ResultInputs struct {
	PolicyResult

	Version      observe.PolicyVersion // in the published document
	Records      []LimitRecords
	Following    Following
	PublishError string
	LacksStorage bool
	OpenToPods   bool
}

// Of returns the inputs of a policy.
func (r *Result) Of(name types.NamespacedName) ResultInputs {
	version := r.Versions[name]
	return ResultInputs{r.Policies[name], version, r.Records[version], r.Following[name], r.PublishError, r.LacksStorage, r.OpenToPods}
}

// New returns an empty Cache.
func New() *Cache {
	return &Cache{pools: map[string]State{}, moves: map[types.NamespacedName]Move{}, plan: &attach.Plan{}}
}

// Get returns the state of a pool.
func (c *Cache) Get(pool string) State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pools[pool]
}

// All returns the state of every pool by name.
func (c *Cache) All() map[string]State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.pools)
}

// SetResult stores the result of a pool, and returns the policies for which it differs from
// the previous one.
//
// SetResult and SetObservation compare and store under one lock. So the later of two concurrent
// calls sees the data of the other one, and no policy keeps an old status.
func (c *Cache) SetResult(pool string, next *Result) (changed []types.NamespacedName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.pools[pool]
	previous := state.Result
	state.Result = next
	c.pools[pool] = state

	for name := range next.Policies {
		if previous == nil || !reflect.DeepEqual(previous.Of(name), next.Of(name)) {
			changed = append(changed, name)
		}
	}
	return changed
}

// SetObservation stores an observation of a pool that has a result. It returns the policies with
// a new status, and the digest of the published document. It also reports whether the pool has a
// new status.
func (c *Cache) SetObservation(pool string, next *observe.Observation) (policies []types.NamespacedName, poolChanged bool, digest string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.pools[pool]
	if state.Result == nil {
		return nil, false, ""
	}
	policies, poolChanged = ChangedStatuses(state.Observation, next, state.Result.Policies)
	state.Observation = next
	c.pools[pool] = state
	return policies, poolChanged, state.Result.Digest
}

// ChangedStatuses returns those of some policies whose inputs differ between two observations, and reports whether those of the
// pool differ. Before the first observation, last is nil, and all of them do.
func ChangedStatuses(last, next *observe.Observation, all map[types.NamespacedName]PolicyResult) (policies []types.NamespacedName, pool bool) {
	if last == nil {
		return slices.Collect(maps.Keys(all)), true
	}
	pool = !reflect.DeepEqual(last.PoolInputs, next.PoolInputs)
	var before, after []observe.EnforcerInputs
	for name, policy := range all {
		if pool { // otherwise the enforcers are the same for each policy
			before = last.EnforcersOf(name, before[:0])
			after = next.EnforcersOf(name, after[:0])
		}
		if !slices.Equal(before, after) || !reflect.DeepEqual(last.TrafficOf(name, policy.UID, policy.Table), next.TrafficOf(name, policy.UID, policy.Table)) {
			policies = append(policies, name)
		}
	}
	return policies, pool
}

// LastPlan returns the state of all Gateways and targets.
func (c *Cache) LastPlan() *attach.Plan {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.plan
}

// SetPlan stores a plan, and returns the policies and the pools for which it differs from the previous one.
func (c *Cache) SetPlan(next *attach.Plan) (policies []types.NamespacedName, pools []string) {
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

// SetMove stores that a policy has left a pool.
func (c *Cache) SetMove(policy types.NamespacedName, m Move) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moves[policy] = m
}

// MovedFrom returns the pool that a policy left with this generation, or "".
func (c *Cache) MovedFrom(policy types.NamespacedName, uid types.UID, generation int64) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.moves[policy]; m.Policy.UID == uid && m.Policy.Generation == generation {
		return m.From
	}
	return ""
}

// ForgetMove removes the last move of a deleted policy.
func (c *Cache) ForgetMove(policy types.NamespacedName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.moves, policy)
}

// Forget removes a deleted pool.
func (c *Cache) Forget(pool string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pools, pool)
}

// HasConflictIn reports whether a policy was rejected for a domain that is named after a namespace. The result may be nil.
func (r *Result) HasConflictIn(namespace string) bool {
	if r == nil {
		return false
	}
	for _, p := range r.Policies {
		if p.Outcome.Reason == v1alpha1.ReasonDomainConflict && assemble.NamespaceIn(p.Outcome.Domain) == namespace {
			return true
		}
	}
	return false
}
