package clock_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
)

const (
	epoch = limit.Instant(1_800_000_000 * limit.Second)
	sec   = limit.Second
	hour  = limit.Hour
)

// world has enforcers whose messages take no time.
type world struct {
	t       *testing.T
	elapsed limit.Span
	pool    []*enforcer // those that have joined
	starts  int
}

type enforcer struct {
	*clock.Agreement
	world             *world
	clock             *clock.Clock
	name              string
	guest, old        bool // an old one tells no time
	offset, suspended limit.Span
	last              limit.Instant
}

func (e *enforcer) Wall() limit.Instant   { return epoch.Add(e.world.elapsed + e.offset) }
func (e *enforcer) Monotonic() limit.Span { return e.world.elapsed - e.suspended }

// newWorld returns a running pool whose machines have been right at its start.
func newWorld(t *testing.T, size int) *world {
	w := &world{t: t}
	for range size {
		w.mustJoin(w.start(0, false))
	}
	w.run(5 * sec)
	return w
}

func (w *world) start(offset limit.Span, guest bool) *enforcer { return w.startAfter(0, offset, guest) }

func (w *world) startAfter(stored limit.Instant, offset limit.Span, guest bool) *enforcer {
	w.starts++
	e := &enforcer{world: w, name: fmt.Sprint("e", w.starts), offset: offset, guest: guest}
	e.clock = clock.On(e, stored)
	e.Agreement = clock.NewAgreement(e.clock, e.name, guest)
	return e
}

func (e *enforcer) ask(peers ...*enforcer) (answers []clock.Sample) {
	for _, p := range peers {
		s := clock.Sample{Asked: e.Monotonic(), Answered: e.Monotonic()}
		if !p.old {
			s.Reading = p.Read()
		}
		answers = append(answers, s)
	}
	return answers
}

// join lets an enforcer try to join for some time, and returns the last verdict.
func (w *world) join(e *enforcer, patience limit.Span) error {
	for until := w.elapsed + patience; ; w.run(clock.RetryInterval) {
		err := e.Join(e.ask(w.pool...))
		if err == nil {
			w.pool = append(w.pool, e)
		}
		if err == nil || w.elapsed >= until {
			return err
		}
	}
}

func (w *world) mustJoin(e *enforcer) {
	w.t.Helper()
	if err := w.join(e, clock.Tolerance+sec); err != nil {
		w.t.Fatal(err)
	}
}

// run lets time pass. In each interval, every enforcer asks one other.
func (w *world) run(d limit.Span) {
	for until := w.elapsed + d; w.elapsed < until; {
		w.elapsed += clock.RetryInterval
		for _, e := range w.pool {
			if w.elapsed%clock.Interval == 0 && !e.old {
				e.keepTime()
			}
			if now := e.clock.Now(); now < e.last {
				w.t.Fatalf("the time of %s steps back by %v", e.name, e.last.Sub(now).Duration())
			}
			e.last = e.clock.Now()
		}
	}
}

func (e *enforcer) keepTime() {
	peers := map[string]*enforcer{}
	for _, p := range e.world.pool {
		if p != e && !p.guest {
			peers[p.name] = p
		}
	}
	members := slices.Sorted(maps.Keys(peers))
	for left := slices.Clone(members); len(left) > 0; {
		name := e.Next(left)
		left = slices.DeleteFunc(left, func(n string) bool { return n == name })
		if !e.Note(name, e.ask(peers[name])[0]) {
			break
		}
	}
	e.Steer(members)
}

// expectTime checks by how much the time of each enforcer in the pool is ahead of the true one.
func (w *world) expectTime(when string, want, tolerance limit.Span) {
	w.t.Helper()
	for _, e := range w.pool {
		if got := e.clock.Now().Sub(epoch.Add(w.elapsed)); got < want-tolerance || got > want+tolerance {
			w.t.Errorf("%s, %s is ahead by %v, want %v", when, e.name, got.Duration(), want.Duration())
		}
	}
}

func TestACloseClockJoinsAndMovesNoOther(t *testing.T) {
	for _, size := range []int{1, 2, 3} {
		for _, offset := range []limit.Span{-29 * sec, -sec, 0, 50 * limit.Millisecond, 29 * sec} {
			w := newWorld(t, size)
			w.mustJoin(w.start(offset, false))
			w.expectTime(fmt.Sprint("when a clock ", offset.Duration(), " ahead joins a pool of ", size), 0, 0)
			w.run(limit.Minute)
			w.expectTime("a minute later", 0, 0)
		}
	}
}

func TestAFarClockStaysOutUntilItIsCorrected(t *testing.T) {
	for offset, want := range map[limit.Span]error{-2 * hour: nil, -31 * sec: nil, 31 * sec: nil, 2 * hour: clock.ErrRestart} {
		w := newWorld(t, 3)
		e := w.start(offset, false)
		err := w.join(e, limit.Minute)
		if err == nil || clock.IsBrief(err) || !strings.Contains(err.Error(), clock.Describe(offset)+` that of "e1"`) {
			t.Errorf("a clock %v ahead gets %v", offset.Duration(), err)
		}
		w.pool[0].Note(e.name, w.pool[0].ask(e)[0])
		if own, seen := e.Wrong(), w.pool[0].Wrong(); own[e.name] != offset || len(seen) != 1 || seen[e.name] != offset {
			t.Errorf("a clock %v ahead reports %v, and the pool %v", offset.Duration(), own, seen)
		}
		e.offset = 0
		if err := w.join(e, sec); !errors.Is(err, want) {
			t.Errorf("after a correction by %v, it gets %v, want %v", offset.Duration(), err, want)
		}
		w.expectTime("then", 0, 0)
	}
}

func TestARefusedEnforcerBeginsNoPoolWhileItsPeersAreBrieflyAway(t *testing.T) {
	w := newWorld(t, 1)
	e := w.start(hour, false)
	_ = w.join(e, 0)
	w.pool = nil
	if w.join(e, 20*sec) == nil {
		t.Fatal("it has begun its own pool")
	}
	w.mustJoin(e)
	w.expectTime("once the older enforcer is gone for good", hour, 0)
}

func TestTheOlderEnforcersAreWrong(t *testing.T) {
	for _, offset := range []limit.Span{-2 * hour, 2 * limit.Minute} {
		w := &world{t: t}
		for range 2 {
			w.mustJoin(w.start(offset, false))
		}
		e := w.start(0, false)
		if w.join(e, 5*sec) == nil {
			t.Fatal("the right clock has joined the wrong ones")
		}
		for _, older := range w.pool {
			older.offset = 0
		}
		if err := w.join(e, 3*sec); err != nil {
			t.Fatalf("after their correction: %v", err)
		}
		w.run(2 * sec)
		w.expectTime("at first", max(0, offset), sec/2)
		w.run(16 * limit.Minute)
		w.expectTime("later", max(0, offset/2), sec/2)
		w.run(17 * limit.Minute)
		w.expectTime("in the end", 0, 0)
	}
}

func TestOnlyMostClocksMoveThePool(t *testing.T) {
	for _, tc := range []struct {
		size, stepped, old int
		moves              bool
	}{{1, 1, 0, true}, {2, 1, 0, false}, {2, 2, 0, true}, {3, 1, 0, false}, {3, 2, 0, true}, {4, 2, 0, false}, {7, 4, 0, true}, {3, 1, 2, false}} {
		for _, step := range []limit.Span{-2 * sec, 2 * sec, 2 * hour} {
			w := newWorld(t, tc.size)
			for i, e := range w.pool {
				e.old = i >= tc.size-tc.old
			}
			w.run(5 * sec)
			for _, e := range w.pool[:tc.stepped] {
				e.offset = step
			}
			w.run(limit.Minute)
			want := limit.Span(0)
			if tc.moves {
				want = step
			}
			w.expectTime(fmt.Sprintf("%+v, after a step of %v", tc, step.Duration()), want, 0)
			if wrong := w.pool[0].Wrong(); (wrong["e1"] != 0) != (step == 2*hour && !tc.moves) {
				t.Errorf("%+v: after a step of %v, these clocks count as wrong: %v", tc, step.Duration(), wrong)
			}
		}
	}
}

func TestGuestsFollowAndMoveNoClock(t *testing.T) {
	w := newWorld(t, 1)
	for _, offset := range []limit.Span{-2 * hour, -sec, 20 * sec, 20 * sec, 20 * sec} {
		w.mustJoin(w.start(offset, true))
	}
	for _, guest := range w.pool[1:] {
		guest.offset = 2 * hour
		w.pool[0].Note(guest.name, w.pool[0].ask(guest)[0])
	}
	w.run(10 * sec)
	w.expectTime("with wrong guests", 0, 0)
	if err := w.join(w.start(2*hour, true), sec); err == nil {
		t.Error("a guest that is far ahead has joined")
	}
	w.pool[0].offset = hour
	w.run(2 * sec)
	w.expectTime("after a correction of the enforcer", hour, 0)
}

func TestASuspendedEnforcerCatchesUp(t *testing.T) {
	for _, size := range []int{2, 3} {
		for _, wallOffset := range []limit.Span{0, -hour} {
			w := newWorld(t, size)
			w.elapsed += hour
			w.pool[0].suspended = hour
			w.pool[0].offset = wallOffset
			w.run(sec)
			w.expectTime(fmt.Sprint("in a pool of ", size, " with a wall clock ", wallOffset.Duration(), " ahead"), 0, 0)
		}
	}
}

func TestADelayIsNoWrongClock(t *testing.T) {
	for _, late := range []string{"question", "answer"} {
		w := newWorld(t, 1)
		slowAnswer := func(e, peer *enforcer) clock.Sample {
			s := e.ask(peer)[0]
			w.elapsed += hour
			if late == "question" {
				s.Reading = peer.Read()
			}
			s.Answered = e.Monotonic()
			return s
		}
		older := w.pool[0]
		e := w.start(0, false)
		if err := e.Join([]clock.Sample{slowAnswer(e, older)}); err != nil {
			t.Fatalf("after a late %s: %v", late, err)
		}
		w.pool = append(w.pool, e)
		s := slowAnswer(older, e)
		older.Note(e.name, s)
		older.Steer([]string{e.name})
		if wrong := older.Wrong(); len(wrong) > 0 || !older.MayMeet(s) {
			t.Errorf("after a late %s, these clocks count as wrong: %v", late, wrong)
		}
		w.elapsed += limit.Minute
		w.expectTime("after a late "+late, 0, 0)
	}
}

func TestEnforcersThatStartTogether(t *testing.T) {
	for _, tc := range []struct{ offsets, refused []limit.Span }{
		{[]limit.Span{0, 2 * sec, -sec}, nil},
		{[]limit.Span{hour, 0, 0}, []limit.Span{hour}},
		{[]limit.Span{-hour, 0, 0}, []limit.Span{-hour}},
		{[]limit.Span{hour, 0}, []limit.Span{hour}},
	} {
		w := &world{t: t}
		var all []*enforcer
		for _, offset := range tc.offsets {
			all = append(all, w.start(offset, false))
		}
		answers := all[0].ask(all...)
		var refused []limit.Span
		for i, e := range all {
			if e.Join(slices.Delete(slices.Clone(answers), i, i+1)) == nil {
				w.pool = append(w.pool, e)
			} else {
				refused = append(refused, e.offset)
			}
		}
		if !slices.Equal(refused, tc.refused) {
			t.Errorf("of the offsets %v, %v are refused, want %v", tc.offsets, refused, tc.refused)
		}
		w.expectTime("at the start", w.pool[0].clock.Now().Sub(epoch), 0)
		w.run(limit.Minute)
		w.expectTime("later", 0, 0)
	}
}

func TestStoredCountsFromTheFutureMoveNoPool(t *testing.T) {
	w := newWorld(t, 2)
	e := w.startAfter(epoch.Add(hour), 0, false)
	if err := w.join(e, sec); err != nil {
		t.Errorf("it gets %v", err)
	}
	w.expectTime("then", 0, 0)
}

func TestPoolsWithDifferentTimesStayApart(t *testing.T) {
	w := newWorld(t, 1)
	older := w.pool[0]
	loner := w.start(hour, false)
	if err := loner.Join(nil); err != nil {
		t.Fatal(err)
	}
	s := older.ask(loner)[0]
	older.Note(loner.name, s)
	w.run(2 * sec)
	if older.MayMeet(s) || loner.MayMeet(loner.ask(older)[0]) || older.Wrong()[loner.name] < hour-sec {
		t.Errorf("they may meet, or the pool reports only %v", older.Wrong())
	}
	w.expectTime("afterwards", 0, 0)
}

func TestTheFormatOfAReading(t *testing.T) {
	const stored = "\x02" + "\x00\x00\x00\x00\x00\x00\x01\x02" + "\x00\x00\x00\x00\x00\x00\x00\x03" + "\x00\x00\x00\x00\x00\x00\x00\x04" + "\x02ab"
	want := clock.Reading{Role: clock.Member, Time: 258, Lead: 3, Wall: 4, Name: "ab"}
	if got, err := clock.Decode([]byte(stored + "a later field")); got != want || err != nil || string(want.Encode()) != stored {
		t.Errorf("got %+v, %v and %q", got, err, want.Encode())
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(clock.Reading{Role: clock.Member, Time: epoch, Wall: epoch, Name: "a"}.Encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := clock.Decode(b); err == nil && !strings.HasPrefix(string(b), string(r.Encode())) {
			t.Errorf("%q becomes %q", b, r.Encode())
		}
	})
}
