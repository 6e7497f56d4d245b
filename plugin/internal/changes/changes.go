// Package changes compares two versions of manifests, and finds the changes that reset counts or remove a limit.
package changes

import (
	"fmt"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// The values of Change.Effect.
const (
	reset    = "RESET"    // clients get a fresh quota
	removed  = "REMOVED"  // some or all requests are no longer limited
	unstored = "UNSTORED" // the stored counts are no longer used
	blocked  = "BLOCKED"  // the new policy is rejected until the old one is deleted
	bans     = "BANS"     // a client may be banned for what it was allowed to use
)

// Change is one harmful change of a limit or a pool.
type Change struct {
	Effect string `json:"effect"`
	Object string `json:"object"` // by its old name
	Cause  string `json:"cause"`
	Advice string `json:"advice"`
}

// Between returns the changes of pools, and then those of limits. The list is not nil.
func Between(old, next *source.Manifests, now time.Time) ([]Change, error) {
	before, err := limitsOf(old)
	if err != nil {
		return nil, err
	}
	after, err := limitsOf(next)
	if err != nil {
		return nil, err
	}
	found := append([]Change{}, ofPools(old.Pools, next.Pools)...)
	successors := findSuccessors(before, after)
	for _, l := range before {
		found = append(found, ofLimit(l, successors[l], now)...)
	}
	return found, nil
}

// limit is one version of a limit, with the defaults of its pool.
type limit struct {
	*policy.Limit
	policy     *policy.Policy
	compiled   *policy.CompiledLimit
	pool       string
	hasRecords bool
}

func (l *limit) String() string { return l.policy.String() + "/" + l.Name }

func limitsOf(m *source.Manifests) (all []*limit, _ error) {
	for _, d := range m.Documents {
		snapshot, err := policy.Compile(d)
		if err != nil {
			return nil, fmt.Errorf("the policies of the pool %s: %w", d.Pool, err)
		}
		records := snapshot.Records()
		for i := range d.Policies {
			p := &d.Policies[i]
			for j := range p.Limits {
				l := &p.Limits[j]
				compiled := snapshot.Limit(policy.Name{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name})
				all = append(all, &limit{Limit: l, policy: p, compiled: compiled, pool: d.Pool, hasRecords: records[compiled.ID].Kept})
			}
		}
	}
	return all, nil
}

// report collects the changes of one object.
type report struct {
	object  string
	changes []Change
}

func (r *report) add(effect, cause, advice string) {
	r.changes = append(r.changes, Change{Effect: effect, Object: r.object, Cause: cause, Advice: advice})
}
