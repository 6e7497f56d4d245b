package overload

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
)

// After a pause, a connection of HTTP/2 has a backlog: first the calls, and behind them the cancellations of those that their
// proxy has given up. The server starts each call as soon as it has parsed it. So calls wait until the backlog is parsed.
const (
	// maxBacklog is the size in bytes of the largest backlog that calls wait for. Larger: more calls are in memory at once.
	// Smaller: after a long pause, more of them are charged twice.
	maxBacklog = 256 << 10

	// maxCatchUp is the longest wait of a call. It applies only if the server has stopped reading.
	maxCatchUp = 100 * time.Millisecond
)

// backlog is the data that has arrived at a connection while the server did not read. A server reads again only when it has
// parsed what it has, so the backlog ends with the first read after its last byte.
type backlog struct {
	exists atomic.Bool

	mu     sync.Mutex
	readAt time.Time     // of the last data
	hadGap bool          // before the last data
	unread int           // bytes of the backlog that are still in the socket
	parsed chan struct{} // closed at its end; nil while no call waits
}

// beforeRead ends the backlog if the server has read all of it.
func (b *backlog) beforeRead() {
	if !b.exists.Load() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.unread > 0 {
		return
	}
	b.exists.Store(false)
	if b.parsed != nil {
		close(b.parsed)
		b.parsed = nil
	}
}

// afterRead notes that n bytes were read. After a gap they begin a backlog, together with the bytes that rest returns.
// So do those of the next read, because the process may have paused between this read and its look at the clock.
func (b *backlog) afterRead(now time.Time, n int, rest func() int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.unread -= n
	hasGap := now.Sub(b.readAt) > patience
	if !b.exists.Load() && (hasGap || b.hadGap) {
		b.unread = min(rest(), maxBacklog)
		b.exists.Store(true)
	}
	b.readAt = now
	b.hadGap = hasGap
}

// await returns when there is no backlog, or when ctx has ended.
func (b *backlog) await(ctx context.Context) {
	if !b.exists.Load() {
		return
	}
	b.mu.Lock()
	if b.parsed == nil && b.exists.Load() {
		b.parsed = make(chan struct{})
	}
	parsed := b.parsed
	b.mu.Unlock()
	if parsed == nil {
		return
	}
	select {
	case <-parsed:
	case <-ctx.Done():
	case <-time.After(maxCatchUp):
	}
}

// AwaitCancellation delays a gRPC call until ctx shows whether its caller has already cancelled it. For the context
// of any other call, it returns at once.
func AwaitCancellation(ctx context.Context) {
	if p, ok := peer.FromContext(ctx); ok {
		awaitBacklog(ctx, p.LocalAddr)
	}
}

// awaitBacklog waits for the connection with this local address. It must be one of HTTP/2, whose server reads during calls.
func awaitBacklog(ctx context.Context, local net.Addr) {
	if a, ok := local.(*address); ok {
		a.conn.backlog.await(ctx)
	}
}
