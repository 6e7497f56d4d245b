package observe

import (
	"crypto/sha256"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	// namedClients is the number of clients that Shares returns of a limit that is not a capacity. A client that
	// is among the busiest of a pool is among these on most of its enforcers.
	namedClients = 20

	// queuedClients is the number of clients in each of the Queues.
	queuedClients = 100
)

// Shares returns the Queues, the sampled clients of all capacities and queues, and then the busiest ones of other
// limits with keyVisibility: Plain.
func (o *Observer) Shares() *inspect.Shares {
	snapshot := o.engine.Snapshot()
	limits := map[inspect.Name]*policy.CompiledLimit{}
	listed := map[inspect.Name]int{}
	shares := []inspect.Share{}
	named := []inspect.Share{}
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
		if hasQueue(snapshot, l) && !b.IsCut() {
			if c, _, ok := o.engine.Look(o.now(), policy.Name(b.Name), b.Key); ok && !c.Deny && !c.Unlimited {
				share.CounterID = counterID(c.Key)
			}
		}
		if !l.Quota.FairShare && share.CounterID == "" {
			if share.PlainKey != nil && listed[b.Name] < namedClients {
				listed[b.Name]++
				named = append(named, share)
			}
			continue
		}
		if chosen := chosenFor(l, &b); !chosen.Uncounted {
			setOverride(&share, &snapshot.Meters[l.Meter], chosen.Override)
			shares = append(shares, share)
		}
	}
	return &inspect.Shares{Clients: append(shares, named...), Queues: o.Queues()}
}

// chosenFor returns the override of a client. It prefers the key to the sample, which may be older than the policy.
func chosenFor(l *policy.CompiledLimit, b *recent.Busy) recent.Chosen {
	if l.DependsOnRequest() {
		return b.Latest
	}
	e, _ := l.Override(b.Key)
	at, _ := l.OverrideAt(b.Key)
	return recent.Chosen{Override: at, Uncounted: e.Deny || e.Unlimited}
}

// Queues returns all limits with wait and with inFlight or FairShare, with the clients whose counters this enforcer owns.
func (o *Observer) Queues() (all []inspect.Queue) {
	snapshot := o.engine.Snapshot()
	if snapshot == nil {
		return nil
	}
	for i := range snapshot.Document.Policies {
		p := &snapshot.Document.Policies[i]
		for j := range p.Limits {
			if p.Limits[j].Wait == nil {
				continue
			}
			name := inspect.Name{Namespace: p.Namespace, Policy: p.Name, Limit: p.Limits[j].Name}
			if l := snapshot.Limit(policy.Name(name)); l != nil && hasQueue(snapshot, l) {
				all = append(all, o.queueOf(name, &snapshot.Meters[l.Meter]))
			}
		}
	}
	return all
}

func (o *Observer) queueOf(name inspect.Name, meter *policy.Meter) inspect.Queue {
	q := inspect.Queue{Name: name, Clients: []inspect.Share{}}
	for _, c := range o.engine.SlotClients(o.now(), meter.Limit, queuedClients) {
		share := inspect.Share{
			Client: inspect.Client{Name: name}, CounterID: counterID(c.Key),
			Slots: c.InUse, Waiting: c.Waiting, WaitSeconds: c.Wait.Duration().Seconds(),
		}
		setOverride(&share, meter, int(c.Variant)-1)
		q.Clients = append(q.Clients, share)
	}
	return q
}

func hasQueue(s *policy.Snapshot, l *policy.CompiledLimit) bool {
	meter := &s.Meters[l.Meter]
	return meter.Waits && (meter.InFlight || meter.Fair != nil)
}

// counterID returns inspect.Share.CounterID. It hashes the key again, because the key decides where a client's counter
// is kept, and clients must not learn that.
func counterID(key limit.Key) string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Append(nil, key.Hi, key.Lo)))
}

// setOverride describes the override with an index, or with -1 the limit itself. A slot can be older than the policy,
// so the override may no longer exist.
func setOverride(share *inspect.Share, meter *policy.Meter, at int) {
	if at >= 0 {
		share.Override = &at
	}
	if meter.Fair != nil && at+1 < len(meter.Fair.Classes) {
		class := meter.Fair.Classes[at+1]
		share.Weight = class.Weight
		share.Minimum = class.Minimum
	}
}
