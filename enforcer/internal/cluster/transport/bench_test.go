package transport_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

func BenchmarkFrame(b *testing.B) {
	for _, keyed := range []bool{false, true} {
		name := "plain"
		options := keys(nil)
		if keyed {
			name = "sealed"
			options = keys(ring(b, 1))
		}
		b.Run(name, func(b *testing.B) {
			tr := open(b, &quiet{}, options)
			defer tr.Close()
			d := transport.NewDriver(tr)
			to := tr.Addr().String()
			frame := make([]byte, 300)
			b.ReportAllocs()
			for b.Loop() {
				for range 16 {
					d.Send(to, frame)
				}
				for received := 0; received < 16; {
					n, err := d.ReadAvailable()
					if err != nil {
						b.Fatal(err)
					}
					received += n
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/16, "ns/frame")
		})
	}
}

// BenchmarkIdle measures the CPU time of a transport without peers, in percent of a core. It goes
// into the Ticks.
func BenchmarkIdle(b *testing.B) {
	for _, span := range []limit.Span{gossip.Idle, gossip.Interval, gossip.Urgent} {
		b.Run(span.Duration().String(), func(b *testing.B) {
			tr := open(b, sender().every(span))
			stop := start(b, tr)
			from := cpuTime(b)
			for b.Loop() {
				<-time.After(100 * time.Millisecond)
			}
			b.ReportMetric(100*float64(cpuTime(b)-from)/float64(b.Elapsed()), "%core")
			stop()
		})
	}
}

// BenchmarkRequestTick measures the time that RequestTick adds to a request. Mostly a Tick has been
// requested already, or comes soon.
func BenchmarkRequestTick(b *testing.B) {
	tr := run(b, sender().every(gossip.Interval))
	b.ReportAllocs()
	for b.Loop() {
		tr.RequestTick()
	}
}

// stamped is a Node that sends the time at each Tick. It records the age of each time that it
// receives.
type stamped struct {
	to    string // if empty, the node sends nothing
	clock *clock.Clock
	span  limit.Span
	out   [300]byte

	mu   sync.Mutex
	ages []limit.Span
}

func (s *stamped) Tick(_ limit.Instant, out gossip.Outbox) limit.Span {
	if s.to != "" {
		binary.BigEndian.PutUint64(s.out[:], uint64(s.clock.Now()))
		out.Send(s.to, s.out[:])
	}
	return s.span
}

func (s *stamped) Receive(_ limit.Instant, _ string, frame []byte, _ gossip.Outbox) error {
	age := s.clock.Now().Sub(limit.Instant(binary.BigEndian.Uint64(frame)))
	s.mu.Lock()
	s.ages = append(s.ages, age)
	s.mu.Unlock()
	return nil
}

func (*stamped) Flush(limit.Instant, gossip.Outbox) {}

// BenchmarkOneWay measures the time from the Tick that sends a frame to the peer's Receive. It does
// so for several numbers of senders, and intervals between their Ticks. "Oversleep" is the delay of
// a 1 ms timer during the benchmark, which shows the part of the machine in the result.
func BenchmarkOneWay(b *testing.B) {
	for _, c := range []struct {
		peers int
		span  limit.Span
	}{{1, gossip.Interval}, {1, gossip.Urgent}, {4, gossip.Interval}, {4, gossip.Urgent}} {
		b.Run(fmt.Sprintf("%d peers, %s", c.peers, c.span.Duration()), func(b *testing.B) {
			now := clock.New()
			receiver := &stamped{clock: now, span: c.span}
			to := run(b, receiver)
			for range c.peers {
				run(b, &stamped{clock: now, span: c.span, to: to.Addr().String()})
			}
			var late []limit.Span
			for b.Loop() {
				before := now.Now()
				<-time.After(time.Millisecond)
				late = append(late, now.Now().Sub(before)-limit.Millisecond)
			}
			receiver.mu.Lock()
			defer receiver.mu.Unlock()
			report(b, receiver.ages, "frame")
			report(b, late, "oversleep")
		})
	}
}

// report reports the median and the 99th percentile of spans.
func report(b *testing.B, spans []limit.Span, what string) {
	slices.Sort(spans)
	if n := len(spans); n > 0 {
		b.ReportMetric(float64(spans[n/2])/1e3, "µs-median-"+what)
		b.ReportMetric(float64(spans[n*99/100])/1e3, "µs-p99-"+what)
	}
}

// cpuTime returns the CPU time that this process has used.
func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
