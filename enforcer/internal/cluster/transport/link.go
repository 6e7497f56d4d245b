package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/enforcer/internal/process/panics"
)

const (
	// maxQueuedFrames and maxQueuedBytes limit the queue of one link. 32 of the longest frames fit.
	maxQueuedFrames = 256
	maxQueuedBytes  = 32 * MaxFrame

	// writeTimeout is how long one write may block before the link closes the connection.
	writeTimeout = 2 * time.Second

	// minBackoff is the time between the first two attempts to connect to a peer. It doubles with
	// each attempt, up to maxBackoff. Until the link is connected, it drops all frames: the node
	// sends current ones later.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second

	// maxIdleBytes is the size of the largest buffer that an empty queue keeps.
	maxIdleBytes = 256 << 10
)

// link sends frames to one peer over a TCP connection. It connects for the first frame, and again
// after the connection has failed. The peer sends its own frames over another connection.
type link struct {
	t  *Transport
	to netip.AddrPort

	mu     sync.Mutex // guards the next four fields
	queued queue
	frames int // queued or being sent
	bytes  int // size of these frames
	ending bool

	changed chan struct{} // of size 1; filled after each change
	ended   chan struct{} // closed at the end of run

	// Only run uses these.
	conn       *seal.Conn   // nil while not connected
	peerClosed *atomic.Bool // the peer has closed conn
	backoff    time.Duration
	retryAt    time.Time // earliest next attempt to connect
}

// queue holds frames in one buffer.
type queue struct {
	bytes []byte // all frames, one after the other
	sizes []int
}

func newLink(t *Transport, to netip.AddrPort) *link {
	return &link{t: t, to: to, changed: make(chan struct{}, 1), ended: make(chan struct{})}
}

// enqueue queues a frame to be sent. It returns false if the queue is full, and never blocks.
func (l *link) enqueue(frame []byte) bool {
	l.mu.Lock()
	ok := l.frames < maxQueuedFrames && l.bytes+len(frame) <= maxQueuedBytes && !l.ending
	if ok {
		l.queued.bytes = append(l.queued.bytes, frame...)
		l.queued.sizes = append(l.queued.sizes, len(frame))
		l.frames++
		l.bytes += len(frame)
	}
	l.mu.Unlock()
	l.signal()
	return ok
}

// end makes run return after it has sent the queue.
func (l *link) end() {
	l.mu.Lock()
	l.ending = true
	l.mu.Unlock()
	l.signal()
}

func (l *link) signal() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// run sends queued frames. After end or the end of ctx, it returns when the queue
// is empty.
func (l *link) run(ctx context.Context) {
	defer close(l.ended)
	defer l.disconnect()
	defer context.AfterFunc(ctx, panics.Func(l.signal))()
	var sending queue
	for {
		l.mu.Lock()
		sending, l.queued = l.queued, sending
		ending := l.ending
		l.mu.Unlock()
		if len(sending.sizes) == 0 {
			if ending || ctx.Err() != nil {
				return
			}
			<-l.changed
			continue
		}
		rest := sending.bytes
		for _, size := range sending.sizes {
			l.send(ctx, rest[:size])
			rest = rest[size:]
			l.mu.Lock()
			l.frames--
			l.bytes -= size
			l.mu.Unlock()
		}
		sending = queue{sending.bytes[:0], sending.sizes[:0]}
		if cap(sending.bytes) > maxIdleBytes {
			sending = queue{}
		}
	}
}

// send sends one frame, or drops it. If an existing connection fails, send tries a new one: the
// peer may have restarted since the last frame.
func (l *link) send(ctx context.Context, frame []byte) {
	for retry := true; ; retry = false {
		isNew, err := l.connect(ctx)
		if err != nil {
			l.t.counters.drop(unreachable)
			return
		}
		err = l.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		if err == nil {
			err = l.conn.WriteRecord(frame)
		}
		if err == nil {
			l.t.counters.sentTCP.count(len(frame) + seal.RecordOverhead)
			return
		}
		l.disconnect()
		if isNew || !retry || ctx.Err() != nil {
			l.t.counters.drop(sendFailed)
			return
		}
	}
}

var errBackingOff = errors.New("waiting before the next attempt to connect")

// connect opens a connection, unless there is one that is sealed with the current key. It reports
// whether the connection is new.
func (l *link) connect(ctx context.Context) (isNew bool, err error) {
	if l.conn != nil && (l.peerClosed.Load() || l.conn.Outdated()) {
		l.disconnect()
	}
	if l.conn != nil {
		return false, nil
	}
	if time.Now().Before(l.retryAt) {
		return false, errBackingOff
	}
	conn, err := l.t.dial(ctx, seal.Gossip, l.to.String())
	if err != nil {
		l.backoff = min(max(2*l.backoff, minBackoff), maxBackoff)
		l.retryAt = time.Now().Add(l.backoff/2 + rand.N(l.backoff))
		if ctx.Err() == nil {
			l.t.log.warn("no TCP connection to a peer: only frames that fit into a datagram reach it", l.to, err)
		}
		return false, err
	}
	closed := &atomic.Bool{} // a new one for each connection, because watch may outlast it
	l.backoff = 0
	l.conn = conn
	l.peerClosed = closed
	l.t.streams.Go(panics.Func(func() { watch(conn, closed) }))
	return true, nil
}

// watch sets closed when the peer closes the connection. Without it the next frame would get lost:
// only the second write to a closed connection fails.
func watch(conn *seal.Conn, closed *atomic.Bool) {
	_, _ = conn.ReadRecord() // returns at the end, since peers send no records back
	closed.Store(true)
}

func (l *link) disconnect() {
	if l.conn != nil {
		_ = l.conn.Close() // fails if the connection has failed before
		l.conn = nil
	}
}
