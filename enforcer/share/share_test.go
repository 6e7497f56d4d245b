package share_test

// These tests stand for programs that were written against commit 32927de. They use only its names,
// and pass there too.

import (
	"math"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/account"
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/lease"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/share"
)

const (
	start = limit.Instant(1_760_000_000 * limit.Second)
	delay = 8 * limit.Millisecond
)

// thousand returns a limit of 1000 tokens in a pool of two.
func thousand(t *testing.T, per limit.Span) (*decide.Params, *share.Rule) {
	t.Helper()
	p, err := decide.TokenBucket(1000, per, 1000)
	if err != nil {
		t.Fatal(err)
	}
	r := share.NewRule(&p, 2, delay, false)
	return &p, &r
}

// inboxes has the unread messages of two nodes.
type inboxes [2][]share.State

func (in *inboxes) Tell(node int32, s *share.State) { in[node] = append(in[node], *s) }

func (in *inboxes) TellRest(s *share.State, heard func(int32) bool) {
	for node := range int32(len(in)) {
		if !heard(node) {
			in.Tell(node, s)
		}
	}
}

func TestTwoNodesShareALimit(t *testing.T) {
	p, r := thousand(t, limit.Second)
	home := share.NewHome(r, start, start)
	var (
		locals   [2]share.Local
		states   [2]decide.State
		in       inboxes
		admitted int
	)
	for i := range locals {
		locals[i].Start(r, start, states[i], 0, 0, 7)
	}
	for ms := range uint32(10_000) {
		now := start.Add(limit.Span(ms) * limit.Millisecond)
		for i := range locals {
			l := &locals[i]
			s := l.Settle(p, r, states[i], now)
			for _, told := range in[i] {
				if told.Line && told.Era != l.Era {
					t.Fatalf("got a message for era %d, want %d", told.Era, l.Era)
				}
				s = l.Hear(p, r, s, now, &told)
			}
			ok := l.Admits(p, r, s, now, 1)
			if ok {
				s = p.Move(s, now, 1)
				admitted++
			}
			l.Count(p, r, now, 1, ok)
			if l.Due(p, r, s, now) {
				rep := l.Report(p, r, s, now)
				home.Apply(p, r, share.Sender{Node: int32(i), Life: 1, Seq: ms}, &rep, now)
			}
			states[i] = s
			in[i] = nil
		}
		home.Check(p, r, now, share.Pool{Reached: 2}, 0, 1, &in)
	}
	if admitted < 10_950 || admitted > 11_010 {
		t.Errorf("admitted %d of 20,000 requests in 10 s, want about 11,000", admitted)
	}
}

func TestAHandOverKeepsTheUsage(t *testing.T) {
	p, r := thousand(t, 24*limit.Hour)
	former, next := share.NewHome(r, start, start), share.NewHome(r, start, start)
	for i, taken := range []int64{600, 700} { // the second report reaches the former owner late
		now := start.Add(limit.Span(i) * limit.Millisecond)
		former.Apply(p, r, share.Sender{Node: 1}, &share.Report{Taken: taken, Era: 1, Fresh: true}, now)
		rep := former.HandOver(p, r, now)
		next.Apply(p, r, share.Sender{}, &rep, now)
		if got := next.State(p, r, now).Level; !next.Handed() || math.Round(got) != float64(1000-taken) {
			t.Errorf("handed over: %v, with %.1f tokens, want %d", next.Handed(), got, 1000-taken)
		}
	}
}

func TestTheFieldsOfALocalTakeEffect(t *testing.T) {
	p, r := thousand(t, limit.Hour)
	l := share.Local{Era: 3}
	s := l.Hear(p, r, decide.State{}, start, &share.State{Level: 1000, Heir: true})
	if !l.Heir || l.Idle(start) {
		t.Error("the backup's copy is not kept")
	}
	l.Heir = false
	if !l.Idle(start) {
		t.Error("an unused counter is not idle")
	}
	l.Count(p, r, start, 5, true)
	if rep := l.Register(p, r, s, start); rep.Era != 3 || rep.Taken != 5 || rep.Untold != 5 {
		t.Errorf("got %+v, want era 3 and 5 tokens, all untold", rep)
	}
}

func TestAStorePassesCounters(t *testing.T) {
	p, _ := thousand(t, limit.Hour)
	store, err := account.New(account.Options{MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	store.SetPool(2, delay)
	ref := store.SetMeters(start, []account.Meter{{Limit: 1, Params: *p}})[0]
	id := lease.Charge{ID: share.ID{Key: limit.Key{Hi: 1, Lo: 2}, Limit: 1}}.ID
	take := func(cost limit.Amount) bool {
		return store.Charge(start, []account.Charge{{Key: id.Key, Meter: ref, Cost: cost}})
	}

	take(100)
	var rep share.Report
	store.Changed(start, 10, func(c *share.Counter) bool {
		c.Settle(start)
		if c.ID == id && c.Due(start) && c.Rule.MustTell(100) {
			rep = c.Report(start)
		}
		c.Rest(start)
		c.Look = c.Look.Add(limit.Second)
		return true
	})
	if rep.Taken != 100 {
		t.Errorf("reported %d tokens, want 100", rep.Taken)
	}
	store.Sweep(start.Add(limit.Second/2), 10, false, func(*share.Counter) bool {
		t.Error("the store passed a counter before its Look")
		return true
	})

	store.With(start, id.Key, ref, false, func(c *share.Counter) {
		c.Hear(start, &share.State{Level: 5, Line: true, Seen: rep.Taken, Era: rep.Era})
	})
	if take(6) || !take(5) {
		t.Error("the store does not admit exactly the 5 tokens that the owner has left")
	}
}
