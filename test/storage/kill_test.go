// Package storage stops, kills and upgrades real enforcers with volumes or a database, and checks that clients do not
// get back their used tokens.
package storage

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const rate = 200 // requests per second of each client

const killLimits = `  - {name: month, when: ["request.headers['x-api-key'] == 'month'"], rate: {requests: %[1]d, per: Month}, algorithm: FixedWindow, sharing: Exact}
  - {name: day, when: ["request.headers['x-api-key'] == 'day'"], rate: {requests: %[1]d, per: Day}, algorithm: FixedWindow}
  - {name: bucket, when: ["request.headers['x-api-key'] == 'bucket'"], rate: {requests: %[1]d, per: 8760h}}
`

// ask sends a request of a client to any enforcer, and reports whether it was admitted.
func (p *pool) ask(client string) bool {
	_, err := check(p.enforcers[rand.IntN(poolSize)], client, 1)
	return err == nil
}

// load sends requests of a client until ctx ends, and counts the admitted ones.
func (p *pool) load(ctx context.Context, client string, admitted *atomic.Int64) {
	next := time.NewTicker(time.Second / rate)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
			if p.ask(client) {
				admitted.Add(1)
			}
		}
	}
}

// useUp sends requests of a client until none was admitted for longer than a lease lasts.
func (p *pool) useUp(client string, admitted *atomic.Int64) {
	for last := time.Now(); time.Since(last) < 1500*time.Millisecond; {
		if p.ask(client) {
			admitted.Add(1)
			last = time.Now()
		}
	}
}

func TestQuotasSurviveKills(t *testing.T) {
	suite.Only(t, suite.Timing)
	t.Run("volumes", func(t *testing.T) { surviveKills(t, store{volumes: true}) })
	t.Run("database", func(t *testing.T) { surviveKills(t, store{url: pgtest.Database(t), name: "eu"}) })
}

func surviveKills(t *testing.T, s store) {
	t.Parallel() // it mostly waits
	kills := suite.Length(4, 20)
	quota := 1000 + kills*3*rate // a kill and the load before it take up to three seconds
	p := launch(t, fmt.Sprintf(killLimits, quota), "", s)
	p.must(p.enforcers.AwaitConnected())
	clients := []string{"month", "day", "bucket"}
	admitted := make([]atomic.Int64, len(clients))
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	for i, client := range clients {
		load.Go(func() { p.load(ctx, client, &admitted[i]) })
	}
	for range kills {
		<-time.After(time.Second + rand.N(time.Second)) // of load
		p.restart()
	}
	<-time.After(time.Second)
	stop()
	load.Wait()
	for i, client := range clients {
		before := admitted[i].Load()
		load.Go(func() { p.useUp(client, &admitted[i]) })
		load.Wait()
		// Each kill may lose a second. The answers of some requests are lost with an enforcer.
		most := quota + kills*rate
		least := quota - kills*poolSize
		got := int(admitted[i].Load())
		t.Logf("%s: %d admitted before the last kill, and %d of a quota of %d in total", client, before, got, quota)
		if got > most || got < least {
			t.Errorf("%s: %d admitted, want %d to %d", client, got, least, most)
		}
	}
}
