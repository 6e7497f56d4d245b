package storage

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// These limits have no records.
const withoutRecords = `  - {name: local, when: ["request.headers['x-api-key'] == 'local'"], rate: {requests: 1000, per: 8760h}, sharing: Local}
  - {name: slots, when: ["request.headers['x-api-key'] != 'local'"], key: ["request.headers['x-api-key']"], inFlight: {requests: 3, timeout: 1h}}
`

// slotClients are enough that each enforcer owns some.
var slotClients = strings.Fields("a b c d e f g h i j k l")

func reserveSlot(e *program.Enforcer, client string) (answer, error) {
	return post(e, "/v1/reserve/web", fmt.Sprintf(`{"headers":{"x-api-key":%q},"timeout":"1h"}`, client))
}

// fillSlots takes all slots of the slotClients, and returns one hold of each.
func (p *pool) fillSlots() (holds []string) {
	p.t.Helper()
	for _, client := range slotClients {
		var a answer
		for _, e := range p.enforcers {
			p.must(p.stage.Eventually("a slot", func() (err error) {
				a, err = reserveSlot(e, client)
				return err
			}))
		}
		holds = append(holds, a.Hold)
	}
	return holds
}

// wantFullSlots waits until each of the slotClients is denied. None may get a slot before.
func (p *pool) wantFullSlots(when string) {
	p.t.Helper()
	for _, client := range slotClients {
		p.must(p.stage.Eventually("a denial "+when, func() error {
			_, err := reserveSlot(p.enforcers[0], client)
			if err == nil {
				p.t.Errorf("%s gets a fourth slot %s", client, when)
			}
			if errors.Is(err, errDenied) {
				return nil
			}
			return err
		}))
	}
}

// wantLocal checks the tokens that the client of the Local limit has left at each enforcer.
func (p *pool) wantLocal(when string, want int64) {
	p.t.Helper()
	for _, e := range p.enforcers {
		if a, err := check(e, "local", 0); err != nil || a.Remaining != want {
			p.t.Errorf("%s has %d tokens %s (%v), want %d", e.Name, a.Remaining, when, err, want)
		}
	}
}

func TestLimitsWithoutRecordsSurviveAnUpgrade(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for name, s := range map[string]store{"volumes": {volumes: true}, "database": {url: pgtest.Database(t), name: "eu"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			u := &upgrade{pool: launch(t, withoutRecords, lastRelease(t), s)}
			old := u.enforcers[0].Binary
			u.must(u.enforcers.AwaitConnected())
			u.fillSlots()
			for _, e := range u.enforcers {
				_, err := check(e, "local", 100)
				u.must(err)
			}
			for _, when := range []string{"after the upgrade", "after another restart"} {
				u.restartWith(u.current)
				u.wantLocal(when, 900)
				u.wantFullSlots(when)
			}
			u.restartWith(old)
			u.wantFullSlots("after a rollback")
		})
	}
}

func TestEnforcersReturnOneByOne(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	p := start(t, withoutRecords, "")
	holds := p.fillSlots()
	p.stop() // it writes the last changes
	p.restart()
	p.wantFullSlots("after a stop")
	for _, e := range p.enforcers {
		e.Signal(os.Kill)
	}
	for i, e := range p.enforcers {
		e.Kill()
		p.must(e.Restart())
		if i == len(p.enforcers)-1 {
			break
		}
		p.must(e.AwaitReady())
		// Each call waits for its owner. One after the other, they would use up the 30 s for which the pool awaits its volumes.
		var calls sync.WaitGroup
		for j, client := range slotClients[:4] {
			calls.Go(func() {
				if _, err := reserveSlot(e, client); err == nil {
					t.Errorf("%s gets a fourth slot from %d enforcers", client, i+1)
				}
			})
			calls.Go(func() {
				if _, err := post(e, "/v1/renew/"+holds[j], `{"timeout":"1h"}`); err != nil && !strings.Contains(err.Error(), "503") {
					t.Errorf("with %d enforcers: %v", i+1, err)
				}
			})
		}
		calls.Wait()
	}
	p.wantFullSlots("when all are back")
	for _, hold := range holds {
		p.must(p.stage.Eventually("the settlement", func() error {
			_, err := post(p.enforcers[0], "/v1/settle/"+hold, `{"cost":0}`)
			return err
		}))
	}
}
