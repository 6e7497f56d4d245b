package observe

import (
	"math"

	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// namedClients is the number of clients that Shares returns of a limit that is no capacity. A client that
// is among the busiest of a pool is among these on most of its enforcers.
const namedClients = 20

// Shares returns the sampled clients of all capacities, and then the busiest ones of other limits with
// keyVisibility: Plain.
func (o *Observer) Shares() *inspect.Shares {
	snapshot := o.engine.Snapshot()
	limits, listed := map[inspect.Name]*policy.CompiledLimit{}, map[inspect.Name]int{}
	shares, named := []inspect.Share{}, []inspect.Share{}
	for _, b := range o.Busiest(math.MaxInt) {
		l, known := limits[b.Name]
		if !known {
			l = snapshot.Limit(policy.Name(b.Name))
			limits[b.Name] = l
		}
		if l == nil {
			continue
		}
		share := inspect.Share{Client: b.Client, PlainKey: b.PlainKey(l.PlainKey), Asked: b.PerSecond, Denied: b.Denied}
		share.Key = b.ShownKey()
		if !l.Quota.FairShare {
			if share.PlainKey != nil && listed[b.Name] < namedClients {
				listed[b.Name]++
				named = append(named, share)
			}
			continue
		}
		if e, _ := l.Override(b.Key); e.Deny || e.Unlimited {
			continue
		}
		at, _ := l.OverrideAt(b.Key)
		class := snapshot.Meters[l.Meter].Fair.Classes[at+1]
		share.Weight, share.Minimum = class.Weight, class.Minimum
		if at >= 0 {
			share.Override = &at
		}
		shares = append(shares, share)
	}
	return &inspect.Shares{Clients: append(shares, named...)}
}
