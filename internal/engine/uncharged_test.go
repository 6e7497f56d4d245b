package engine_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// In these tests, a swarm of new clients meets a quota for each client, and a cap on all of them that is used up.

// swarmQuotas returns the kinds of limit with a record for each client.
func swarmQuotas() map[string]policy.Limit {
	quota := func(sharing string, requests int64) policy.Limit {
		l := yearly("quota", requests, sharing)
		l.KeyVisibility = policy.KeyPlain
		return l
	}
	cautious := quota("Gossip", 1000)
	cautious.FirstBurst = "Share"
	return map[string]policy.Limit{
		"Gossip":                quota("Gossip", 1000),
		"firstBurst":            cautious,
		"small":                 quota("", 5),
		"Exact":                 quota("Exact", 5),
		"Exact with allowances": quota("Exact", 100_000),
	}
}

// swarmCaps returns the kinds of limit for all clients. One request with a cost of 1 at each node uses them up.
func swarmCaps() map[string]policy.Limit {
	rate := func(sharing, per string) policy.Limit {
		l := total("cap", 1, per)
		l.Sharing = sharing
		return l
	}
	share := perClient("cap", 1, "1m", 0)
	share.Algorithm = policy.FairShare
	share.Cost = "2" // a new client would get its first token
	queue := rate("Exact", "1m")
	queue.Wait = &policy.Wait{UpTo: "1s"}
	return map[string]policy.Limit{
		"Gossip":              rate("Gossip", "1m"),
		"small":               rate("", "1m"),
		"Local":               rate("Local", "1m"),
		"Exact":               rate("Exact", "1m"),
		"Exact with a queue":  queue,
		"Gossip with records": rate("Gossip", "24h"),
		"Exact with records":  rate("Exact", "24h"),
		"FairShare":           share,
		"inFlight":            {Name: "cap", InFlight: &policy.InFlight{Requests: 1, Timeout: "1m"}},
	}
}

// newPoolWithGuest returns a pool of two enforcers, and a guest as its last node.
func newPoolWithGuest(t *testing.T, limits ...policy.Limit) *pool {
	p := newPoolOf(t, 10_000, 1, 3, 1, sim.Link{Min: 100_000, Max: limit.Millisecond}, compile(t, limits...))
	p.Run(4 * limit.Second)
	return p
}

// reserveAsFrontEnd decides a request that may wait for owners and in queues. With slotsOnly, its cost is final.
func (p *pool) reserveAsFrontEnd(node int, req *request.Request, slotsOnly bool) request.Outcome {
	p.t.Helper()
	r := &engine.Reservation{
		Hold: hold.ID{Hi: p.Rand().Uint64(), Lo: p.Rand().Uint64()}, Timeout: limit.Minute, WantsTickets: true, SlotsOnly: slotsOnly,
		Questions: new(approval.Request), Turn: &queueing.Turn{Began: p.Now(), MaxWait: limit.Second},
	}
	var ans request.Answer
	for range 1000 {
		waits, err := p.nodes[node].Reserve(p.Now(), req, &ans, r, sleeper{})
		if err != nil {
			p.t.Fatal(err)
		}
		if !waits {
			return ans.Outcome
		}
		p.Run(2 * limit.Millisecond)
	}
	p.t.Fatal("a request is never decided")
	return 0
}

// rowsOf returns how many rows of a limit a node would write to a database.
func rowsOf(e *engine.Engine, name string) (rows int) {
	id := policy.LimitID(&policy.Policy{Namespace: "shop", Name: "web"}, &policy.Limit{Name: name})
	for part := range record.Parts {
		for _, r := range e.Records().Export(nil, part, func(limit.Key) bool { return true }) {
			if r.Limit == id {
				rows++
			}
		}
	}
	return rows
}

func TestADeniedSwarmLeavesNoRecords(t *testing.T) {
	for quotaName, quota := range swarmQuotas() {
		for capName, capLimit := range swarmCaps() {
			t.Run(quotaName+" and "+capName, func(t *testing.T) {
				quota.When = []string{"request.headers['x-api-key'] != 'regular'"}
				expectNoTraceOfSwarm(newPoolWithGuest(t, quota, capLimit))
			})
		}
	}
}

func expectNoTraceOfSwarm(p *pool) {
	for node := range p.nodes {
		p.reserveAsFrontEnd(node, client("regular"), true)
		p.Run(limit.Second)
	}
	const clients = 24 // so that each node meets keys that it owns, and keys of another owner
	for i := range clients {
		if got := p.reserveAsFrontEnd(i%3, client(fmt.Sprint("crawler-", i)), i%2 == 0); got != request.Denied {
			p.t.Fatalf("request %d is %v", i, got)
		}
	}
	p.Run(limit.Second)
	for i, e := range p.nodes {
		rows := rowsOf(e, "quota")
		names := takeNames(e, true)
		if rows > 0 || len(names) > 0 {
			p.t.Errorf("node %d has %d rows and %d names for a database", i, rows, len(names))
		}
	}
	p.Run(15 * limit.Second)
	for i, e := range p.nodes {
		if records := e.Records().Len(); records > 1 { // the cap may have one
			p.t.Errorf("node %d still has %d records", i, records)
		}
	}
}

func TestADeniedRefundLeavesNoRows(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		gate := total("gate", 1, "1s")
		gate.Cost = "2"
		p := newPoolWithGuest(t, yearly("quota", 1000, sharing), gate)
		for node := range p.nodes {
			if got := p.reserveAsFrontEnd(node, costing(-5), true); got != request.Denied {
				t.Fatalf("%s: the refund is %v", sharing, got)
			}
		}
		p.Run(limit.Second)
		for i, e := range p.nodes {
			if rows := rowsOf(e, "quota"); rows > 0 {
				t.Errorf("%s: node %d has %d rows", sharing, i, rows)
			}
		}
	}
}

func TestAReservationWithoutRoomLeavesNoRows(t *testing.T) {
	const maxKeys = 100
	e, err := engine.New(engine.Options{Node: "node", MaxKeys: maxKeys, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(start, gossip.View{Expected: 1})
	e.Driver().SetPolicy(start, compile(t, yearly("quota", 1_000_000, "Gossip")))
	reserve := func(name string) error {
		r := engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
		_, err := e.Reserve(start, client(name), new(request.Answer), &r, nil)
		return err
	}
	for range 10 * maxKeys {
		_ = reserve("regular") // fills the memory for holds
	}
	before := rowsOf(e, "quota")
	if err := reserve("crawler"); !errors.Is(err, engine.ErrTooManyHolds) {
		t.Fatalf("the error is %v", err)
	}
	if added := rowsOf(e, "quota") - before; added != 0 {
		t.Errorf("the refused reservation has added %d rows", added)
	}
}

// The database may have lost the name, or the limit may have got keyVisibility: Plain later.
func TestADeniedClientWithUsageIsNamed(t *testing.T) {
	e := newNamingEngine(t, perClient("month", 100, "1h", 0))
	admitted(e, start, client("a"), 100)
	e.Driver().SetPolicy(start, compile(t, plainKey("month", "1h")))
	if admitted(e, start, client("a"), 1) != 0 {
		t.Fatal("the quota is not used up")
	}
	wantNames(t, e, false, "a")
}
