package storage

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const quota = 1000

// clients has the limit of each client. None refills a token during a test.
var clients = map[string]string{
	"window":       "per: Year}, algorithm: FixedWindow",
	"exact-window": "per: Year}, algorithm: FixedWindow, sharing: Exact",
	"bucket":       "per: 8760h}",
	"exact-bucket": "per: 8760h}, sharing: Exact",
	"sliding":      "per: 8760h}, algorithm: SlidingWindow",
	"budget":       "per: Year}, algorithm: FixedWindow, sharing: Exact, charge: Always",
}

// upgrade is a pool, and what its clients have used.
type upgrade struct {
	*pool
	used map[string]int64
}

// startUpgrade starts a pool with the limits of the clients.
func startUpgrade(t *testing.T, commit string) *upgrade {
	limits := ""
	for name, rest := range clients {
		limits += fmt.Sprintf("  - {name: %s, when: [\"request.headers['x-api-key'] == '%[1]s'\"], rate: {requests: %d, %s}\n", name, quota, rest)
	}
	return &upgrade{start(t, limits, commit), map[string]int64{}}
}

// use charges each client at each enforcer.
func (u *upgrade) use() {
	u.t.Helper()
	for i, e := range u.enforcers {
		for client := range clients {
			u.must(u.stage.Eventually("an admission", func() error { // a new owner first waits for its counters
				_, err := check(e, client, 10+i)
				return err
			}))
			u.used[client] += int64(10 + i)
		}
	}
}

// awaitCounts waits until the stored counts are right to the token.
func (u *upgrade) awaitCounts(when string) {
	u.t.Helper()
	u.must(u.stage.Eventually("the counts "+when, func() error {
		stored := map[string]int64{}
		if err := u.eachStored(func(s *inspect.Stored) { stored[s.Limit] += s.Tokens }); err != nil {
			return err
		}
		if !maps.Equal(stored, u.used) {
			return fmt.Errorf("%v are stored, want %v", stored, u.used)
		}
		return nil
	}))
}

// useUp checks that each client gets exactly the rest of its quota.
func (u *upgrade) useUp() {
	u.t.Helper()
	for client, used := range u.used {
		e := u.enforcers[0]
		if client == "budget" { // its cost does not wait for the owner, and an enforcer that does not keep the record may have an old copy
			e = u.ownerOf(client)
		}
		u.must(u.stage.Eventually("the rest of the quota of "+client, func() error {
			_, err := check(e, client, int(quota-used))
			return err
		}))
		u.used[client] = quota
		if strings.Contains(clients[client], "Exact") {
			u.awaitDenial(e, client)
		}
	}
}

// awaitDenial waits until a client has no token left. It asks with a cost of 0, so waiting uses none.
func (u *upgrade) awaitDenial(e *program.Enforcer, client string) {
	u.t.Helper()
	u.must(u.stage.Eventually("a denial of "+client, func() error {
		a, err := check(e, client, 0)
		if errors.Is(err, errDenied) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("%d tokens are left", a.Remaining))
	}))
}

// reserve holds an estimate of the budget for an hour.
func (u *upgrade) reserve(cost int64) (hold answer) {
	u.t.Helper()
	u.must(u.stage.Eventually("a reservation", func() (err error) { // on a busy machine, the owner may seem unreachable
		hold, err = post(u.enforcers[0], "/v1/reserve/web", fmt.Sprintf(`{"headers":{"x-api-key":"budget"},"cost":%d,"timeout":"1h"}`, cost))
		return err
	}))
	u.used["budget"] += cost
	return hold
}

// ownerOf returns the enforcer that lists the counter of a client.
func (u *upgrade) ownerOf(client string) (owner *program.Enforcer) {
	u.t.Helper()
	u.must(u.stage.Eventually("the owner of "+client, func() error {
		for _, e := range u.enforcers {
			err := eachStoredAt(e, func(s *inspect.Stored) {
				if s.Limit == client {
					owner = e
				}
			})
			if err != nil || owner != nil {
				return err
			}
		}
		return errors.New("no enforcer lists the counter")
	}))
	return owner
}

// replace restarts one enforcer with another binary.
func (u *upgrade) replace(e *program.Enforcer, binary string) {
	u.t.Helper()
	program.Stop(e.Program)
	e.Binary = binary
	u.must(e.Restart())
	u.must(u.enforcers.AwaitConnected())
}

// restartWith stops all enforcers, and starts them with a binary.
func (u *upgrade) restartWith(binary string) {
	u.t.Helper()
	u.stop()
	for _, e := range u.enforcers {
		e.Binary = binary
	}
	u.restart()
}

func lastRelease(t *testing.T) (commit string) {
	t.Helper()
	commit, err := program.LastRelease("../..")
	if err != nil {
		t.Fatal(err)
	}
	return commit
}

// No token gets lost or counts twice, in either direction.
func TestUpgradeWithVolumes(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	u := startUpgrade(t, lastRelease(t))
	old := u.enforcers[0].Binary
	u.use()
	hold := u.reserve(400)
	for _, e := range u.enforcers {
		u.replace(e, u.current)
		u.use()
		u.awaitCounts("during the rollout")
	}
	u.restartWith(old)
	u.use()
	u.awaitCounts("after a rollback")

	u.restartWith(u.current)
	u.must(u.stage.Eventually("the settlement", func() error {
		_, err := post(u.enforcers[1], "/v1/settle/"+hold.Hold, `{"cost":50}`)
		return err
	}))
	u.used["budget"] -= 350
	u.awaitCounts("after an upgrade with a full stop")
	u.useUp()
}
