package tablepeers

import (
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/table"
)

var customers, keys = []table.Name{{Namespace: "shop", Name: "customers"}}, []table.Name{{Namespace: "shop", Name: "keys"}}

func viewWithB(state membership.State) membership.View {
	return membership.View{Expected: 2, Members: []membership.Member{{Name: "b", State: state}}}
}

func TestAnEnforcerWaitsOnlyForAReadyPeerWithTheTable(t *testing.T) {
	const none, asking, has = "", "asking", "waiting"
	for name, c := range map[string]struct {
		tables        []table.Name // of b
		ready, silent bool
		view          membership.View // after the answer
		first, later  string
	}{
		"has it":         {tables: customers, ready: true, view: viewWithB(membership.Alive), first: has, later: has},
		"has another":    {tables: keys, ready: true, view: viewWithB(membership.Alive), first: none, later: none},
		"lacks it too":   {view: viewWithB(membership.Alive), first: none, later: none},
		"is not ready":   {tables: customers, view: viewWithB(membership.Alive), first: asking, later: none},
		"is older":       {silent: true, view: viewWithB(membership.Alive), first: asking, later: none},
		"stops":          {tables: customers, ready: true, view: viewWithB(membership.Leaving), first: none, later: none},
		"has crashed":    {tables: customers, ready: true, view: viewWithB(membership.Unreachable), first: none, later: none},
		"is not met yet": {silent: true, view: membership.View{Expected: 2}, first: asking, later: none},
	} {
		a, b := &Peers{Node: "a"}, &Peers{Node: "b", Own: func() ([]table.Name, bool) { return c.tables, c.ready }}
		a.Send = func(_ string, m []byte) error { _ = c.silent || b.Receive(m); return nil }
		b.Send = func(_ string, m []byte) error { a.Receive(m); return nil }
		a.SetView(viewWithB(membership.Alive))
		a.Ask()
		a.SetView(c.view)
		start := time.Unix(1, 0)
		first, _, _ := strings.Cut(a.Wait(start, customers), " ")
		later, _, _ := strings.Cut(a.Wait(start.Add(answerTime), customers), " ")
		if first != c.first || later != c.later {
			t.Errorf("the peer %s: %q and then %q, want %q and %q", name, first, later, c.first, c.later)
		}
	}
}

// FuzzReceive checks that only members can keep an enforcer unready.
func FuzzReceive(f *testing.F) {
	f.Add([]byte(`T{"from":"b"}`))
	f.Add([]byte(`T{"from":"b","answer":true,"ready":true,"tables":["shop/customers"]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		p := &Peers{Own: func() ([]table.Name, bool) { return keys, true }, Send: func(string, []byte) error { return nil }}
		p.SetView(membership.View{Expected: 1})
		p.Receive(text)
		if why := p.Wait(time.Unix(1, 0), customers); why != "" {
			t.Error(why)
		}
	})
}
