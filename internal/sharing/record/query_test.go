package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

const noBalance = -1

// usedUpCluster returns the nodes of a settled pool by their roles. The client has used its 10 tokens.
func usedUpCluster(t *testing.T, nodes int) (*cluster, []*member) {
	c := newCluster(t, 1, nodes, goodLink)
	all := c.roles(key)
	all[0].Add(c.Now(), key, exact(monthly(10)), 10)
	c.Run(stableTime + sec)
	return c, all
}

func (c *cluster) expectBalance(when string, m *member, want limit.Amount) {
	c.t.Helper()
	q := m.FetchComplete(c.Now(), key, nil)
	c.await("the Query has ended", sec, func() bool { return q.Result() != Waiting })
	got := limit.Amount(noBalance)
	if q.Result() == Done {
		got = m.Balance(c.Now(), key, exact(monthly(10))).Used
	}
	if got != want {
		c.t.Errorf("%s, the balance is %d, want %d", when, got, want)
	}
}

func TestABalanceDoesNotTrustAKeeperBeforeItsHandOver(t *testing.T) {
	c, all := usedUpCluster(t, 3)
	all[0].crash()
	c.Split([]string{all[1].name})
	c.Run(detection + moment)
	c.expectBalance("while the old backup is silent", all[2], noBalance)
	c.Heal()
	c.expectBalance("once it answers", all[2], 10)
}

func TestABalanceNeedsOnlyOneKeeper(t *testing.T) {
	for crashes := range 2 {
		c, all := usedUpCluster(t, 3)
		all[crashes].crash()
		c.expectBalance("right after a crash", all[2], 10)
		c.Run(detection)
		c.expectBalance("in the next view", all[2], 10)
	}
}

func TestThereIsNoBalanceWithoutBothKeepers(t *testing.T) {
	c, all := usedUpCluster(t, 5)
	c.Split([]string{all[0].name, all[1].name})
	for _, m := range all[:2] {
		m.side = 1
		c.sendViews()
		c.Run(moment)
	}
	c.expectBalance("in the majority", all[4], noBalance)
	all[1].side = 0
	c.Heal()
	c.sendViews()
	c.expectBalance("after one has returned", all[4], 10)
}
