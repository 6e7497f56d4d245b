package record

import "testing"

func TestTheRecordsOfALargeTableAreEstimated(t *testing.T) {
	const many = 2 * maxCounted
	c := newCluster(t, 1, 2, goodLink)
	large := monthly(1000)
	small := NewRule(99, 0, monthly(5).Params, true)
	for i := range many {
		c.members[0].Add(c.Now(), keyOf(i), large, 1)
	}
	for i := range 100 {
		c.members[0].Add(c.Now(), keyOf(many+i), small, 1)
	}
	c.Run(2*sweepTime + sec)
	for _, m := range c.members {
		got := m.Counts()
		want := m.CountAll()
		if got[large.Limit] != want[large.Limit] || got[small.Limit] != want[small.Limit] || got[small.Limit].All != 100 {
			t.Errorf("the estimates are %v, want %v", got, want)
		}
	}
}
