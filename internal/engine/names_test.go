package engine_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// plainKey returns a limit for each x-api-key, with keyVisibility: Plain.
func plainKey(name, per string) policy.Limit {
	l := perClient(name, 100, per, 0)
	l.KeyVisibility = policy.KeyPlain
	return l
}

// newNamingEngine returns an engine that keeps names.
func newNamingEngine(t testing.TB, limits ...policy.Limit) *engine.Engine {
	t.Helper()
	e, err := engine.New(engine.Options{Node: "node", MaxKeys: 100_000, Seed: match.Seed{15: 1}, Born: start, KeepNames: true})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(start, gossip.View{})
	e.Driver().SetPolicy(start, compile(t, limits...))
	return e
}

// takeNames returns the new names, or all of them.
func takeNames(e *engine.Engine, all bool) []engine.Name {
	if e.Names() == nil {
		return nil
	}
	if all {
		e.Names().Repeat()
	}
	return e.Names().TakeAll(nil)
}

// wantNames checks the result of takeNames. Want is sorted.
func wantNames(t *testing.T, e *engine.Engine, all bool, want ...string) {
	t.Helper()
	var got []string
	for _, n := range takeNames(e, all) {
		got = append(got, strings.Join(n.Parts, "|"))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("takeNames(all=%v) = %q, want %q", all, got, want)
	}
}

func TestEachClientIsNamedOnce(t *testing.T) {
	l := plainKey("month", "1h")
	l.Overrides = []policy.Override{{Key: []string{"free"}, Unlimited: true}, {Key: []string{"barred"}, Deny: true}}
	e := newNamingEngine(t, l, perClient("secret", 100, "1h", 0), plainKey("short", "1s"))
	for _, name := range []string{"a", "b", "a", "free", "barred"} {
		ask(e, start, client(name))
	}
	wantNames(t, e, false, "a", "b", "free")
	ask(e, start, client("a"))
	ask(e, start, client("c"))
	wantNames(t, e, false, "c")
	wantNames(t, e, true, "a", "b", "c", "free")
	for _, n := range takeNames(e, true) {
		if c, _, _ := e.Inspector().Look(start, policy.Name{Namespace: "shop", Policy: "web", Limit: "month"}, n.Parts); c.Key != n.Key && !c.Unlimited || c.Limit != n.Limit {
			t.Errorf("%+v is not the name of the counter %v", n, c.Key)
		}
	}
}

func TestChecksAndReservationsNameClientsButQuestionsDoNot(t *testing.T) {
	for _, sharing := range []string{"", "Exact"} {
		l := plainKey("month", "1h")
		l.Sharing = sharing
		e := newNamingEngine(t, l)
		var ans request.Answer
		ask(e, start, client("check"))
		if _, err := e.Reserve(start, client("hold"), &ans, &engine.Reservation{Hold: hold.ID{Lo: 1}, Timeout: limit.Minute}, nil); err != nil {
			t.Fatal(err)
		}
		e.Inspector().Try(start, client("try"), &ans)
		e.Inspector().Accounts(client("balance"))
		wantNames(t, e, false, "check", "hold")
	}
}

func TestNoNamesWithoutKeepNames(t *testing.T) {
	e := newEngine(t, compile(t, plainKey("month", "1h")))
	ask(e, start, client("a"))
	wantNames(t, e, true)
}

func TestNamesFollowThePolicy(t *testing.T) {
	e := newNamingEngine(t, plainKey("l", "1s"))
	ask(e, start, client("a"))
	wantNames(t, e, false)
	e.Driver().SetPolicy(start, compile(t, plainKey("l", "1h")))
	wantNames(t, e, false, "a")

	ask(e, start, client("b"))
	e.Driver().SetPolicy(start, compile(t, perClient("l", 100, "1h", 0)))
	wantNames(t, e, true)
	e.Driver().SetPolicy(start, compile(t, plainKey("l", "1h")))
	ask(e, start, client("b"))
	wantNames(t, e, true, "b")
}

func TestANameIsNewAgainAfterAnHour(t *testing.T) {
	p := newPool(t, 1, 1, lan, compile(t, plainKey("month", "1h")))
	e := p.nodes[0]
	ask(e, p.Now(), client("a"))
	ask(e, p.Now(), client("idle"))
	wantNames(t, e, false, "a", "idle")
	later := p.Now().Add(limit.Hour)
	e.Driver().Tick(later, p.Outbox(p.addrs[0]))
	ask(e, later, client("a"))
	wantNames(t, e, false, "a")
}

func TestANewSeedClearsTheNames(t *testing.T) {
	p := newCurrentPool(t, 2, plainKey("month", "1h"))
	p.boot(1) // with a seed of its own, until it receives the pool's
	e := p.nodes[1]
	ask(e, p.Now(), client("a"))
	wantNames(t, e, true, "a")
	p.join()
	wantNames(t, e, true)
	ask(e, p.Now(), client("a"))
	wantNames(t, e, false, "a")
}

func TestScopeAndKeyVisibilityKeepTheCounts(t *testing.T) {
	plain := perClient("month", 100, "1h", 0)
	changed := plainKey("month", "1h")
	changed.Scope = policy.ScopeGlobal
	e := newNamingEngine(t, plain)
	got := admitted(e, start, client("a"), 40)
	for _, l := range []policy.Limit{changed, plain} {
		e.Driver().SetPolicy(start, compile(t, l))
		got += admitted(e, start, client("a"), 40)
	}
	if got != 100 {
		t.Errorf("%d requests were admitted, want 100", got)
	}
}

// The usage of evicted clients is still billed, so the database needs their names.
func TestASmallTableKeepsTheNamesOfAFlood(t *testing.T) {
	const maxKeys, clients = 500, 20_000
	e, err := engine.New(engine.Options{Node: "node", MaxKeys: maxKeys, Seed: match.Seed{15: 1}, Born: start, KeepNames: true})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetPolicy(start, compile(t, plainKey("month", "1h")))
	for i := range clients {
		ask(e, start, client(strconv.Itoa(i)))
	}
	if got := len(takeNames(e, false)); got != clients {
		t.Errorf("%d names, want %d", got, clients)
	}
}
