package lifecycle

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

const (
	began   = limit.Instant(limit.Hour)
	forever = time.Hour
)

// transfer is the course of a hand-over. Its times count from the beginning of the wait.
type transfer struct {
	moves, done, othersServe time.Duration // until, from and until
	want                     time.Duration
}

// waited returns how long an enforcer waits for a transfer.
func (c transfer) waited(waits func(limit.Instant, HandOver) bool) (d time.Duration) {
	for ; d < forever; d += PollInterval {
		h := HandOver{Done: d >= c.done, OthersServe: d < c.othersServe}
		if c.moves > 0 {
			h.MovedAt = began.Add(limit.Span(min(d, c.moves)))
		}
		if !waits(began.Add(limit.Span(d)), h) {
			break
		}
	}
	return d
}

func TestHowLongANewEnforcerCopies(t *testing.T) {
	for name, c := range map[string]transfer{
		"no records":               {done: forever, othersServe: forever},
		"a few":                    {moves: time.Second, done: time.Second, othersServe: forever, want: time.Second},
		"very many":                {moves: time.Minute, done: time.Minute, othersServe: forever, want: time.Minute},
		"the peers get stuck":      {moves: time.Minute, done: forever, othersServe: forever, want: time.Minute + JoinTime},
		"the copy never ends":      {moves: forever, done: forever, othersServe: forever, want: MaxJoinTime},
		"no other enforcer serves": {moves: forever, done: forever},
		"the others stop":          {moves: forever, done: forever, othersServe: time.Minute, want: time.Minute + JoinTime - PollInterval},
	} {
		if got := c.waited(NewJoin(began).AwaitsCopy); got != c.want {
			t.Errorf("%s: it waits for %v, want %v", name, got, c.want)
		}
	}
}

func TestNobodyTakesTheCallsOfAGuest(t *testing.T) {
	for _, guest := range []bool{false, true} {
		e, err := engine.New(engine.Options{Node: "new", MaxKeys: 100, Born: began, Guest: guest})
		if err != nil {
			t.Fatal(err)
		}
		e.SetView(began, gossip.View{Expected: 1})
		if got := Joining(e, true).OthersServe; got == guest {
			t.Errorf("guest: %v; others serve: %v", guest, got)
		}
	}
}

func TestHowLongAStoppingEnforcerStays(t *testing.T) {
	const drainTime = 5 * time.Minute
	for name, c := range map[string]transfer{
		"nothing is left":          {othersServe: forever},
		"very many records":        {moves: time.Minute, done: time.Minute, othersServe: forever, want: time.Minute + confirmTime},
		"nobody takes them":        {done: forever, othersServe: forever, want: LeaveTime},
		"the peers get stuck":      {moves: time.Minute, done: forever, othersServe: forever, want: time.Minute + LeaveTime},
		"the drain time is over":   {moves: forever, done: forever, othersServe: forever, want: drainTime + LeaveTime - PollInterval},
		"no other enforcer serves": {moves: forever, done: forever, want: LeaveTime},
	} {
		if got := c.waited(NewLeave(began, began.Add(limit.Span(drainTime))).Waits); got != c.want {
			t.Errorf("%s: it waits for %v, want %v", name, got, c.want)
		}
	}
}
