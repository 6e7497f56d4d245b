package storage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const refundedLimit = `  - name: monthly
    key: ["request.headers['x-api-key']"]
    algorithm: FixedWindow
    sharing: Exact
    onUnreachable: Deny
    refunds: Allow
    rate: {requests: 100000, per: Month}
`

func TestEachConfirmedRefundIsBilledOnce(t *testing.T) {
	suite.Only(t, suite.Timing) // it needs calls in each moment of a hand-over
	const clients, charged, refunds = 60, 10_000, 5000
	url := pgtest.Database(t)
	p := launch(t, refundedLimit, "", store{url: url, name: "eu"})
	p.must(p.enforcers.AwaitConnected())
	for i := range clients {
		p.must(p.stage.Eventually("a charge", func() error {
			_, err := check(p.enforcers[i%poolSize], fmt.Sprint(i), charged)
			return err
		}))
	}

	var stopping [poolSize]sync.RWMutex // so that no call loses its answer, and with it its outcome
	var confirmed atomic.Int64
	var done atomic.Bool
	var callers sync.WaitGroup
	finish := func() {
		done.Store(true)
		callers.Wait()
	}
	defer finish()
	for i := range clients {
		callers.Go(func() {
			pace := time.Tick(300 * time.Millisecond)
			for at := i % poolSize; !done.Load(); {
				<-pace
				if stopping[at].TryRLock() {
					if _, err := check(p.enforcers[at], fmt.Sprint(i), -1); err == nil {
						confirmed.Add(1)
					}
					stopping[at].RUnlock()
				}
			}
		})
		<-time.After(5 * time.Millisecond) // spreads the calls
	}
	for round := 0; round < poolSize || confirmed.Load() < refunds; round++ {
		if round == poolSize && confirmed.Load() == 0 {
			t.Fatal("no refund is confirmed")
		}
		e := p.enforcers[round%poolSize]
		stopping[round%poolSize].Lock()
		program.Stop(e.Program)
		p.must(e.Restart())
		p.must(p.enforcers.AwaitConnected())
		stopping[round%poolSize].Unlock()

		e = p.enforcers[(round+1)%poolSize]
		e.Signal(syscall.SIGSTOP)
		<-time.After(3 * time.Second) // the length of the stall
		e.Signal(syscall.SIGCONT)
		p.must(p.enforcers.AwaitConnected())
	}
	finish()

	t.Logf("%d refunds are confirmed", confirmed.Load())
	want := clients*charged - confirmed.Load()
	p.awaitUsage(url, "limit_name", map[string]int64{"monthly": want})
	p.must(p.stage.Eventually("the balances", func() error {
		used := int64(0)
		for i := range clients {
			a, err := post(p.enforcers[0], "/v1/balance/web", fmt.Sprintf(`{"headers":{"x-api-key":"%d"}}`, i))
			if err != nil {
				return err
			}
			used += a.Limits[0].Used
		}
		if used != want {
			return fmt.Errorf("%d tokens are used, want %d", used, want)
		}
		return nil
	}))
}
