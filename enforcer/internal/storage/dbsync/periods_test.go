package dbsync

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// No checkpoint replaces the day's rows while the pool is down, so they must not expire with their day.
func TestUsageThatAnEditCarriesOverSurvivesALongStop(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	s := newShop(t, 0)
	l := policy.Limit{Name: "edited", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: quota, Per: "Day"}}
	s.setLimits(l)
	s.spend(l, "alice", 25)
	s.sync()

	s.pass(time.Hour)
	l.Rate.Per = "Month"
	s.setLimits(l)
	s.sync()

	s.Close()
	s.clock = s.clock.AddDate(0, 0, 5)
	s.start()
	s.setLimits(l)
	if used := s.spend(l, "alice", 0); used != 25 {
		t.Errorf("%d tokens are used, want 25", used)
	}
}

// The row that ends the period early must stay as long as the rows before it.
func TestARestartBringsNoEndedUsageBack(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	s := newShop(t, 0)
	for _, step := range []struct {
		day, lasts int
		cost       int64
	}{{day: 28, cost: 210}, {day: 2, lasts: 4}, {day: 26}} {
		s.terms[0].day = step.day
		s.storeRows()
		s.pass(time.Minute)
		s.send(quiet(0), 0, step.cost)
		s.send(busy(0), 0, step.cost)
		s.sync()
		s.clock = s.clock.AddDate(0, 0, step.lasts)
	}
	s.restart()
}
