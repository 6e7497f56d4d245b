package node

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/process/network"
)

// portRetry is the pause between two attempts to open a port that is in use.
const portRetry = 200 * time.Millisecond

// awaitedPort is a net.Listener for a port that another process still uses. Accept opens the port when it is free.
type awaitedPort struct {
	address *net.TCPAddr
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc

	mu   sync.Mutex
	open net.Listener // nil while the port is in use
}

func awaitPort(address string) (net.Listener, error) {
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	p := &awaitedPort{address: resolved}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p, nil
}

// Accept implements net.Listener.
func (p *awaitedPort) Accept() (net.Conn, error) {
	for {
		if l := p.tryOpen(); l != nil {
			return l.Accept()
		}
		select {
		case <-p.ctx.Done():
			return nil, net.ErrClosed
		case <-time.After(portRetry):
		}
	}
}

// tryOpen returns the open port, or nil.
func (p *awaitedPort) tryOpen() net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil && p.ctx.Err() == nil {
		p.open, _ = network.Listen(p.ctx, p.address.String()) // Accept tries again
	}
	return p.open
}

// Close implements net.Listener.
func (p *awaitedPort) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancel()
	if p.open == nil {
		return nil
	}
	return p.open.Close()
}

// Addr implements net.Listener.
func (p *awaitedPort) Addr() net.Addr { return p.address }
