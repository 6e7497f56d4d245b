package peerdata

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

var customers, keys = table.Name{Namespace: "shop", Name: "customers"}, table.Name{Namespace: "shop", Name: "keys"}

// copyOf returns a table whose rows have about 100 bytes.
func copyOf(name table.Name, rows int) []Copy {
	e := table.New()
	for i := range rows {
		_ = e.Put(fmt.Sprint("c", i), []table.Field{{Column: "org", Value: fmt.Sprintf("ö%090d", i)}, {Column: "note"}})
	}
	return []Copy{{Name: name, Rows: e.Table(), WrittenAt: time.Unix(5, 0)}}
}

func viewOf(members ...membership.Member) membership.View {
	return membership.View{Expected: 1 + len(members), Members: members}
}

func viewWithB(state membership.State) membership.View {
	return viewOf(membership.Member{Name: "b", State: state})
}

// connect returns two enforcers that see each other. The first one has nothing, and has asked the other.
func connect(ofB *Status) (a, b *Peers) {
	a = &Peers{Node: "a"}
	b = &Peers{Node: "b", Own: func() Status { return *ofB }}
	a.Send = func(_ string, m []byte) error { b.Receive(m); return nil }
	b.Send = func(_ string, m []byte) error { a.Receive(m); return nil }
	a.SetView(viewWithB(membership.Alive))
	b.SetView(viewOf(membership.Member{Name: "a", State: membership.Alive}))
	a.Ask()
	return a, b
}

func TestAnEnforcerWaitsOnlyForAReadyPeerWithTheTable(t *testing.T) {
	const none, asking, has = "", "asking", "waiting"
	withTable := Status{Ready: true, Tables: copyOf(customers, 1)}
	for name, c := range map[string]struct {
		b            Status
		silent       bool
		view         membership.View // after the answer
		first, later string
	}{
		"has it":         {b: withTable, view: viewWithB(membership.Alive), first: has, later: has},
		"has another":    {b: Status{Ready: true, Tables: copyOf(keys, 1)}, view: viewWithB(membership.Alive), first: none, later: none},
		"lacks it too":   {view: viewWithB(membership.Alive), first: none, later: none},
		"is not ready":   {b: Status{Tables: withTable.Tables}, view: viewWithB(membership.Alive), first: asking, later: none},
		"is older":       {silent: true, view: viewWithB(membership.Alive), first: asking, later: none},
		"stops":          {b: withTable, view: viewWithB(membership.Leaving), first: none, later: none},
		"has crashed":    {b: withTable, view: viewWithB(membership.Unreachable), first: none, later: none},
		"is not met yet": {silent: true, view: membership.View{Expected: 2}, first: asking, later: none},
	} {
		a, _ := connect(&c.b)
		if c.silent {
			a.SetView(membership.View{}) // forgets the answer
		}
		a.SetView(c.view)
		start := time.Unix(1, 0)
		first, _, _ := strings.Cut(a.Wait(start, []table.Name{customers}), " ")
		later, _, _ := strings.Cut(a.Wait(start.Add(answerTime), []table.Name{customers}), " ")
		if first != c.first || later != c.later {
			t.Errorf("the peer %s: %q and then %q, want %q and %q", name, first, later, c.first, c.later)
		}
	}
}

func TestATableArrivesInPieces(t *testing.T) {
	const rows = 30_000
	ofB := &Status{Tables: copyOf(customers, rows)}
	a, _ := connect(ofB)
	got, err := a.Fetch(t.Context(), customers, 1<<30)
	if err != nil || got.Rows.Len() != rows || got.WrittenAt.Unix() != 5 {
		t.Fatalf("the copy is %+v, with the error %v", got.WrittenAt, err)
	}
	for key, want := range ofB.Tables[0].Rows.All() {
		if row, _ := got.Rows.Find(key); row.Get("org") != want.Get("org") {
			t.Fatalf("the row %s has %q, want %q", key, row.Get("org"), want.Get("org"))
		}
	}
	if _, err := a.Fetch(t.Context(), customers, 1<<20); err == nil || !strings.Contains(err.Error(), "budget") {
		t.Errorf("a table above the budget: %v", err)
	}
	if _, err := a.Fetch(t.Context(), keys, 1<<30); !errors.Is(err, ErrNoPeer) {
		t.Errorf("a table that no enforcer has: %v", err)
	}
}

func TestPiecesOfTwoLoadsAreNotMixed(t *testing.T) {
	ofB := &Status{Tables: copyOf(customers, 30_000)}
	a, b := connect(ofB)
	reloaded := copyOf(customers, 30_000)
	b.Send = func(_ string, m []byte) error {
		ofB.Tables = reloaded
		a.Receive(m)
		return nil
	}
	if _, err := a.Fetch(t.Context(), customers, 1<<30); err == nil || !strings.Contains(err.Error(), "reloaded") {
		t.Errorf("the error is %v", err)
	}
}

func TestAGuestGetsNoRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(&Status{Tables: copyOf(customers, 1)})
		b.SetView(viewOf(membership.Member{Name: "a", State: membership.Alive, Guest: true}))
		if _, err := a.Fetch(t.Context(), customers, 1<<30); err == nil {
			t.Error("it has got them")
		}
	})
}

func TestOnlyAReadyPeerWithTheSameSeedVouchesForTheCounts(t *testing.T) {
	for name, c := range map[string]struct {
		b    Status
		want bool
	}{
		"has them":        {Status{Ready: true, Seed: "s"}, true},
		"is starting too": {Status{Seed: "s"}, false},
		"lacks them too":  {Status{Ready: true, Seed: "s", LacksCounts: true}, false},
		"has other keys":  {Status{Ready: true, Seed: "t"}, false},
	} {
		a, _ := connect(&c.b)
		have := a.HaveCounts("s")
		answered := a.AllAnswered()
		if have != c.want || !answered {
			t.Errorf("the peer %s: the pool has its counts: %v; all have answered: %v", name, have, answered)
		}
	}
}

func TestAPeerThatHasMissedTwoOthersDoesNotVouch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(&Status{Ready: true, Seed: "s"})
		vouchesAfter := func(d time.Duration) bool {
			time.Sleep(d)
			a.Ask()
			return a.HaveCounts("s")
		}
		b.SetView(viewOf(membership.Member{Name: "a", State: membership.Unreachable}, membership.Member{Name: "c", State: membership.Unreachable}))
		b.SetView(viewOf(membership.Member{Name: "a", State: membership.Alive}))
		for range 3 {
			if vouchesAfter(doubtTime / 2) {
				t.Error("it vouches to an enforcer that has restarted")
			}
		}
		if !vouchesAfter(2 * doubtTime) {
			t.Error("it never vouches again")
		}
	})
}

// FuzzReceive checks that only members can keep an enforcer unready, or get its rows.
func FuzzReceive(f *testing.F) {
	f.Add([]byte(`T{"from":"b"}`))
	f.Add([]byte(`T{"from":"b","answer":true,"ready":true,"tables":["shop/customers"]}`))
	f.Add([]byte(`R{"from":"b","id":"1","table":"shop/keys","part":0}`))
	f.Add([]byte("W{\"id\":\"1\"}\n\x01a\x00"))
	own := Status{Ready: true, Tables: copyOf(keys, 1)}
	f.Fuzz(func(t *testing.T, text []byte) {
		p := &Peers{Own: func() Status { return own }}
		p.Send = func(_ string, m []byte) error {
			if m[0] == rowsKind {
				t.Error("a stranger gets rows")
			}
			return nil
		}
		p.SetView(membership.View{Expected: 1})
		p.Receive(text)
		if why := p.Wait(time.Unix(1, 0), []table.Name{customers}); why != "" {
			t.Error(why)
		}
	})
}

func FuzzPutRows(f *testing.F) {
	f.Add([]byte("\x01a\x01\x03org\x04acme"))
	f.Fuzz(func(t *testing.T, rows []byte) {
		editor := table.New()
		if putRows(editor, rows) != nil {
			return
		}
		first := editor.Table()
		again := table.New()
		for part := range table.Parts {
			if err := putRows(again, appendPart(nil, first, part)); err != nil {
				t.Fatal(err)
			}
		}
		if again.Table().Len() != first.Len() {
			t.Error("rows are lost on the way")
		}
	})
}

func TestOthersServe(t *testing.T) {
	for name, c := range map[string]struct {
		first, later bool // b is ready
		state        membership.State
		want         bool
	}{
		"a ready peer":             {first: true, later: true, want: true},
		"it is no longer ready":    {first: true},
		"it starts too":            {},
		"it has just become ready": {later: true},
		"it stops":                 {first: true, later: true, state: membership.Leaving},
		"it has crashed":           {first: true, later: true, state: membership.Unreachable},
	} {
		b := Status{Ready: c.first}
		a, _ := connect(&b)
		b.Ready = c.later
		a.SetView(viewWithB(c.state))
		a.Ask()
		if got := a.OthersServe(); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
	unanswered := &Peers{Node: "a"}
	unanswered.SetView(viewWithB(membership.Alive))
	if !unanswered.OthersServe() {
		t.Error("a peer that has not answered yet does not count")
	}
}
