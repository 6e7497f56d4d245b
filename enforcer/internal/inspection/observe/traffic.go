package observe

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// The bounds for the Gateways of one target, whose names come from callers. A policy's status has at most 16 ancestors.
const maxGateways, maxGatewayName = 16, 63 + 1 + 253

// traffic notes the targets for which requests have arrived. It has only targets of policies in force, which bounds its size.
// It is safe for concurrent use. The zero value is ready.
type traffic struct {
	mu      sync.RWMutex
	targets map[string][]report.Traffic // by key, one for each Gateway; guarded by mu
	pruned  string                      // digest of the document at the last pruning; guarded by mu
}

// add notes a request with the domain of a route. Only the first one for a target and a Gateway allocates memory.
func (t *traffic) add(s *policy.Snapshot, domain string) {
	for gateway := range request.RouteGateways(domain) {
		t.addThrough(s, domain, gateway)
	}
}

func (t *traffic) addThrough(s *policy.Snapshot, domain, gateway string) {
	if s == nil || len(gateway) > maxGatewayName || len(s.Document.Gateways) > 0 && !s.HasGateway(gateway) {
		return
	}
	for target := range s.Targets(domain) {
		t.mu.RLock()
		isNew := t.isNewLocked(target.Key, gateway)
		t.mu.RUnlock()
		if isNew && (target.Kind != request.Gateway || target.Key == gateway) {
			t.insert(s, target, gateway)
		}
	}
}

func (t *traffic) isNewLocked(key, gateway string) bool {
	known := t.targets[key]
	return len(known) < maxGateways && !slices.ContainsFunc(known, func(k report.Traffic) bool { return k.Gateway == gateway })
}

func (t *traffic) insert(s *policy.Snapshot, target *policy.Attached, gateway string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pruneLocked(s)
	if t.isNewLocked(target.Key, gateway) {
		t.targets[target.Key] = append(t.targets[target.Key], report.Traffic{
			Gateway: strings.Clone(gateway), Kind: target.Kind, Namespace: target.Namespace, Name: target.Name, Rule: target.Rule,
		})
	}
}

// pruneLocked forgets the targets that no policy names any longer.
func (t *traffic) pruneLocked(s *policy.Snapshot) {
	if t.targets == nil {
		t.targets = map[string][]report.Traffic{}
	}
	if t.pruned != s.Digest {
		t.pruned = s.Digest
		maps.DeleteFunc(t.targets, func(key string, _ []report.Traffic) bool { return !s.HasTarget(key) })
	}
}

// Traffic returns the targets for which requests have arrived, in any order.
func (o *Observer) Traffic() (all []report.Traffic) {
	s := o.engine.Snapshot()
	t := &o.traffic
	if s == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pruneLocked(s)
	for _, known := range t.targets {
		all = append(all, known...)
	}
	return all
}
