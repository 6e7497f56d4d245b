package observe

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/internal/recent"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Shares returns the sampled clients of all capacities.
func (o *Observer) Shares() *inspect.Shares {
	out, snapshot := &inspect.Shares{Clients: []inspect.Share{}}, o.engine.Snapshot()
	for _, b := range o.Busiest(math.MaxInt) {
		l := snapshot.Limit(policy.Name(b.Name))
		if l == nil || !l.Quota.FairShare {
			continue
		}
		if e, _ := l.Override(b.Key); e.Deny || e.Unlimited {
			continue
		}
		at, _ := l.OverrideAt(b.Key)
		class := snapshot.Meters[l.Meter].Fair.Classes[at+1]
		share := inspect.Share{Client: b.Client, Weight: class.Weight, Minimum: class.Minimum, Asked: b.PerSecond, Denied: b.Denied}
		share.Key = recent.Shown(b.Key)
		if at >= 0 {
			share.Override = &at
		}
		out.Clients = append(out.Clients, share)
	}
	return out
}
