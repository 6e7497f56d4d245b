package transport

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// maxQueuedFrames and maxQueuedBytes limit the queue of one link. 32 of the longest frames fit.
	maxQueuedFrames = 4096
	maxQueuedBytes  = 32 * MaxFrame

	// writeTimeout is how long one write may block before the link closes the connection.
	writeTimeout = 2 * time.Second

	// ackTimeout is how long the peer's machine may leave data unacknowledged before the connection ends. TCP alone
	// doubles its pauses, so it would stay silent for many seconds after a split, and then deliver outdated frames.
	ackTimeout = time.Second

	// connectTimeout ends an attempt to connect that gets no reply. TCP alone would wait a second before it tries again.
	connectTimeout = 400 * time.Millisecond

	// minBackoff is the time between two attempts to connect to a peer. While a peer has answered neither by UDP nor
	// by TCP, it grows to a part of the link's age, up to maxBackoff. Meanwhile the link drops all frames: the node sends current
	// ones later.
	minBackoff  = 150 * time.Millisecond
	maxBackoff  = 5 * time.Second
	backoffPart = 32
)

// link sends frames, or packets of membership, to one peer over a TCP connection. It connects at once, and again
// after the connection has failed. The peer sends its own over another connection.
type link struct {
	t       *Transport
	to      netip.AddrPort
	channel seal.Channel

	mu     sync.Mutex // guards the next four fields
	queued queue
	frames int // queued or being sent
	bytes  int // size of these frames
	ending bool

	changed chan struct{} // of size 1; filled after each change
	ended   chan struct{} // closed at the end of run

	// Only run uses these.
	conn         *seal.Conn   // nil while not connected
	peerClosed   *atomic.Bool // the peer has closed conn
	retryAt      time.Time    // earliest next attempt to connect
	createdAt    time.Time
	hasConnected bool
}

func newLink(t *Transport, to netip.AddrPort, channel seal.Channel) *link {
	return &link{t: t, to: to, channel: channel, changed: make(chan struct{}, 1), ended: make(chan struct{}), createdAt: time.Now()}
}

// enqueue queues a frame to be sent. It returns false if the queue is full, and never blocks.
func (l *link) enqueue(frame []byte) bool {
	l.mu.Lock()
	ok := l.frames < maxQueuedFrames && l.bytes+len(frame) <= maxQueuedBytes && !l.ending
	if ok {
		l.queued.add(frame)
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

func (l *link) signal() { signal(l.changed) }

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
			l.idle(ctx)
			continue
		}
		for frame := range sending.frames {
			l.send(ctx, frame)
			l.mu.Lock()
			l.frames--
			l.bytes -= len(frame)
			l.mu.Unlock()
		}
		sending.reset()
	}
}

// idle waits for a change. Without a connection it tries to open one, and waits only until the next attempt.
func (l *link) idle(ctx context.Context) {
	var retry <-chan time.Time
	if _, err := l.connect(ctx); err != nil {
		retry = time.After(time.Until(l.retryAt))
	}
	select {
	case <-l.changed:
	case <-retry:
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
			l.sent().count(len(frame) + seal.RecordOverhead)
			return
		}
		l.disconnect()
		if isNew || !retry || ctx.Err() != nil {
			l.t.counters.drop(sendFailed)
			return
		}
	}
}

// sent returns the counter for what the link sends.
func (l *link) sent() *traffic {
	if l.channel == seal.Packets {
		return &l.t.counters.membershipSent
	}
	return &l.t.counters.sentTCP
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
	conn, err := l.t.dial(ctx, net.Dialer{Timeout: connectTimeout, Control: setAckTimeout}, l.channel, l.to.String())
	if err != nil {
		backoff := minBackoff
		if l.channel == seal.Packets && !l.hasConnected {
			backoff = min(max(time.Since(l.createdAt)/backoffPart, minBackoff), maxBackoff)
		}
		l.retryAt = time.Now().Add(backoff/2 + rand.N(backoff))
		if ctx.Err() == nil {
			l.t.log.warn("cannot connect to a peer: it is down, or a firewall blocks its port", l.to, err)
		}
		return false, err
	}
	closed := &atomic.Bool{} // a new one for each connection, because watch may outlast it
	l.hasConnected = true
	l.conn = conn
	l.peerClosed = closed
	l.t.streams.Go(panics.Func(func() { watch(conn, closed) }))
	l.t.enqueue(func(d *driver) { d.noteConnection(l) })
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
