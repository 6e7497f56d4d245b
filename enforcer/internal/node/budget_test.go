package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// budgetSize is the quota of budgets.
const budgetSize = 100_000

// budgets writes a policy with one limit for each client, and returns its path.
func budgets(t *testing.T, limit string) string {
	t.Helper()
	path := enforcertest.PolicyFile(t, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: tokens, key: ["request.headers['x-api-key']"], `+limit+`}
`)
	return path
}

// yearlyBudget returns the fields of a budget that does not refill during a test.
func yearlyBudget(sharing string) string {
	return fmt.Sprintf("rate: {requests: %d, per: Year}, algorithm: FixedWindow, charge: Always, sharing: %s", budgetSize, sharing)
}

// forEachSharing runs a test in memory, once for each way to share counts.
func forEachSharing(t *testing.T, test func(t *testing.T, sharing string)) {
	t.Helper()
	for _, sharing := range []string{"Gossip", "Exact"} {
		t.Run(sharing, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) { test(t, sharing) })
		})
	}
}

// tryReserve reserves tokens, and returns the hold, or "" after 429. Members are more members of the body. It repeats a
// call that gets 503, as callers do: a counter may be between two owners.
func (r *running) tryReserve(client string, cost int, members string) (hold string) {
	r.t.Helper()
	enforcertest.Soon(r.t, "a decision", func() error {
		code, answer := r.post("/v1/reserve/web", fmt.Sprintf(`{"headers":{"x-api-key":%q},"cost":%d,%s}`, client, cost, members))
		hold, _ = answer["hold"].(string)
		if hold == "" && code != http.StatusTooManyRequests {
			return fmt.Errorf("%d %v", code, answer)
		}
		return nil
	})
	return hold
}

func (r *running) reserve(client string, cost int, members string) string {
	r.t.Helper()
	hold := r.tryReserve(client, cost, members)
	if hold == "" {
		r.t.Fatalf("%s cannot reserve %d tokens", client, cost)
	}
	return hold
}

func (r *running) settle(hold string, cost int) {
	r.t.Helper()
	enforcertest.Soon(r.t, "a settlement", func() error {
		switch code, answer := r.post("/v1/settle/"+hold, fmt.Sprintf(`{"cost":%d}`, cost)); code {
		case http.StatusOK:
		case http.StatusServiceUnavailable: // as in tryReserve
			return fmt.Errorf("%d %v", code, answer)
		default:
			r.t.Fatalf("settled: %d %v", code, answer)
		}
		return nil
	})
}

var errNoBalance = errors.New("the balance is unavailable")

// balance returns the balance of a client's only limit.
func (r *running) balance(client string) (map[string]any, error) {
	r.t.Helper()
	code, answer := r.post("/v1/balance/web", fmt.Sprintf(`{"headers":{"x-api-key":%q}}`, client))
	if code == http.StatusServiceUnavailable {
		return nil, errNoBalance
	}
	limits, _ := answer["limits"].([]any)
	if code != http.StatusOK || len(limits) != 1 {
		return nil, fmt.Errorf("%d %v", code, answer)
	}
	return limits[0].(map[string]any), nil
}

func (r *running) checkBalance(client string, used, held float64) error {
	r.t.Helper()
	b, err := r.balance(client)
	if err == nil && (b["used"] != used || b["held"] != held || b["left"] != max(0, b["quota"].(float64)-used-held)) {
		err = fmt.Errorf("%s reports %v for %s, want %v used and %v held", r.Options.Node, b, client, used, held)
	}
	return err
}

// agree checks that each enforcer reports a balance at once.
func agree(pool []*running, client string, used, held float64) {
	for _, e := range pool {
		e.t.Helper()
		if err := e.checkBalance(client, used, held); err != nil {
			e.t.Error(err)
		}
	}
}

// reaches waits until an enforcer reports a balance.
func (r *running) reaches(client string, used, held float64) {
	r.t.Helper()
	enforcertest.Soon(r.t, "the balance", func() error { return r.checkBalance(client, used, held) })
}

// awaitSum waits until a series has a sum over a pool.
func awaitSum(pool []*running, metric string, want float64) {
	pool[0].t.Helper()
	enforcertest.Soon(pool[0].t, metric, func() error {
		sum := 0.0
		for _, e := range pool {
			_, rest, _ := strings.Cut(e.metrics(), "\n"+metric+" ")
			line, _, _ := strings.Cut(rest, "\n")
			value, err := strconv.ParseFloat(line, 64)
			if err != nil {
				return err
			}
			sum += value
		}
		if sum != want {
			return fmt.Errorf("%v, want %v", sum, want)
		}
		return nil
	})
}

func TestASettlementCountsOnce(t *testing.T) {
	suite.Only(t, suite.Integration)
	const long, short = `"timeout":"1h"`, `"timeout":"1s"`
	forEachSharing(t, func(t *testing.T, sharing string) {
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, yearlyBudget(sharing))})

		hold := pool[0].reserve("elsewhere", 4000, long)
		agree(pool, "elsewhere", 0, 4000)
		awaitSum(pool, "sluice_holds_open", 1)
		pool[1].settle(hold, 500)
		agree(pool, "elsewhere", 500, 0)
		pool[2].settle(hold, 700)
		agree(pool, "elsewhere", 500, 0)
		awaitSum(pool, "sluice_holds_open", 0)

		late, kept := pool[0].reserve("late", 4000, short), pool[0].reserve("kept", 4000, short+`,"keepEstimate":true`)
		pool[0].reaches("late", 0, 0)
		pool[0].reaches("kept", 4000, 0)
		agree(pool, "kept", 4000, 0)
		awaitSum(pool, "sluice_holds_expired_total", 2)
		if code, answer := pool[1].post("/v1/renew/"+late, `{}`); code != http.StatusGone {
			t.Errorf("renewed after its end: %d %v", code, answer)
		}
		for client, hold := range map[string]string{"late": late, "kept": kept} {
			pool[1].settle(hold, 500)
			pool[2].settle(hold, 500)
			agree(pool, client, 500, 0)
		}

		hold = pool[0].reserve("reset", 4000, long)
		pool[1].ask(http.MethodPut, "/v1/keys", `{"namespace": "shop", "policy": "web", "limit": "tokens", "key": ["reset"]}`, new(any))
		agree(pool, "reset", 0, 0)
		pool[2].settle(pool[2].reserve("reset", 300, long), 300)
		pool[2].settle(hold, 500)
		agree(pool, "reset", 300, 0) // neither the cost nor a refund of the estimate

		hold = pool[0].reserve("orphan", 4000, long)
		pool[0].Stop()
		pool[1].settle(hold, 500)
		pool[2].settle(hold, 700)
		agree(pool[1:], "orphan", 500, 0)
	})
}

func TestASettlementCountsInTheWindowOfItsReservation(t *testing.T) {
	forEachSharing(t, func(t *testing.T, sharing string) {
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, strings.Replace(yearlyBudget(sharing), "Year", "2s", 1))})
		cheap, costly := pool[0].reserve("alice", 4000, `"timeout":"1h"`), pool[0].reserve("alice", 4000, `"timeout":"1h"`)
		pool[0].reaches("alice", 0, 0) // the next window has begun
		pool[0].settle(pool[0].reserve("alice", 300, `"timeout":"1h"`), 300)
		pool[1].settle(cheap, 500)
		pool[2].settle(costly, 5000)
		agree(pool, "alice", 300, 0)
	})
}

func TestHoldsLeaveTheBudgetUsable(t *testing.T) {
	suite.Only(t, suite.Integration)
	forEachSharing(t, func(t *testing.T, sharing string) {
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, yearlyBudget(sharing))})
		for i, e := range pool { // the owner of a client's count may be this enforcer or another one
			client := fmt.Sprint("client-", i)
			used := 0
			for ; used <= budgetSize; used += 500 {
				hold := e.tryReserve(client, 4000, `"timeout":"1h"`)
				if hold == "" {
					break
				}
				e.settle(hold, 500)
			}
			t.Logf("%d tokens were usable", used)
			if used < budgetSize*96/100 || used > budgetSize {
				t.Errorf("%s used %d of %d tokens, want at least 96 %%", client, used, budgetSize)
			}
			agree(pool, client, float64(used), 0)
		}
	})
}

// A limit that refills within a minute has no record. Its owner keeps the estimate.
func TestAShortLimitKeepsTheEstimate(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := startPool(t, 3, enforcer.Options{Policies: budgets(t, "rate: {requests: 100, per: 1m}, algorithm: SlidingWindow")})
		reserve := func(client string, keep bool) {
			t.Helper()
			answer, err := limitsv1.NewLimitsClient(pool[0].connect()).Reserve(t.Context(), &limitsv1.ReserveRequest{
				Request: &limitsv1.Request{Domain: "web", Headers: map[string]string{"x-api-key": client}, Cost: new(int64(40))},
				Timeout: durationpb.New(100 * time.Millisecond), KeepEstimate: keep,
			})
			if err != nil || answer.GetHold() == "" {
				t.Fatal(answer, err)
			}
		}
		reserve("kept", true)
		reserve("returned", false)
		awaitSum(pool, "sluice_holds_expired_total", 2)
		pool[0].reaches("returned", 0, 0)
		agree(pool[:1], "kept", 40, 0)

		hold := pool[0].reserve("settled", 40, `"timeout":"1h","keepEstimate":true`)
		awaitSum(pool, "sluice_holds_open", 1)
		pool[1].settle(hold, 10)
		pool[0].reaches("settled", 10, 0)
	})
}

func TestRefusedHoldsAreCounted(t *testing.T) {
	for name, limit := range map[string]string{"record": yearlyBudget("Gossip"), "short": "rate: {requests: 100000, per: 1s}"} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				e := start(t, enforcer.Options{Node: "n", Policies: budgets(t, limit)})
				for range 2 * maxKeys {
					if code, _ := e.post("/v1/reserve/web", `{"cost":1,"timeout":"1h"}`); code == http.StatusServiceUnavailable {
						break
					}
				}
				e.hasMetric("sluice_holds_refused_total 1")
			})
		})
	}
}
