package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	beforeRecords = "2d85226"  // the last release that has only counts-1.db
	beforeTables  = "57c9df92" // the last release without tables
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

// marker is a further client and limit, for awaitFiles. The other checks ignore it.
const marker = "marker"

// upgrade is a pool, and what its clients have used.
type upgrade struct {
	*pool
	used map[string]int64
}

// startUpgrade starts a pool with the limits of the clients.
func startUpgrade(t *testing.T, commit string) *upgrade {
	limits := ""
	all := maps.Clone(clients)
	all[marker] = clients["window"]
	for name, rest := range all {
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

// eachStored calls f for the stored counts of the clients.
func (u *upgrade) eachStored(f func(*inspect.Stored)) error {
	return u.pool.eachStored(func(s *inspect.Stored) {
		if s.Limit != marker {
			f(s)
		}
	})
}

// awaitFiles waits until old enforcers have written the counts that they list from memory. One transaction may be under way
// without them, so each file needs two more. The marker causes these.
func (u *upgrade) awaitFiles() {
	u.t.Helper()
	for _, e := range u.enforcers {
		want := u.lastTransaction(e) + 2
		u.must(u.stage.Eventually("two writes of "+e.Name, func() error {
			if got := u.lastTransaction(e); got < want {
				_, err := check(e, marker, 1)
				return errors.Join(err, fmt.Errorf("the last transaction is %d, want %d", got, want))
			}
			return nil
		}))
	}
}

// lastTransaction returns the number of the last transaction in counts-1.db. The enforcer has locked the file, so this reads the
// two meta pages of bbolt itself.
func (u *upgrade) lastTransaction(e *program.Enforcer) uint64 {
	const at = 64 // offset in a meta page
	file, err := os.ReadFile(filepath.Join(u.stage.Dir, e.Name, "counts-1.db"))
	u.must(err)
	return max(binary.NativeEndian.Uint64(file[at:]), binary.NativeEndian.Uint64(file[os.Getpagesize()+at:]))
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

// awaitRecords waits until only its owner lists each counter.
func (u *upgrade) awaitRecords() {
	u.t.Helper()
	u.must(u.stage.Eventually("records", func() error {
		lines := 0
		err := u.eachStored(func(*inspect.Stored) { lines++ })
		if err == nil && lines != len(clients) {
			err = fmt.Errorf("%d counts are stored, want %d", lines, len(clients))
		}
		return err
	}))
}

// inheritPrediction takes the count of a Gossip bucket as it is. Without records, such a count may include
// predicted usage, and the cut-over keeps it. But no token may be lost, and the files must not add to it.
func (u *upgrade) inheritPrediction(client string) {
	u.t.Helper()
	used := u.used[client]
	u.must(u.stage.Eventually("the count of "+client, func() error {
		err := u.eachStored(func(s *inspect.Stored) {
			if s.Limit == client {
				u.used[client] = s.Tokens
			}
		})
		if got := u.used[client]; err == nil && (got < used || got > used*3/2) {
			err = fmt.Errorf("%d tokens are stored, want %d to %d", got, used, used*3/2)
		}
		return err
	}))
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

// goOn checks that an upgraded pool counts more usage, and keeps all of it over two restarts.
func (u *upgrade) goOn() {
	u.t.Helper()
	u.awaitRecords()
	u.awaitCounts("after the upgrade")
	for i := range 2 {
		u.use()
		u.restartWith(u.current)
		u.awaitCounts(fmt.Sprint("after restart ", i+1))
	}
	u.useUp()
	u.awaitCounts("at the end")
}

// Without records, the counts are exact only if the enforcers answer each other in time.
func TestRollingUpgrade(t *testing.T) {
	suite.Only(t, suite.Timing)
	u := startUpgrade(t, beforeRecords)
	old := u.enforcers[0].Binary
	for _, e := range u.enforcers {
		u.use()
		u.awaitCounts("in the mixed pool") // it may count tokens twice that are in transit when an enforcer leaves
		u.replace(e, u.current)
	}
	u.awaitRecords()
	u.inheritPrediction("bucket")
	u.goOn()

	for _, e := range u.enforcers {
		u.replace(e, old)
	}
	for client := range clients {
		cost := quota / 10
		if client == "budget" { // only its owner can deny, and a cost would not wait for the owner
			cost = 0
		}
		if _, err := check(u.enforcers[0], client, cost); err == nil {
			t.Errorf("%s has tokens again after a rollback", client)
		}
	}
}

func TestUpgradeAfterAFullStop(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	u := startUpgrade(t, beforeRecords)
	old := u.enforcers[0].Binary
	hold := u.reserve(400)
	u.use()
	u.awaitCounts("before the upgrade")
	u.awaitFiles()
	beforeUpgrade := maps.Clone(u.used)

	for _, e := range u.enforcers {
		e.Binary = u.current
	}
	u.restart() // with a kill: when all old enforcers hand a hold over at once, it may end up in no file
	u.awaitCounts("with the estimate")
	u.must(u.stage.Eventually("the settlement", func() error {
		_, err := post(u.enforcers[1], "/v1/settle/"+hold.Hold, `{"cost":50}`)
		return err
	}))
	u.used["budget"] -= 350
	u.goOn()

	u.restartWith(old) // it has no records, but still its counts
	u.used = beforeUpgrade
	u.awaitCounts("after a rollback")
}

// eachReleaseAfter runs a parallel subtest with the commit of each release that is newer than one.
func eachReleaseAfter(t *testing.T, older string, test func(t *testing.T, commit string)) {
	releases, err := program.Releases("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, commit := range releases[:slices.Index(releases, older)] {
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			test(t, commit)
		})
	}
}

func TestUpgradeFromAReleaseWithRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	eachReleaseAfter(t, beforeRecords, upgradeWithRecords)
}

// upgradeWithRecords checks that no token gets lost or counts twice, in either direction.
func upgradeWithRecords(t *testing.T, commit string) {
	u := startUpgrade(t, commit)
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
