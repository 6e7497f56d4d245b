package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/match"
	"github.com/sluice-dev/sluice/enforcer/policy"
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
	e.SetView(start, gossip.View{})
	e.SetPolicy(start, compile(t, limits...))
	return e
}

// wantNames checks the result of AppendNames. Want is sorted.
func wantNames(t *testing.T, e *engine.Engine, all bool, want ...string) {
	t.Helper()
	var got []string
	for _, n := range e.AppendNames(nil, all) {
		got = append(got, strings.Join(n.Parts, "|"))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("AppendNames(all=%v) = %q, want %q", all, got, want)
	}
}

func TestEachClientIsNamedOnce(t *testing.T) {
	l := plainKey("month", "1h")
	l.Overrides = []policy.Override{{Key: []string{"free"}, Unlimited: true}, {Key: []string{"barred"}, Deny: true}}
	e := newNamingEngine(t, l, perClient("secret", 100, "1h", 0), plainKey("short", "1s"))
	for _, name := range []string{"a", "b", "a", "free", "barred"} {
		ask(e, start, client(name))
	}
	wantNames(t, e, false, "a", "b")
	ask(e, start, client("a"))
	ask(e, start, client("c"))
	wantNames(t, e, false, "c")
	wantNames(t, e, true, "a", "b", "c")
	for _, n := range e.AppendNames(nil, true) {
		if c, _, _ := e.Look(start, policy.Name{Namespace: "shop", Policy: "web", Limit: "month"}, n.Parts); c.Key != n.Key || c.Limit != n.Limit {
			t.Errorf("%+v is not the name of the counter %v", n, c.Key)
		}
	}
}
