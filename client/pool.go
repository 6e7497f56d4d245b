package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	// connectTime is how long calls wait for a new connection if there is no other. A client that has just started
	// does not know yet whether the pool is away.
	connectTime = 500 * time.Millisecond

	// avoidTime is how long an enforcer is avoided after a timeout, even if it answers a probe.
	avoidTime = time.Second

	// drainTime is how long the connection to a removed enforcer stays open for its last calls.
	drainTime = balanceTimeout

	probeTimeout = time.Second
)

var (
	errClosed       = errors.New("the client is closed")
	errNoConnection = errors.New("no enforcer has accepted a connection yet")
)

// pool has a connection to each enforcer, and selects one for each call.
type pool struct {
	backlog *backlog
	options []grpc.DialOption
	ctx     context.Context // ends with close
	cancel  context.CancelFunc
	running sync.WaitGroup
	lost    chan struct{} // receives a value when an enforcer stops answering

	mu        sync.Mutex
	members   []*member
	turn      int           // position in members at which the next selection begins
	connectBy time.Time     // until when calls wait for the first lookup
	lookupErr error         // of the last lookup
	changed   chan struct{} // closed and replaced when a selection may have a new result
}

// member is the connection to one enforcer.
type member struct {
	target string
	conn   *grpc.ClientConn
	limits limitsv1.LimitsClient
	remove context.CancelFunc

	calls atomic.Int32 // in progress

	// The pool's mutex guards the rest.
	state       connectivity.State
	connectBy   time.Time     // until when calls wait for this connection
	avoidUntil  time.Time     // see avoidTime
	answered    chan struct{} // closed when the current probe ends; nil without a probe
	silentSince time.Time     // when it missed a timeout; zero if it has answered since
}

// rank orders members by their chance to answer, best first.
type rank int

const (
	responsive rank = iota
	avoided         // has missed a timeout, but answers probes
	silent          // has missed a timeout, and has not answered a probe since
	connecting
	failed // a call fails at once, and its error says why
	unranked
)

func (m *member) rank(now time.Time) rank {
	switch {
	case m.state == connectivity.TransientFailure:
		return failed
	case m.state != connectivity.Ready:
		return connecting
	case !m.silentSince.IsZero():
		return silent
	case now.Before(m.avoidUntil):
		return avoided
	}
	return responsive
}

// failure adds the enforcer's address to the error of a call.
func (m *member) failure(err error) error {
	return fmt.Errorf("enforcer %s: %w", strings.TrimPrefix(m.target, direct), err)
}

func newPool(b *backlog, options []grpc.DialOption) *pool {
	p := &pool{backlog: b, options: options, lost: make(chan struct{}, 1), changed: make(chan struct{}), connectBy: time.Now().Add(connectTime)}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

func (p *pool) close() {
	p.mu.Lock() // so that no goroutine starts after Wait
	p.cancel()
	p.mu.Unlock()
	p.running.Wait()
}

// setTargets connects to new enforcers, and removes those that are not in targets.
func (p *pool) setTargets(targets []string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.notifyLocked()
	p.members = slices.DeleteFunc(p.members, func(m *member) bool {
		removed := !slices.Contains(targets, m.target)
		if removed {
			m.remove()
		}
		return removed
	})
	for _, target := range targets {
		if slices.ContainsFunc(p.members, func(m *member) bool { return m.target == target }) {
			continue
		}
		conn, err := grpc.NewClient(target, p.options...)
		if err != nil {
			return err
		}
		ctx, remove := context.WithCancel(p.ctx)
		m := &member{target: target, conn: conn, limits: limitsv1.NewLimitsClient(conn), remove: remove, connectBy: time.Now().Add(connectTime)}
		p.members = append(p.members, m)
		p.running.Go(func() { p.maintain(ctx, m) })
	}
	return nil
}

func (p *pool) setLookupError(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lookupErr = err
	p.connectBy = time.Time{}
	p.notifyLocked()
}

// maintain keeps a member connected until ctx ends, and then closes its connection.
func (p *pool) maintain(ctx context.Context, m *member) {
	for {
		state := m.conn.GetState()
		p.setState(m, state)
		if state == connectivity.Idle {
			m.conn.Connect()
		}
		if !m.conn.WaitForStateChange(ctx, state) {
			break
		}
	}
	_ = sleep(p.ctx, drainTime)
	_ = m.conn.Close() // fails only if it is closed
}

func (p *pool) setState(m *member, state connectivity.State) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.state == connectivity.Ready && state != connectivity.Ready {
		if now := time.Now(); m.rank(now) == responsive { // enforcers replace each connection after some minutes
			m.connectBy = now.Add(connectTime)
		}
		p.signalLoss()
	}
	m.state = state
	p.notifyLocked()
}

func (p *pool) notifyLocked() {
	close(p.changed)
	p.changed = make(chan struct{})
}

func (p *pool) signalLoss() {
	select {
	case p.lost <- struct{}{}:
	default:
	}
}

// selection is the member for a call.
type selection struct {
	*member
	rank        rank
	silentSince time.Time
}

// extends reports whether the backlog may explain a late answer. It does not once the enforcer has been silent for
// longer than any backlog may take.
func (s *selection) extends() bool {
	return s.rank != silent || time.Since(s.silentSince) < maxExtension
}

// pick returns the member for a call. It prefers members that the call has not tried. Without a connected one, it waits
// for connections that have just begun. If patient is set, it waits for any connection until ctx ends.
func (p *pool) pick(ctx context.Context, tried []*member, patient bool) (selection, error) {
	for {
		p.mu.Lock()
		now := time.Now()
		best, waitUntil := p.bestLocked(now, tried)
		changed := p.changed
		lookupErr := p.lookupErr
		p.mu.Unlock()
		var waited <-chan time.Time
		switch {
		case p.ctx.Err() != nil:
			return best, errClosed
		case best.rank <= silent:
			return best, nil
		case patient:
		case now.Before(waitUntil):
			waited = time.After(waitUntil.Sub(now))
		case best.rank == failed:
			return best, nil
		case lookupErr != nil:
			return best, lookupErr
		default:
			return best, errNoConnection
		}
		select {
		case <-changed:
		case <-waited:
		case <-p.ctx.Done():
		case <-ctx.Done():
			return best, status.FromContextError(ctx.Err()).Err()
		}
	}
}

// bestLocked returns the best member, and until when a connection is worth waiting for. Equal members take turns.
// Fewer calls in progress are better, so an enforcer that has just gone silent gets few calls.
func (p *pool) bestLocked(now time.Time, tried []*member) (best selection, waitUntil time.Time) {
	best.rank = unranked
	waitUntil = p.connectBy
	var bestScore [3]int
	p.turn++
	for i := range p.members {
		m := p.members[(p.turn+i)%len(p.members)]
		rank := m.rank(now)
		if rank == connecting && m.connectBy.After(waitUntil) {
			waitUntil = m.connectBy
		}
		score := [3]int{0, int(rank), int(m.calls.Load())}
		if rank > avoided {
			score[0] = 2
		} else if slices.Contains(tried, m) {
			score[0] = 1
		}
		if best.member == nil || slices.Compare(score[:], bestScore[:]) < 0 {
			best = selection{m, rank, m.silentSince}
			bestScore = score
		}
	}
	return best, waitUntil
}

// anyResponds reports whether some enforcer is connected, and not silent. It ignores except, which may be nil.
func (p *pool) anyResponds(except *member) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	return slices.ContainsFunc(p.members, func(m *member) bool { return m != except && m.rank(now) <= avoided })
}

// avoid notes that an enforcer has missed a timeout. Until it answers again, it gets calls only if no other one can.
func (p *pool) avoid(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	m.avoidUntil = now.Add(avoidTime)
	if m.silentSince.IsZero() {
		m.silentSince = now
	}
	p.probeLocked(m)
	p.signalLoss()
}

// probe sends empty calls to an enforcer until it answers, or until its connection fails. Then it closes the channel.
func (p *pool) probe(m *member) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.probeLocked(m)
}

func (p *pool) probeLocked(m *member) <-chan struct{} {
	if m.answered != nil || p.ctx.Err() != nil {
		return m.answered
	}
	m.answered = make(chan struct{})
	p.running.Go(func() {
		for timesOut(p.ctx, m) {
			p.signalLoss()
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		close(m.answered)
		m.answered = nil
		m.silentSince = time.Time{}
	})
	return m.answered
}

// timesOut reports whether an enforcer leaves a call without requests unanswered. All releases accept such a call.
func timesOut(ctx context.Context, m *member) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	stream, err := m.limits.Check(ctx, &limitsv1.CheckRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	return status.Code(err) == codes.DeadlineExceeded
}
