package transport_test

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// quiet is a Node that only counts the frames it receives.
type quiet struct{ received int }

func (*quiet) Tick(limit.Instant, gossip.Outbox) limit.Span { return gossip.Idle }
func (q *quiet) Receive(limit.Instant, string, []byte, gossip.Outbox) error {
	q.received++
	return nil
}
func (*quiet) Flush(limit.Instant, gossip.Outbox) {}
