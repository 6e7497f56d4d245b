package account_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/account"
)

const million = 1_000_000

// expiring returns a store with a million counters that all expire a second after start.
func expiring(b *testing.B) (*account.Store, account.Ref) {
	s := newStore(b, account.Options{MaxKeys: 2 * million})
	ref := meters(s, bucket(10, limit.Second, 10))[0]
	for i := range uint64(million) {
		s.Charge(start, []account.Charge{{Key: key(i), Meter: ref, Cost: 10}})
	}
	return s, ref
}

// durations collects the durations of many operations. It keeps only those above a microsecond.
type durations struct {
	n    int
	long []time.Duration
}

func (l *durations) add(d time.Duration) {
	l.n++
	if d > time.Microsecond {
		l.long = append(l.long, d)
	}
}

// report reports the longest duration, and for each n the one that 1 of n operations exceeded.
// The unit is microseconds, and durations below 1 are 0.
func (l *durations) report(b *testing.B, name string, oneIn ...int) {
	slices.Sort(l.long)
	from := func(longest int) float64 {
		if at := len(l.long) - 1 - longest; at >= 0 {
			return float64(l.long[at].Nanoseconds()) / 1000
		}
		return 0
	}
	for _, n := range oneIn {
		b.ReportMetric(from(l.n/n), fmt.Sprintf("%s-1in%d-µs", name, n))
	}
	b.ReportMetric(from(0), name+"-max-µs")
}

// BenchmarkExpiryUnderOneLock measures how long Expire holds one lock. The budget of a call is
// one batch, so each call removes counters under a single lock.
func BenchmarkExpiryUnderOneLock(b *testing.B) {
	var held durations
	forgotten := 0
	for b.Loop() {
		b.StopTimer()
		s, _ := expiring(b)
		now := start.Add(limit.Second + 200*limit.Millisecond)
		b.StartTimer()
		for s.Stats().Keys > 0 {
			for range 100 {
				began := time.Now()
				n := s.Expire(now, account.ExpireBatch)
				if n > 0 {
					held.add(time.Since(began))
				}
				forgotten += n
			}
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(forgotten), "ns/key")
	b.ReportMetric(0, "ns/op")
	held.report(b, "held", 2, 100)
}

// BenchmarkDecisionsWhileAMillionKeysExpire measures the latency of single decisions. Another
// goroutine calls Expire, first with nothing to remove, then with a million counters. In both
// cases the longest times show when the operating system ran another process.
func BenchmarkDecisionsWhileAMillionKeysExpire(b *testing.B) {
	var idle, busy durations
	for b.Loop() {
		s, ref := expiring(b)
		decisions(s, ref, start.Add(limit.Millisecond), &idle)
		decisions(s, ref, start.Add(2*limit.Second), &busy)
		if n := s.Stats().Expired; n < million {
			b.Fatalf("%d counters expired, want %d", n, million)
		}
	}
	b.ReportMetric(0, "ns/op")
	idle.report(b, "quiet", 1000, 10_000)
	busy.report(b, "expiring", 1000, 10_000)
}

// decisions decides requests of a thousand other clients for two seconds, while another goroutine
// calls Expire. It adds the duration of each decision to took.
func decisions(s *account.Store, ref account.Ref, now limit.Instant, took *durations) {
	const length, every = 2 * time.Second, 20 * time.Millisecond
	stop := make(chan struct{})
	var done sync.WaitGroup
	done.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				s.Expire(now, 50_000)
			}
		}
	})
	charges := make([]account.Charge, 1)
	began := time.Now()
	for last := began; last.Sub(began) < length; {
		charges[0] = account.Charge{Key: key(uint64(2*million + took.n%1000)), Meter: ref, Cost: 1}
		s.Charge(now, charges)
		at := time.Now()
		took.add(at.Sub(last))
		last = at
	}
	close(stop)
	done.Wait()
}
