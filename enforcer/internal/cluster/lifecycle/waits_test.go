package lifecycle

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/discovery"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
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
		e.Driver().SetView(began, gossip.View{Expected: 1})
		if got := Joining(e.Driver(), true).OthersServe; got == guest {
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

func TestHowLongANewEnforcerAwaitsAStop(t *testing.T) {
	const preStop = 5 * time.Second
	for name, c := range map[string]struct {
		transfer
		announced, ends time.Duration // the peer is leaving in between
		noneReady       bool
	}{
		"no peer stops":              {transfer: transfer{othersServe: forever}},
		"a short hand-over":          {announced: preStop, ends: 7 * time.Second, transfer: transfer{othersServe: forever, want: 7 * time.Second}},
		"very many records":          {announced: preStop, ends: time.Minute, transfer: transfer{moves: time.Minute, othersServe: forever, want: time.Minute}},
		"it stays for long requests": {ends: forever, transfer: transfer{moves: time.Minute, othersServe: forever, want: time.Minute + LeaveTime}},
		"a long preStop sleep":       {announced: time.Minute, ends: forever, transfer: transfer{othersServe: forever, want: time.Minute + LeaveTime - PollInterval}},
		"the hand-over never ends":   {ends: forever, transfer: transfer{moves: forever, othersServe: forever, want: MaxJoinTime}},
		"the list is stale":          {announced: forever, transfer: transfer{othersServe: forever, want: MaxJoinTime}},
		"the others stop too":        {announced: forever, transfer: transfer{othersServe: time.Minute, want: time.Minute}},
		"all pods are deleted":       {announced: preStop, ends: forever, noneReady: true, transfer: transfer{othersServe: forever}},
	} {
		join := NewJoin(began)
		got := c.waited(func(now limit.Instant, h HandOver) bool {
			d := now.Sub(began).Duration()
			return join.AwaitsStop(now, h, Stops{Announced: d < c.announced, Leaving: c.announced <= d && d < c.ends, OthersReady: !c.noneReady})
		})
		if got != c.want {
			t.Errorf("%s: it waits for %v, want %v", name, got, c.want)
		}
		if join.IsLate(began.Add(limit.Span(got))) {
			t.Errorf("%s: no time is left to sync with the remaining peers", name)
		}
	}
}

// listing is a discovery.Source with one list.
type listing []discovery.Endpoint

func (l listing) Watch(_ context.Context, changed func([]discovery.Endpoint)) error {
	changed(l)
	return nil
}

func TestWhichPodsAnnounceAStop(t *testing.T) {
	ready := discovery.Endpoint{Ready: true, Serving: true}
	deleted := discovery.Endpoint{Serving: true, Terminating: true}
	for name, c := range map[string]struct {
		listing
		want Stops
	}{
		"a rollout":            {listing{{}, deleted, ready}, Stops{Announced: true, OthersReady: true}},
		"all pods are deleted": {listing{{}, deleted, deleted}, Stops{Announced: true}},
		"a lost node":          {listing{{}, {Terminating: true}, ready}, Stops{OthersReady: true}},
	} {
		p := Peers{Source: c.listing, Log: slog.New(slog.DiscardHandler)}
		if err := p.Watch(t.Context(), func([]discovery.Endpoint) {}); err != nil {
			t.Fatal(err)
		}
		if got := p.Stops(false); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
