package overload

import (
	"fmt"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// stage is a throttle with a backlog and a time that a test sets.
type stage struct {
	*Throttle
	backlog, passed atomic.Int64 // goroutines, and nanoseconds
}

func newStage() *stage {
	s := &stage{Throttle: New()}
	s.runnable = func() int { return int(s.backlog.Load()) }
	began := time.Now()
	s.now = func() time.Time { return began.Add(time.Duration(s.passed.Load())) }
	return s
}

// late has a call wait and reports whether it took too long.
func (s *stage) late(size int) bool {
	_, late := s.wait(size)
	return late
}

// queue has calls arrive one after the other, and returns their results.
func (s *stage) queue(t *testing.T, calls int) []chan bool {
	t.Helper()
	all := make([]chan bool, calls)
	for i := range all {
		all[i] = make(chan bool, 1)
		go func() { all[i] <- s.late(measureEvery) }()
		s.awaitWaiting(t, i+1)
	}
	return all
}

func (s *stage) awaitWaiting(t *testing.T, n int) {
	t.Helper()
	wait.Until(t, fmt.Sprintf("%d waiting calls", n), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.waiting) == n
	})
}

func TestWithoutABacklogNothingWaits(t *testing.T) {
	s := newStage()
	s.backlog.Store(mostRunnable)
	for range 100 {
		if s.late(measureEvery) {
			t.Fatal("a call is late that didn't wait")
		}
	}
}

func TestCallsWaitUntilTheBacklogIsGone(t *testing.T) {
	s := newStage()
	s.backlog.Store(mostRunnable + 1)
	calls := s.queue(t, 3)
	s.backlog.Store(0)
	for i, c := range calls {
		if <-c {
			t.Errorf("call %d is late, though no time has passed", i)
		}
	}
	s.awaitWaiting(t, 0)
	if s.behind.Load() {
		t.Error("the throttle is still closed")
	}
}

// For each call that is served, the oldest one is refused if it is late.
func TestTheOldestCallsAreRefused(t *testing.T) {
	s := newStage()
	s.backlog.Store(mostRunnable + 1)
	calls := s.queue(t, 4)
	s.passed.Add(int64(patience) + 1)
	fresh := make(chan bool, 1)
	go func() { fresh <- s.late(1) }()
	s.awaitWaiting(t, 5)
	s.backlog.Store(0)
	for i, refused := range []bool{true, true, false, false, false} {
		if got := <-append(calls, fresh)[i]; got != refused {
			t.Errorf("call %d: refused %v, want %v", i, got, refused)
		}
	}
}

// connect returns both ends of a connection that waits at a throttle.
func connect(t *testing.T, g *Throttle) (client net.Conn, server *conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	accepted, err := g.Listen(l).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), accepted.Close() })
	return client, accepted.(*conn)
}

// A proxy that sends faster than its calls are read gets refusals for those that have
// waited in the socket, and answers for those that follow.
func TestCallsThatWaitInTheSocketAreRefused(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("unread knows the size of the backlog only on Linux")
	}
	s := newStage()
	client, server := connect(t, s.Throttle)
	if _, err := client.Write(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the data to arrive", func() bool { return unread(server.TCPConn) >= 1000 })
	fallBehind := func() {
		s.mu.Lock() // until the release of the last read has ended: it resets behind
		defer s.mu.Unlock()
		s.behind.Store(true)
	}
	fallBehind()
	read := func(size int, late bool) {
		t.Helper()
		n, err := server.Read(make([]byte, size))
		if err != nil || Late(server.LocalAddr()) != late {
			t.Errorf("%d bytes: late %v, want %v; %v", n, !late, late, err)
		}
		fallBehind()
	}
	read(100, false)
	s.passed.Add(int64(patience) + 1)
	read(100, true)
	read(100, true) // it was there then
	read(1000, true)
	if _, err := client.Write(make([]byte, leastCall)); err != nil {
		t.Fatal(err)
	}
	read(100, false)
}

func TestOtherAddressesAreNeverLate(t *testing.T) {
	if Late(nil) || Late(&net.TCPAddr{}) {
		t.Error("an address is late that belongs to no throttle")
	}
}

func TestTheBacklogIsMeasured(t *testing.T) {
	measure := runnable()
	const many = 10_000
	done := make(chan struct{}, many)
	most := 0
	for range many {
		go func() { done <- struct{}{} }()
		most = max(most, measure())
		if most > 0 {
			break
		}
	}
	if most == 0 {
		t.Errorf("of %d new goroutines none was ever runnable", many)
	}
}

func BenchmarkAnIdleThrottle(b *testing.B) {
	g := New()
	for b.Loop() {
		g.wait(callSize)
	}
}
