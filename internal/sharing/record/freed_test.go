package record

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// bannedTrio is a trio whose client has used up a quota of 100, and is banned for six hours. All nodes know that.
type bannedTrio struct {
	*trio
	ban *Rule
}

func newBannedTrio(t *testing.T) bannedTrio {
	c := bannedTrio{trio: newTrio(t, monthly(100))}
	c.ban = NewBan(c.rule.Limit, 6*limit.Hour, 0)
	for _, m := range c.members {
		m.SetBans(Bans{c.rule.Limit: c.ban})
	}
	c.charge(c.third, 100)
	c.expectBanned("at first", true)
	return c
}

func (c bannedTrio) free() {
	c.owner.Reset(c.Now(), key, c.rule)
	c.owner.LiftBan(c.Now(), key, c.ban)
}

// expectBanned reads the copies directly, because Banned would refresh them.
func (c bannedTrio) expectBanned(when string, want bool) {
	c.t.Helper()
	for _, m := range c.running() {
		if got := m.used(banKey(key), c.ban) > 0; got != want {
			c.t.Errorf("%s, the client is banned at %s: %v, want %v", when, m.name, got, want)
		}
	}
}

func TestANodeThatWasAwayLearnsWhoWasFreed(t *testing.T) {
	absences := map[string]func(c bannedTrio){
		"stopped": func(c bannedTrio) {
			c.third.leave()
			c.Run(5 * sec)
			c.third = c.boot(c.third.name, c.third.disk)
			c.sendViews()
		},
		"cut off": func(c bannedTrio) { c.third.isolate(5 * sec) },
	}
	for absence, goAway := range absences {
		for name, tc := range map[string]struct {
			meanwhile func(bannedTrio)
			used      limit.Amount
			banned    bool
		}{
			"nothing":  {func(bannedTrio) {}, 100, true},
			"a reset":  {bannedTrio.free, 0, false},
			"a refund": {func(c bannedTrio) { c.owner.Add(c.Now(), key, c.rule, -95) }, 5, true},
		} {
			t.Run(absence+"/"+name, func(t *testing.T) {
				c := newBannedTrio(t)
				c.At(c.Now().Add(3*sec), func() { tc.meanwhile(c) })
				goAway(c)
				c.await("the node has joined", sec, func() bool { return c.third.Status().Joined })
				c.expectCount("when it has joined", c.third, tc.used)
				c.expectBanned("then", tc.banned)
			})
		}
	}
}

// The client's ban has ended, but its quota is still used up. So the next denial begins another ban.
func TestABanOfANodeThatIsCutOffCountsUnlessTheClientWasFreed(t *testing.T) {
	for name, freed := range map[string]bool{"freed": true, "not freed": false} {
		t.Run(name, func(t *testing.T) {
			c := newBannedTrio(t)
			c.ban = NewBan(c.rule.Limit, 10*sec, 0)
			for _, m := range c.members {
				m.SetBans(nil)
			}
			c.Run(10 * sec)
			if freed {
				c.At(c.Now().Add(2*sec), c.free)
			}
			c.At(c.Now().Add(4*sec), func() {
				if c.third.BanIfUsedUp(c.Now(), key, c.rule, c.ban, 1) == 0 {
					t.Error("the node that is cut off does not ban by its copy")
				}
			})
			c.third.isolate(5 * sec)
			c.Run(sec)
			for _, m := range c.members {
				if banned := m.Banned(c.Now(), key, c.ban) > 0; banned == freed {
					t.Errorf("the client is banned at %s: %v", m.name, banned)
				}
			}
		})
	}
}

// A hand-over sends bans first.
func TestAStaleCounterBeginsNoBanAfterItsBanWasLifted(t *testing.T) {
	c := newBannedTrio(t)
	c.owner.LiftBan(c.Now(), key, c.ban)
	c.Run(2 * liftedTime)
	if left := c.third.BanIfUsedUp(c.Now(), key, c.rule, c.ban, 1); left != 0 {
		t.Errorf("the usage from before the reset bans the client for %v", left.Duration())
	}
}

func TestAFreedClientIsBannedForNewUsage(t *testing.T) {
	c := newBannedTrio(t)
	c.free()
	c.Run(2 * liftedTime)
	c.expectBanned("after the reset", false)
	c.charge(c.third, 100)
	c.expectBanned("after further usage", true)
}
