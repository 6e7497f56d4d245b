// Package denials sums up the denials of each client, and writes them to the log at a bounded rate. Its Roster
// lists the denied clients for kubectl sluice top and the console.
package denials

import (
	"context"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// MaxRate is the highest Options.Rate. Larger: calls wait longer while a full ledger makes room.
	MaxRate = 1000

	// guestLines is the most sums that a guest keeps for its host, which takes them every second.
	guestLines = 1000
)

// Options configure a Log.
type Options struct {
	// Rate is the most lines per second. With 0 the Log is off, except while it forwards.
	Rate int

	Node   string
	Engine engine.Inspector // zero with the rules of envoyproxy/ratelimit, where each descriptor is a client
	Now    func() limit.Instant
	Log    *slog.Logger

	// Store also gets the sums of each interval. It must not block, and may be nil.
	Store func([]denial.Sum)
}

// Log is the log of denials. It is safe for concurrent use. Make one with New.
type Log struct {
	options  Options
	forwards atomic.Bool
	seed     maphash.Seed
	readers  sync.Pool // of *reader

	mu     sync.Mutex
	ledger *ledger
}

// New returns an empty Log.
func New(o Options) *Log {
	l := &Log{options: o, seed: maphash.MakeSeed()}
	l.readers.New = func() any { return new(reader) }
	l.ledger = l.newLedger()
	return l
}

func (l *Log) newLedger() *ledger {
	if l.options.Rate == 0 {
		return newLedger(guestLines)
	}
	return newLedger(l.options.Rate * int(denial.Interval/time.Second))
}

// On reports whether denials are recorded.
func (l *Log) On() bool { return l.options.Rate > 0 || l.forwards.Load() }

// Forward says whether the host of this guest has a log. The guest then keeps its sums for Take, unless it has a Rate itself.
func (l *Log) Forward(on bool) { l.forwards.Store(on && l.options.Rate == 0) }

// Take returns the sums that wait for the host, and forgets them.
func (l *Log) Take() []denial.Sum {
	if !l.forwards.Load() {
		return nil
	}
	return l.take()
}

func (l *Log) take() []denial.Sum {
	next := l.newLedger()
	l.mu.Lock()
	ended := l.ledger
	l.ledger = next
	l.mu.Unlock()
	return ended.all()
}

// Merge adds the sums of a guest. A guest passes those that it could not send.
func (l *Log) Merge(sums []denial.Sum) {
	for _, s := range sums {
		id := entry{l.hash(s.Client), s.Reason, s.Shadow}
		l.add(id, &s, func() *denial.Sum { return &s })
	}
}

// hash identifies a key in the ledger. Its seed is secret, so no client can hide behind another one.
func (l *Log) hash(key []string) uint64 { return hashKey(l.seed, key) }

func hashKey(seed maphash.Seed, key []string) (sum uint64) {
	for _, part := range key {
		sum = 31*sum + maphash.String(seed, part)
	}
	return sum
}

func (l *Log) add(id entry, denials *denial.Sum, describe func() *denial.Sum) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ledger.add(id, denials, describe)
}

// Run writes the sums after each denial.Interval, and when ctx ends. It does nothing without a Rate.
func (l *Log) Run(ctx context.Context) {
	if l.options.Rate == 0 {
		return
	}
	tick := time.NewTicker(denial.Interval)
	defer tick.Stop()
	for ended := false; !ended; {
		select {
		case <-ctx.Done():
			ended = true
		case <-tick.C:
		}
		l.write(context.WithoutCancel(ctx))
	}
}

// write ignores the level of the log, because the operator has asked for these lines.
func (l *Log) write(ctx context.Context) {
	sums := l.take()
	for i := range sums {
		sums[i].Node = l.options.Node
		line := slog.NewRecord(time.Now(), slog.LevelInfo, denial.Message, 0)
		line.AddAttrs(sums[i].Attrs()...)
		_ = l.options.Log.Handler().Handle(ctx, line) // there is no other place to report it
	}
	if l.options.Store != nil && len(sums) > 0 {
		l.options.Store(sums)
	}
}
