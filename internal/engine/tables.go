package engine

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/lease"
)

// retryWithoutTable is when a client should try again if a table is missing.
const retryWithoutTable = limit.Second

// decideWithoutTable handles the matches whose lookup table this node has not loaded. For an Exact limit with onUnreachable:
// LocalShare, it calls admits to check this node's share, which all clients use together. If the share is used up, the match is
// denied as unavailable, and so is a refund whose client is unknown. Other matches are billed by the client's last known start
// day. For admits, pass lease.Node.TakeShare, or HasShare for a dry run.
func (e *core) decideWithoutTable(now limit.Instant, s *scratch, admits func(limit.Instant, *lease.Charge) bool) {
	for i := range s.matched {
		m := &s.matched[i]
		if !m.WithoutTable {
			continue
		}
		meter := &s.rules.Snapshot.Meters[m.Meter]
		c := lease.Charge{ID: estimate.ID{Limit: m.Limit}, Params: &meter.Params, Cost: max(1, m.Cost)}
		losesRefund := m.Cost < 0 && m.Unidentified
		hasShare := meter.Sharing == policy.Exact && meter.OnUnreachable == policy.LocalShare
		if losesRefund || (hasShare && !admits(now, &c)) {
			m.Quota = meter.Quota
			m.Unlimited = false
			m.Deny = true
			m.Unavailable = true
		} else if latest := e.records.LatestRule(now, m.Key); latest != nil {
			m.BillDay = uint8(latest.Params.StartDay())
		}
	}
}
