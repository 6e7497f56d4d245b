package engine

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file passes the levels of counters without records to the storage, and merges stored ones. It needs Options.KeepLevels.

// levelList collects changes of counters for the storage. Counters with the same rate share one record.Rule.
type levelList struct {
	now     limit.Instant
	rules   map[levelRule]*record.Rule
	changes []record.LevelChange
}

type levelRule struct {
	params  *decide.Params
	limit   uint64
	variant uint16
}

func (l *levelList) add(id estimate.ID, p *decide.Params, exact bool, c record.LevelChange) {
	k := levelRule{p, id.Limit, id.Variant}
	if l.rules[k] == nil {
		l.rules[k] = record.NewRule(id.Limit, id.Variant, *p, exact)
	}
	c.Key = id.Key
	c.Rule = l.rules[k]
	c.At = l.now
	l.changes = append(l.changes, c)
}

// Scope says which counters Changes returns.
type Scope uint8

// The scopes.
const (
	ChangedLevels Scope = iota // the levels that have changed since the last call
	AllLevels
	OwnCharges // the tokens used at this node since the last call, instead of levels
)

// Changes is what a storage has to write for the counters without records, and for the holds.
type Changes struct {
	Levels []record.LevelChange
	Holds  []HoldChange
}

// HoldChange is a hold that has changed. Its Value is for RestoreHold, or nil if the hold should be deleted from storage.
type HoldChange struct {
	ID    hold.ID
	Value []byte
}

// Changes returns what has changed since its last call, for a storage whose keys are hashed with seed. It returns false if the
// pool has another seed by now, so that the engine has emptied its counters.
func (e Storage) Changes(now limit.Instant, seed gossip.Seed, scope Scope) (c Changes, ok bool) {
	if e.Seed() != seed {
		return Changes{}, false
	}
	if scope == OwnCharges {
		c.Levels = e.takeCharges(now)
	} else {
		c.Levels = e.takeLevels(now, scope == AllLevels)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.gossip.Seed() != seed {
		return Changes{}, false
	}
	e.holds.TakeChanges(now, func(id hold.ID, value []byte) { c.Holds = append(c.Holds, HoldChange{id, slices.Clone(value)}) })
	return c, true
}

// takeLevels returns the levels that have changed since its last call, or with all set, every one.
func (e *core) takeLevels(now limit.Instant, all bool) []record.LevelChange {
	l := levelList{now: now, rules: map[levelRule]*record.Rule{}}
	e.store.TakeSamples(now, all, func(s account.Sample) {
		c := record.LevelChange{Level: record.Level{State: s.State, Unshared: float64(s.Unreported), Local: s.Local}}
		if s.Known {
			c.Source = record.Known
		}
		l.add(s.ID, s.Params, false, c)
	})
	source := record.AtOwner
	if e.Minority() { // a copy may come from an owner that lacks the stored level
		source = record.Estimated
	}
	e.lease.TakeLevels(now, all, func(id estimate.ID, p *decide.Params, s decide.State) {
		l.add(id, p, true, record.LevelChange{Level: record.Level{State: s}, Source: source})
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.TakeLevels(now, all, func(id estimate.ID, p *decide.Params, s decide.State) {
		l.add(id, p, false, record.LevelChange{Level: record.Level{State: s}, Source: record.AtOwner})
	})
	return l.changes
}

// takeCharges returns what clients have used at this node since the last call of this method or of takeLevels.
func (e *core) takeCharges(now limit.Instant) []record.LevelChange {
	l := levelList{now: now, rules: map[levelRule]*record.Rule{}}
	rules := e.meters.rules()
	e.store.TakeOwn(func(o *account.Own) {
		ref, _ := e.store.Ref(o.Limit, o.Variant)
		m := rules.ByRef[ref]
		c := record.LevelChange{Level: record.Level{Unshared: float64(o.Tokens)}, Source: record.Charged, Used: o.Used}
		if local := m != nil && m.Sharing == policy.Local; local || o.Filled {
			c = record.LevelChange{Level: record.Level{State: o.Params.Debit(decide.State{}, now, o.Used), Local: local}, Source: record.Known}
		}
		l.add(estimate.ID{Key: o.Key, Limit: o.Limit, Variant: o.Variant}, o.Params, m != nil && m.Sharing == policy.Exact, c)
	})
	return l.changes
}

// StoredRule returns the rate that now applies to a counter loaded from storage, given its limit ID and variant. The rule is nil
// if the limit is gone or now counts slots. local is true if the counter is private to this node.
func (e Storage) StoredRule(now limit.Instant, id uint64, variant uint16) (rule *record.Rule, local bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	current, ref, ok := e.meters.storedMeterLocked(now, estimate.ID{Limit: id, Variant: variant})
	m := e.meters.rules().ByRef[ref]
	countsSlots := m != nil && m.InFlight
	if !ok || countsSlots {
		return nil, false
	}
	params, _ := e.store.Rule(ref)
	return record.NewRule(current.Limit, current.Variant, *params, m != nil && m.Sharing == policy.Exact), e.store.Local(ref)
}

// MergeLevel restores a counter without a record from storage: the counter takes level l if l has fewer tokens left. It is
// safe to repeat, at any node. In a minority partition, the level of an Exact counter does not reach its owner.
func (e Storage) MergeLevel(now limit.Instant, key limit.Key, l *record.Level) {
	e.mu.Lock()
	defer e.mu.Unlock()
	id, ref, ok := e.meters.storedMeterLocked(now, e.meters.counterOf(key, l.Rule))
	if !ok || l.Rule.Params.IdleAt(l.State) <= now {
		return
	}
	params, _ := e.store.Rule(ref)
	state := decide.Rescale(l.State, now, &l.Rule.Params, params)
	if m := e.meters.rules().ByRef[ref]; m != nil && m.Sharing == policy.Exact {
		e.lease.Raise(now, id, &m.Params, state)
	} else {
		e.store.Raise(now, key, ref, state)
	}
}

// OwnsLevel reports whether this node is the owner of a counter without a record.
func (e Inspector) OwnsLevel(key limit.Key, rule *record.Rule) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.protocols.view
	owner, _ := v.Ring().Owner(key)
	if rule.Exact {
		owner, _ = v.Table().Owner(key)
	}
	return owner == pool.Self || len(v.Peers) == 0
}

// AwaitVolumes tells a restarting node how many enforcers with volumes its pool had, so that it waits for their stored
// counts. Outlived means that the pool went on without this node. Call it before the first SetView, and VolumeLoaded afterwards.
func (e Storage) AwaitVolumes(enforcers int, outlived bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.AwaitVolumes(enforcers, outlived)
}

// AwaitCheckpoint tells a starting node that its pool may have usage in a checkpoint. Call it before the first SetView, and
// VolumeLoaded afterwards.
func (e Storage) AwaitCheckpoint() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.AwaitCheckpoint()
}

// AwaitedVolumes reports whether the pool waits for this node's own volume or checkpoint, and whether it waits for any. It does
// not wait for a node that has found it running.
func (e Storage) AwaitedVolumes() (own, some bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gossip.AwaitedVolumes()
}

// ResumeSeed gives the pool the hash seed of its checkpoint, unless this node has found it running or has usage of its own.
func (e Storage) ResumeSeed(now limit.Instant, seed match.Seed) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.records.Len() == 0 {
		e.gossip.ResumeSeed(now, seed)
		e.updateViewLocked(now)
		e.requestTick()
	}
}

// VolumeLoaded tells the node that the counts on its own volume are loaded. After AwaitVolumes, it may still wait for those
// of other enforcers.
func (e Storage) VolumeLoaded(now limit.Instant) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gossip.VolumeLoaded(now)
	e.updateViewLocked(now)
	e.requestTick()
}
