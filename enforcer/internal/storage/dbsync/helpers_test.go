package dbsync

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const quota = 1000

// The limits of a node. Each has its own domain, with the same name.
var (
	perPool = yearly("pool", "")
	global  = yearly("global", "Global")
)

func yearly(name, scope string) policy.Limit {
	return policy.Limit{
		Name: name, Key: []string{"request.path"}, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: quota, Per: "Year"},
		Scope: scope, KeyVisibility: "Plain",
	}
}

// node is a pool of one enforcer.
type node struct {
	*Syncer
	engine *engine.Engine // the Syncer has only its storage
	t      *testing.T
	ahead  atomic.Int64 // of its clock
	stop   func()
}

var starts atomic.Int64

// prepare creates a node with perPool and global. It has a new name, like a pod of a Deployment.
func prepare(t *testing.T, url, pool string, change ...func(*Options)) *node {
	t.Helper()
	n := &node{t: t}
	o := Options{
		Source: postgres.Source{URL: url}, Pool: pool, Node: fmt.Sprint("node-", starts.Add(1)), Retention: 400 * 24 * time.Hour, MaxRecords: 1 << 20,
		Now: func() limit.Instant { return limit.InstantOf(time.Now()).Add(limit.Span(n.ahead.Load())) },
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)).With("pool", pool), Counters: func() int { return 0 },
	}
	for _, f := range change {
		f(&o)
	}
	n.Syncer = Open(t.Context(), o)
	t.Cleanup(n.Close)
	n.newEngine(n.Seed())
	return n
}

// newEngine gives the node an engine with a seed, or for the zero one with a random seed.
func (n *node) newEngine(seed gossip.Seed) {
	if seed == (gossip.Seed{}) {
		_, _ = rand.Read(seed.Value[:])
		seed.Born = n.now()
	}
	e, err := engine.New(engine.Options{Node: limit.NodeID(n.Node), Seed: seed.Value, Born: seed.Born, Incarnation: uint64(starts.Add(1)), KeepNames: true})
	if err != nil {
		n.t.Fatal(err)
	}
	n.engine = e
	n.Load(n.t.Context(), e.Storage())
	n.setLimits(perPool, global)
	e.Driver().SetView(n.now(), gossip.View{Expected: 1})
}

// run lets the node sync until the test ends, or until stop.
func (n *node) run() *node {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); n.Run(ctx) }()
	n.stop = func() { cancel(); <-done }
	n.t.Cleanup(n.stop)
	return n
}

func start(t *testing.T, url, pool string, change ...func(*Options)) *node {
	t.Helper()
	n := prepare(t, url, pool, change...).run()
	n.awaitSync()
	return n
}

func (n *node) now() limit.Instant { return n.Now() }

func (n *node) setLimits(limits ...policy.Limit) {
	var policies []policy.Policy
	for _, l := range limits {
		policies = append(policies, policy.Policy{Namespace: "shop", Name: l.Name, Domain: l.Name, Generation: 1, Limits: []policy.Limit{l}})
	}
	n.setPolicies(policies...)
}

func (n *node) setPolicies(policies ...policy.Policy) {
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: policies})
	if err != nil {
		n.t.Fatal(err)
	}
	n.engine.Driver().SetPolicy(n.now(), snapshot)
}

// spend charges a cost, and returns the tokens that the client has used.
func (n *node) spend(l policy.Limit, client string, cost limit.Amount) limit.Amount {
	var ans request.Answer
	n.engine.Decide(n.now(), &request.Request{Domain: l.Name, Cost: cost, HTTP: &request.HTTP{Path: client}}, &ans, nil)
	return quota - ans.Verdict.Remaining
}

func (n *node) report() *report.Storage {
	r := &report.Storage{}
	n.Describe(r)
	return r
}

// unless returns an error with a message, unless ok is true.
func unless(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// awaitSync waits until the node has written and read all that has happened until now.
func (n *node) awaitSync() {
	n.t.Helper()
	began := time.Now()
	wait.For(n.t, "a sync", func() error {
		since := time.Since(began).Seconds()
		d := n.report().Database
		return unless(d.Problem == "" && d.SyncAge < since, "pool %s does not sync: %+v", n.Pool, d)
	})
}

func (n *node) expectUsed(l policy.Limit, client string, want limit.Amount) {
	n.t.Helper()
	if got := n.spend(l, client, 0); got != want {
		n.t.Errorf("pool %s counts %d tokens of limit %s, want %d", n.Pool, got, l.Name, want)
	}
}

func (n *node) awaitUsed(l policy.Limit, client string, want limit.Amount) {
	n.t.Helper()
	wait.For(n.t, "the count", func() error {
		got := n.spend(l, client, 0)
		return unless(got == want, "pool %s counts %d tokens of limit %s, want %d", n.Pool, got, l.Name, want)
	})
}

func connect(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// awaitBill waits until the view has some lines of pool, limit, key and tokens.
func awaitBill(t *testing.T, url, want string) {
	t.Helper()
	conn := connect(t, url)
	wait.For(t, "the bill", func() error {
		var got string
		err := conn.QueryRow(t.Context(), `SELECT coalesce(string_agg(concat_ws(' ', coalesce(pool, '*'), limit_name, key[1], tokens), ', '
			ORDER BY pool, limit_name, key, tokens), '') FROM sluice.usage`).Scan(&got)
		return unless(got == want, "the view has %q, want %q (error %v)", got, want, err)
	})
}
