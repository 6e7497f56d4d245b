package account_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

func TestFill(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, taken int
		reported     int64 // reported to the owner, in total
	}{
		"a node that is alone":         {1, 4, 0},
		"a node with unreported usage": {3, 1, -4},
		"a node that used all tokens":  {3, 5, 0},
		"a node without this counter":  {3, 0, -5},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, account.Options{})
			s.SetPool(c.nodes, delay)
			ref := meters(s, bucket(1, limit.Hour, 5))[0]
			for range c.taken {
				take(s, start, key(1), ref)
			}
			if !s.Fill(start, key(1), ref) || left(s, start, key(1), ref) != 5 {
				t.Errorf("%d left, want 5", left(s, start, key(1), ref))
			}
			var reported []int64
			s.Changed(start, 1000, func(c *estimate.Counter) bool {
				c.Settle(start)
				if c.Due(start) {
					reported = append(reported, c.Report(start).Used)
				}
				return true
			})
			if alone := c.nodes == 1; alone && len(reported) > 0 || !alone && (len(reported) != 1 || reported[0] != c.reported) {
				t.Errorf("the owner received %d, want %d", reported, c.reported)
			}
			if u := usage(s, 1); u.Admitted != int64(c.taken) || u.Limited != 0 {
				t.Errorf("usage %+v: a refund must not change it", u)
			}
			for range 5 {
				if !take(s, start, key(1), ref) {
					t.Fatal("a full counter denies")
				}
			}
			if take(s, start, key(1), ref) {
				t.Error("a counter had more tokens than its burst")
			}
		})
	}
	s := newStore(t, account.Options{})
	if s.Fill(start, key(1), 7) {
		t.Error("Fill() = true for an unknown meter")
	}
}
