package membership_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
)

// machine has a wall clock that a test can set.
type machine struct {
	began  time.Time
	offset atomic.Int64
	clock  *clock.Clock
	clocks *clock.Agreement
}

func newMachine(offset time.Duration) *machine {
	m := &machine{began: time.Now()}
	m.offset.Store(int64(offset))
	m.clock = clock.On(m, 0)
	return m
}

func (m *machine) Wall() limit.Instant {
	return limit.InstantOf(time.Now()).Add(limit.Span(m.offset.Load()))
}
func (m *machine) Monotonic() limit.Span { return limit.Span(time.Since(m.began)) }

func (m *machine) runs(o *membership.Options) {
	m.clocks = clock.NewAgreement(m.clock, o.Name, o.Guest)
	o.Clocks = m.clocks
}

func (m *machine) isAheadBy(d time.Duration) bool {
	return (time.Until(m.clock.Now().Time()) - d).Abs() < 10*time.Millisecond
}

const addressA, addressB = "10.0.0.1:7946", "10.0.0.2:7946"

// startFirst starts the enforcer a with a right clock. The list also has the address of b.
func startFirst(t *testing.T) (*memnet.Network, *listed, *peer, *machine) {
	n := memnet.New(t, 1)
	list := &listed{}
	list.set(addressA, "!"+addressB)
	m := newMachine(0)
	a := join(t, n, list, "a", addressA, m.runs)
	awaitOthers(t, 5*time.Second, map[*peer]string{a: "of 1"})
	return n, list, a, m
}

func TestAnEnforcerWithAWrongClockJoinsOnceThatIsCorrected(t *testing.T) {
	for _, offset := range []time.Duration{-2 * time.Hour, 40 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n, list, a, right := startFirst(t)
			wrong := newMachine(offset)
			b := join(t, n, list, "b", addressB, wrong.runs)
			<-time.After(time.Minute)
			if b.Refusal() == nil || a.others() != "of 1" || b.view().Expected != 0 || right.clocks.Wrong()["b"] == 0 {
				t.Fatalf("b says %v and sees %q; a sees %q, and reports %v", b.Refusal(), b.others(), a.others(), right.clocks.Wrong())
			}
			wrong.offset.Store(0)
			awaitOthers(t, 2*time.Second, map[*peer]string{a: "b of 2", b: "a of 2"})
			holdsWithin(t, 2*time.Second, "the end of the warning", func() bool { return len(right.clocks.Wrong()) == 0 })
			if b.Refusal() != nil || !right.isAheadBy(0) || !wrong.isAheadBy(0) {
				t.Errorf("b says %v; the times are %v and %v", b.Refusal(), right.clock.Now().Time(), wrong.clock.Now().Time())
			}

			right.offset.Store(int64(time.Hour))
			wrong.offset.Store(int64(time.Hour))
			holdsWithin(t, 3*time.Second, "a correction of both", func() bool { return right.isAheadBy(time.Hour) && wrong.isAheadBy(time.Hour) })
		})
	}
}

func TestRunEndsAfterALargeCorrectionOnlyIfTheEnforcerRestarts(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, list, _, _ := startFirst(t)
			wrong := newMachine(time.Hour)
			b := join(t, n, list, "b", addressB, wrong.runs, func(o *membership.Options) { o.Restarts = func() bool { return restarts } })
			holdsWithin(t, time.Second, "the refusal", func() bool { return b.Refusal() != nil })
			wrong.offset.Store(0)
			holdsWithin(t, time.Second, "the correction", func() bool { return errors.Is(b.Refusal(), clock.ErrRestart) })
			select {
			case err := <-b.done:
				b.done <- nil
				if !restarts || !errors.Is(err, clock.ErrRestart) {
					t.Errorf("Run has returned %v", err)
				}
			case <-time.After(5 * time.Second):
				if restarts {
					t.Error("Run goes on")
				}
			}
		})
	}
}

func TestEnforcersThatHaveStartedApartMeetOnlyWithTheSameTime(t *testing.T) {
	for offset, want := range map[time.Duration]string{time.Second: "b of 2", time.Hour: "of 1"} {
		synctest.Test(t, func(t *testing.T) {
			n, list, a, right := startFirst(t)
			n.Split(func(address string) bool { return address == addressA })
			b := join(t, n, list, "b", addressB, newMachine(offset).runs)
			awaitOthers(t, 5*time.Second, map[*peer]string{b: "of 2"})
			n.Sever(nil)
			<-time.After(10 * time.Second)
			if a.others() != want || offset == time.Hour && !right.isAheadBy(0) {
				t.Errorf("with an offset of %v, a sees %q at %v, want %q", offset, a.others(), right.clock.Now().Time(), want)
			}
		})
	}
}

// Members keep their streams for the time. Those break in a network partition.
func TestMembersCompareTheirClocksAgainAfterASplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, list, a, first := startFirst(t)
		second := newMachine(0)
		b := join(t, n, list, "b", addressB, second.runs)
		awaitOthers(t, 5*time.Second, map[*peer]string{a: "b of 2", b: "a of 2"})
		<-time.After(time.Minute)
		n.Split(func(address string) bool { return address == addressA })
		<-time.After(20 * time.Second)
		n.Sever(nil)
		awaitOthers(t, 20*time.Second, map[*peer]string{a: "b of 2", b: "a of 2"})
		second.offset.Store(int64(time.Hour))
		holdsWithin(t, 4*time.Second, "a warning", func() bool { return len(first.clocks.Wrong()) > 0 })
	})
}
