package account_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// refundAll refunds 150 tokens to each of n clients that the store does not know.
func refundAll(s *account.Store, ref account.Ref, n uint64) {
	for i := range n {
		s.Charge(start, []account.Charge{{Key: key(1_000_000 + i), Meter: ref, Cost: -150}})
	}
}

func TestARefundWithoutACounterIsReported(t *testing.T) {
	s, ref := pooled(t, account.Options{})
	refundAll(s, ref, 1)
	var reported int64
	s.Changed(start, 10, func(c *estimate.Counter) bool {
		reported += c.Report(start).Used
		return false
	})
	if reported != -150 {
		t.Errorf("%d tokens are reported, want -150", reported)
	}
}

func TestARefundCreatesNoCounterOnASingleNode(t *testing.T) {
	s := newStore(t, account.Options{})
	refundAll(s, meters(s, bucket(1000, limit.Hour, 1000))[0], 1)
	if got := s.Stats().Keys; got != 0 {
		t.Errorf("%d counters, want none", got)
	}
}

func TestRefundsEvictNoCounter(t *testing.T) {
	s, ref := pooled(t, account.Options{MaxKeys: 1024, Shards: 1})
	for i := range uint64(1000) {
		take(s, start, key(i), ref)
	}
	refundAll(s, ref, 5000)
	if got := s.Stats().Evicted; got != 0 {
		t.Errorf("%d counters were evicted", got)
	}
}

// A counter that cannot be shared would admit its whole quota at each node.
func TestRefundsLeaveRoomToShareUsage(t *testing.T) {
	s, ref := pooled(t, account.Options{MaxKeys: 4096, Shards: 1})
	refundAll(s, ref, 3000)
	before := s.Shared()
	takeN(s, start, key(1), ref, 20)
	if s.Shared() != before+1 {
		t.Errorf("usage is not shared beside %d refunds", before)
	}
}
