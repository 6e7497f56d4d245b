package account_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestRefillRepaysThePredictedUsageBeforeAChange(t *testing.T) {
	s := newStore(t, account.Options{})
	s.SetPool(3, delay)
	ref := meters(s, bucket(20, limit.Second, 20))[0]
	s.With(start, key(1), ref, true, func(c *estimate.Counter) {
		c.Receive(start, &estimate.Update{Level: 9, Rate: 16})
	})
	// Until now, 11 + 16 tokens are used, and 20 are refilled.
	now := start.Add(limit.Second)
	ref = s.SetMeters(now, []account.Meter{{Limit: 1, Params: bucket(40, limit.Second, 40)}})[0]
	if got := left(s, now, key(1), ref); got != 33 {
		t.Errorf("%d of 40 tokens are left, want 33", got)
	}
}
