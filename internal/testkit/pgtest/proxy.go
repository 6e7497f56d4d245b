package pgtest

import (
	"context"
	"net"
	"net/url"
	"sync"
	"testing"
	"time"
)

// Proxy is a slow or broken network between clients and a server.
type Proxy struct {
	url    string
	server string
	delay  time.Duration

	mu   sync.Mutex
	open chan struct{} // closed unless the network is cut
}

// NewProxy forwards connections to the server of a URL until the end of the test. It delays all data in each direction.
func NewProxy(t testing.TB, serverURL string, oneWayDelay time.Duration) *Proxy {
	t.Helper()
	u, err := url.Parse(serverURL)
	if err != nil {
		t.Fatal(err)
	}
	// The test's own context ends before its cleanups, which may still need the database.
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	t.Cleanup(cancel)
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	p := &Proxy{server: u.Host, delay: oneWayDelay, open: make(chan struct{})}
	close(p.open)
	u.Host = listener.Addr().String()
	p.url = u.String()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(ctx, client)
		}
	}()
	return p
}

// URL is the server's URL with the address of the proxy.
func (p *Proxy) URL() string { return p.url }

// Cut lets nothing pass, not even the end of a connection. Neither side gets an error.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.open:
		p.open = make(chan struct{})
	default:
	}
}

// Heal undoes Cut. The data that was sent in the meantime arrives, as after retransmissions of TCP.
func (p *Proxy) Heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.open:
	default:
		close(p.open)
	}
}

// passes waits until the network works. It returns false if the context ends first.
func (p *Proxy) passes(ctx context.Context) bool {
	p.mu.Lock()
	open := p.open
	p.mu.Unlock()
	select {
	case <-open:
		return true
	case <-ctx.Done():
		return false
	}
}

func (p *Proxy) serve(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	if !p.passes(ctx) {
		return
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", p.server)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() {
		p.forward(ctx, client, server)
		cancel()
	}()
	p.forward(ctx, server, client)
}

// forward copies one direction. It reads ahead, so the delay does not limit the throughput.
func (p *Proxy) forward(ctx context.Context, from, to net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
		last bool
	}
	packets := make(chan packet, 1024)
	go func() {
		buffer := make([]byte, 64<<10)
		for last := false; !last; {
			n, err := from.Read(buffer)
			last = err != nil
			select {
			case packets <- packet{append([]byte(nil), buffer[:n]...), time.Now().Add(p.delay), last}:
			case <-ctx.Done():
				return
			}
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case next := <-packets:
			time.Sleep(time.Until(next.due))
			if !p.passes(ctx) {
				return
			}
			if _, err := to.Write(next.data); err != nil || next.last {
				return
			}
		}
	}
}
