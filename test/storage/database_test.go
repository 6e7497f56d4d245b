package storage

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	globalRate  = 100 // requests per second of each client, at all pools together
	globalQuota = 500
	poolQuota   = 20
)

const globalLimits = `  - {name: gossip, when: ["request.headers['x-api-key'] == 'gossip'"], rate: {requests: %[1]d, per: Month}, algorithm: FixedWindow, scope: Global}
  - {name: exact, when: ["request.headers['x-api-key'] == 'exact'"], rate: {requests: %[1]d, per: Month}, algorithm: FixedWindow, scope: Global, sharing: Exact}
  - {name: own, when: ["request.headers['x-api-key'] == 'own'"], rate: {requests: %[2]d, per: Month}, algorithm: FixedWindow, sharing: Exact}
`

// awaitUsage waits until sluice.usage has exactly these tokens. The keys are values of an expression of its columns.
func (p *pool) awaitUsage(url, key string, want map[string]int64) {
	p.t.Helper()
	ctx := p.t.Context()
	conn, err := pgx.Connect(ctx, url)
	p.must(err)
	defer conn.Close(ctx)
	p.must(p.stage.Eventually("the usage", func() error {
		var name string
		var tokens int64
		got := map[string]int64{}
		rows, _ := conn.Query(ctx, "SELECT "+key+", sum(tokens) FROM sluice.usage GROUP BY 1")
		_, err := pgx.ForEachRow(rows, []any{&name, &tokens}, func() error { got[name] = tokens; return nil })
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("the view has %v, want %v", got, want)
		}
		return err
	}))
}

// awaitSharing waits until each enforcer shares its Global limits with so many pools, its own included.
func (p *pool) awaitSharing(pools int) {
	p.t.Helper()
	p.must(p.enforcers.AwaitConnected())
	for _, e := range p.enforcers {
		p.must(p.stage.Eventually(e.Name+" to know the other pools", func() error {
			state, err := e.State()
			switch {
			case err != nil:
				return err
			case state.Storage == nil || state.Storage.Database == nil:
				return errors.New("it has no database")
			case len(state.Storage.Database.Pools) != pools:
				return fmt.Errorf("its state is %+v", *state.Storage.Database)
			}
			return nil
		}))
	}
}

// traveller is a client with a home region: the first pool gets 80 % of its requests.
type traveller struct {
	name           string
	sent, admitted int
}

// send sends requests at globalRate until so many have a decision. It returns the number of admitted ones.
func (c *traveller) send(pools []*pool, requests int) (admitted int) {
	next := time.NewTicker(time.Second / globalRate)
	defer next.Stop()
	for range requests {
		<-next.C
		p := pools[max(0, c.sent%10-7)]
		if p.decide(c.sent/10%poolSize, c.name) {
			admitted++
		}
		c.sent++
	}
	c.admitted += admitted
	return admitted
}

// decide repeats a request until an enforcer admits or denies it.
func (p *pool) decide(enforcer int, client string) (admitted bool) {
	err := p.stage.Eventually("a decision", func() error {
		_, err := check(p.enforcers[enforcer], client, 1)
		admitted = err == nil
		if errors.Is(err, errDenied) {
			return nil
		}
		return err
	})
	if err != nil {
		p.t.Error(err)
	}
	return admitted
}

// travel checks that the client can use its whole quota, and not much more.
func (c *traveller) travel(t *testing.T, pools []*pool) {
	const least = globalQuota * 99 / 100
	c.send(pools, globalQuota-2*globalRate)
	stalls := stall.Start()
	c.send(pools, 2*globalRate)
	usable := c.admitted
	if usable < least {
		stalls.Missed(t, "%s: %d of the first %d requests are admitted, want at least %d", c.name, usable, globalQuota, least)
	}
	for c.sent < 4*globalQuota { // until a second without an admission
		if c.send(pools, globalRate) == 0 {
			break
		}
	}
	t.Logf("%s: %d of the first %d requests are admitted, and %d in total; %v", c.name, usable, globalQuota, c.admitted, stalls.Stalls())
	// Pools admit beyond the quota until they receive each other's usage. That should take two seconds at most. If it
	// takes more than three, the count is wrong however the machine has stalled.
	const goal, most = globalQuota + 2*globalRate, globalQuota + 3*globalRate
	switch {
	case c.admitted < least || c.admitted > most:
		t.Errorf("%s: %d requests are admitted, want %d to %d", c.name, c.admitted, least, goal)
	case c.admitted > goal:
		stalls.Missed(t, "%s: %d requests are admitted, want at most %d", c.name, c.admitted, goal)
	}
}

func TestThreePoolsShareAQuota(t *testing.T) {
	suite.Only(t, suite.Timing)
	url := pgtest.Database(t)
	far := pgtest.NewProxy(t, url, 100*time.Millisecond)
	var pools []*pool
	for _, name := range []string{"eu", "us", "asia"} {
		pools = append(pools, launch(t, fmt.Sprintf(globalLimits, globalQuota, poolQuota), "", store{url: far.URL(), name: name}))
	}
	for _, p := range pools {
		p.awaitSharing(len(pools))
	}

	// Each pool uses half of its own quota early, so the others would have time to learn of that.
	want := map[string]int64{}
	for _, p := range pools {
		p.must(p.stage.Eventually("an admission", func() error {
			_, err := check(p.enforcers[0], "own", poolQuota/2)
			return err
		}))
	}
	travellers := []*traveller{{name: "gossip"}, {name: "exact"}}
	var all sync.WaitGroup
	for _, c := range travellers {
		all.Go(func() { c.travel(t, pools) })
	}
	all.Wait()
	for _, c := range travellers {
		want[c.name] = int64(c.admitted)
	}
	for _, p := range pools {
		p.must(p.stage.Eventually("the rest of the quota of pool "+p.store.name, func() error {
			_, err := check(p.enforcers[0], "own", poolQuota/2)
			return err
		}))
		if p.decide(0, "own") {
			t.Errorf("pool %s admits more than its own quota", p.store.name)
		}
		want[p.store.name+"/own"] = poolQuota
	}
	pools[0].awaitUsage(url, "concat_ws('/', pool, limit_name)", want)
}

func TestAPoolLearnsTheUsageOfAnother(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	limits := fmt.Sprintf(globalLimits, globalQuota, poolQuota)
	eu := launch(t, limits, "", store{url: url, name: "eu"})
	us := launch(t, limits, "", store{url: url, name: "us"})
	eu.awaitSharing(2)
	us.awaitSharing(2)
	for _, client := range []string{"own", "gossip"} {
		if !eu.decide(0, client) {
			t.Fatalf("the first request of %s is denied", client)
		}
	}
	us.awaitQuota(us.enforcers, "gossip", globalQuota-1)
	us.awaitQuota(us.enforcers[:1], "own", poolQuota)
}

func TestMoveFromVolumesToTheDatabase(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	u := startUpgrade(t, "")
	u.use()
	u.awaitCounts("on the volumes")

	u.stop()
	u.store.url = url
	u.store.name = "eu"
	u.restart()
	u.use()
	u.awaitUsage(url, "limit_name", u.used)

	u.store.volumes = false
	u.restart()
	u.awaitCounts("in the database")
	u.useUp()
	u.awaitUsage(url, "limit_name", u.used)
}
