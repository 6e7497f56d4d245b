package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

const quotaWithCredits = `  - name: yearly
    key: ["row['org']"]
    algorithm: FixedWindow
    onUnreachable: Deny
    rate: {requests: 1000, per: Year}
    credits: {bought: "int(row['bought'])"}
  table: {name: customers, key: "request.headers['x-api-key']"}
`

// startWithCredits starts a pool whose client "ann" has a quota of 1,000 and 500 credits.
func startWithCredits(t *testing.T, s store) *pool {
	t.Helper()
	s.table = filepath.Join(t.TempDir(), "customers.csv")
	if err := os.WriteFile(s.table, []byte("key,org,bought\nann,acme,500\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := launch(t, quotaWithCredits, "", s)
	p.must(p.enforcers.AwaitConnected())
	return p
}

// awaitBalances waits until each enforcer knows how much of the quota and of the credits is used.
func (p *pool) awaitBalances(quota, credits int64) {
	p.t.Helper()
	for _, e := range p.enforcers {
		p.must(p.stage.Eventually("the balances", func() error {
			a, err := post(e, "/v1/balance/web", `{"headers":{"x-api-key":"ann"}}`)
			if err == nil && (a.Limits[0].Used != quota || a.Limits[1].Used != credits) {
				err = fmt.Errorf("%s has %+v, want %d and %d", e.Name, a.Limits, quota, credits)
			}
			return err
		}))
	}
}

// pay lets "ann" spend some tokens at once.
func (p *pool) pay(cost int) {
	p.t.Helper()
	p.must(p.stage.Eventually("a payment", func() error {
		_, err := check(p.enforcers[0], "ann", cost)
		return err
	}))
}

// command runs the plugin with some typed input, and checks that its output or error has each of the texts.
func (p *pool) command(c plugin.Command, typed string, wanted ...string) {
	p.t.Helper()
	var out strings.Builder
	o := plugin.Options{Out: &out, Err: &out, In: strings.NewReader(typed), InTerminal: typed != ""}
	for _, e := range p.enforcers {
		o.Enforcers = append(o.Enforcers, "http://"+e.Admin)
	}
	err := plugin.Run(p.t.Context(), o, c)
	got := strings.Join(strings.Fields(fmt.Sprint(out.String(), " error: ", err)), " ")
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			p.t.Fatalf("%T: %s\nwant %s", c, got, want)
		}
	}
}

func TestTwelveCallersGetTheQuotaAndTheCreditsThroughARollout(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	p := startWithCredits(t, store{url: pgtest.Database(t), name: "eu"})
	var admitted atomic.Int64
	var serving [poolSize]sync.RWMutex // a caller holds it during a call, so that each call has an answer
	var due atomic.Int64               // how many requests the callers may have got by now
	var callers sync.WaitGroup
	more := make(chan struct{})
	for caller := range 12 {
		callers.Go(func() {
			for range more {
				for n := caller; admitted.Load() < due.Load(); n++ {
					if !serving[n%poolSize].TryRLock() {
						continue
					}
					_, err := check(p.enforcers[n%poolSize], "ann", 1)
					serving[n%poolSize].RUnlock()
					if err == nil {
						admitted.Add(1)
					} else if errors.Is(err, errDenied) {
						break
					}
				}
			}
		})
	}
	letCall := func(until int64) {
		due.Store(until)
		for range 12 {
			more <- struct{}{}
		}
	}
	for i, e := range p.enforcers { // the second enforcer stops near the end of the quota
		serving[i].Lock()
		letCall(int64(550 * (i + 1)))
		program.Stop(e.Program)
		e.Name += "-new"
		p.must(e.Restart())
		p.must(p.enforcers.AwaitConnected())
		serving[i].Unlock()
	}
	letCall(2000)
	close(more)
	callers.Wait()
	next := 0
	p.must(p.stage.Eventually("the last credits", func() error { // a caller may be denied while another enforcer has leased them
		next++
		for {
			if _, err := check(p.enforcers[next%poolSize], "ann", 1); err != nil {
				break
			}
			admitted.Add(1)
		}
		if n := admitted.Load(); n < 1500 {
			return fmt.Errorf("%d requests are admitted", n)
		}
		return nil
	}))
	if got := admitted.Load(); got != 1500 {
		t.Errorf("%d requests are admitted, want 1500", got)
	}
	p.awaitUsage(p.store.url, "limit_name", map[string]int64{"yearly": 1000, "yearly.credits": 500})
	p.restart()
	p.awaitBalances(1000, 500)
}

func TestOperatorsSeeCreditsAndAreAskedBeforeARefill(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	p := startWithCredits(t, store{volumes: true})
	p.pay(950)
	p.pay(100)
	p.awaitBalances(950, 100)
	file := filepath.Join(t.TempDir(), "backup")
	p.command(plugin.Backup{File: file}, "", "Wrote 2 records")
	p.pay(60)
	p.command(plugin.Restore{File: file}, "", "error: <nil>")
	p.stop()
	p.restart()
	p.awaitBalances(950, 160)

	keys := plugin.Keys{Policy: "web", Limit: "yearly", Key: []string{"acme"}}
	p.command(keys, "", "Credits (yearly.credits): 500 bought, 160 spent, 0 held, 340 left.")
	try := plugin.Try{}
	try.Policy = "web"
	try.Request.Headers = map[string]string{"x-api-key": "ann"}
	p.command(try, "", "shop/web/yearly.credits not needed 340 of 500")
	p.pay(50)
	p.command(try, "", "shop/web/yearly.credits would pay 340 of 500")

	keys.Reset = true
	p.command(keys, "", "error: <nil>")
	p.awaitBalances(0, 160)
	keys.Limit = "yearly.credits"
	p.command(keys, "", "add --refill-credits to do that; nothing has changed")
	p.command(keys, "no\n", "Type yes", "nothing has changed")
	p.awaitBalances(0, 160)
	p.command(keys, "yes\n", "error: <nil>")
	p.awaitBalances(0, 0)

	other := startWithCredits(t, store{volumes: true})
	other.pay(1000)
	other.pay(400)
	other.awaitBalances(1000, 400)
	other.command(plugin.Restore{File: file, Replace: true}, "", "add --refill-credits to do that; nothing has changed")
	other.awaitBalances(1000, 400)
	other.command(plugin.Restore{File: file, Replace: true, RefillCredits: true}, "", "error: <nil>")
	other.awaitBalances(950, 100)
}
