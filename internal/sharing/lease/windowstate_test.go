package lease

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
)

// Tokens never leave a sliding window earlier at its new owner. They leave it at the same time
// if the message was quick.
func TestPastUsageExpiresAtTheNewOwner(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		per := limit.Span(rapid.SampledFrom([]int64{1000, 7000, 60_000}).Draw(t, "per")) * limit.Millisecond
		p, err := decide.SlidingWindow(1000, per)
		if err != nil {
			t.Fatal(err)
		}
		now := limit.Instant(limit.Day)
		old := decide.State{}
		wait := func(name string, most limit.Span) {
			now = now.Add(limit.Span(rapid.Int64Range(0, int64(most)).Draw(t, name)))
		}
		for range rapid.IntRange(1, 6).Draw(t, "times") {
			wait("time", per/2)
			old = p.Debit(old, now, limit.Amount(rapid.IntRange(0, 300).Draw(t, "used")))
		}
		used := p.Used(old, now)
		past := pastUsageOf(&p, old, now)
		quick := rapid.Bool().Draw(t, "quick")
		if quick {
			wait("delay", Patience)
		} else {
			wait("delay", 2*per)
		}
		moved := past.state(&p, used, now)
		for range 20 {
			got, want := p.Used(moved, now), p.Used(old, now)
			if got < want || quick && got > want+1 {
				t.Fatalf("%d tokens are used at the new owner, and %d at the old one", got, want)
			}
			now = now.Add(per / 13)
		}
	})
}

func TestPastUsageArrivesInTheNextSubWindow(t *testing.T) {
	p, err := decide.SlidingWindow(20, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	boundary := limit.Instant(limit.Day)
	sent, arrived := boundary.Add(-2*limit.Millisecond), boundary.Add(3*limit.Millisecond)
	old := p.Debit(decide.State{}, sent.Add(-800*limit.Millisecond), 2)
	past := pastUsageOf(&p, old, sent)
	if got := p.Used(past.state(&p, p.Used(old, sent), arrived), arrived); got != 2 {
		t.Errorf("%d tokens are used at the new owner, want 2", got)
	}
}

// After a delay above the tolerance, the new owner cannot tell that the sub-window has ended.
func TestALateLedgerGainsNoTokens(t *testing.T) {
	p, err := decide.SlidingWindow(20, limit.Second)
	if err != nil {
		t.Fatal(err)
	}
	boundary := limit.Instant(limit.Day)
	sent, arrived := boundary.Add(-14*limit.Millisecond), boundary.Add(2*Patience)
	old := p.Debit(decide.State{}, sent.Add(-limit.Second), 5)
	old = p.Debit(old, sent, 4)
	past := pastUsageOf(&p, old, sent)
	used := p.Used(old, sent)
	if got := p.Used(past.state(&p, used, arrived), arrived); got > used {
		t.Errorf("%d tokens are used at the new owner, and %d were at the old one", got, used)
	}
}

func TestALedgerArrivesInTheNextFixedWindow(t *testing.T) {
	const ms = limit.Millisecond
	minute, err := decide.FixedWindow(100, limit.Minute)
	if err != nil {
		t.Fatal(err)
	}
	end := limit.Instant(limit.Day)
	for name, c := range map[string]struct {
		sent, received   limit.Span // after the end of the window, each by the clock of its node
		used             limit.Amount
		wantUsed, leased limit.Amount
	}{
		"the window goes on":             {-5 * ms, -2 * ms, 90, 90, 4},
		"the window has ended":           {-2 * ms, 3 * ms, 90, 0, 0},
		"a debt remains":                 {-2 * ms, 3 * ms, 130, 34, 0},
		"the new window has begun":       {2 * ms, 5 * ms, 3, 3, 4},
		"the receiver's clock is behind": {-2 * ms, -900 * ms, 90, 90, 4},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHeir(t)
			h.params = func(limit.Instant, uint64, uint16) *decide.Params { return &minute }
			sentAt, now := end.Add(c.sent), end.Add(c.received)
			past := pastUsageOf(&minute, minute.Debit(decide.State{}, sentAt, c.used), sentAt)
			e := entry{kind: kindHandover, id: h.id, summary: summary{c.used, 4, past}}
			h.receiveLedger(now, h.view.Load(), h.view.Load().peers[1], 1, &e)
			if got := h.found().summary(now); got.used != c.wantUsed || got.leased != c.leased {
				t.Errorf("%d tokens are used and %d leased, want %d and %d", got.used, got.leased, c.wantUsed, c.leased)
			}
		})
	}
}
