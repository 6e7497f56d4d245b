// Package loopback finds addresses of this machine for servers that programs and tests
// are about to start.
package loopback

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// most is how many ports are tried for one that is free.
const most = 1000

// OfProcess takes its ports from this range, in blocks. From its end on, Linux takes ports for connections.
const (
	firstPort = 10_000
	endPort   = 32_768
	blockSize = 32
)

// claims has a listener at the first port of each block of this process. It keeps other processes out of the block until this
// one ends, so they cannot take the port of a server that has not started yet, or that a test has killed.
var claims struct {
	sync.Mutex
	listeners []net.Listener
}

// Ports gives out addresses of 127.0.0.1, each once. It may be used by several goroutines at once.
type Ports struct {
	mu           sync.Mutex
	next         int
	claimsBlocks bool
}

// From returns the ports from one on. An address is free when it is given out, but another process may take it.
func From(port int) *Ports { return &Ports{next: port} }

// OfProcess returns ports that no other call of OfProcess gives out, in this process or in another.
func OfProcess() *Ports {
	const blocks = (endPort - firstPort) / blockSize
	return &Ports{next: firstPort + rand.N(blocks)*blockSize, claimsBlocks: true}
}

// Free returns the next address at which nobody listens, neither by TCP nor by UDP. It
// fails when none of a thousand is free.
func (p *Ports) Free(ctx context.Context) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var last error
	for range most {
		if p.claimsBlocks && (p.next-firstPort)%blockSize == 0 {
			last = p.claimBlock(ctx)
			continue
		}
		address, err := Free(ctx, p.next)
		p.next++
		if err == nil {
			return address, nil
		}
		last = err
	}
	return "", fmt.Errorf("no port of %d to %d is free: %w", p.next-most, p.next-1, last)
}

// claimBlock moves into the block that begins at the next port, or past it if it belongs to another user.
func (p *Ports) claimBlock(ctx context.Context) error {
	if p.next+blockSize > endPort {
		p.next = firstPort
	}
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", addressOf(p.next))
	if err != nil {
		p.next += blockSize
		return err
	}
	claims.Lock()
	defer claims.Unlock()
	claims.listeners = append(claims.listeners, listener)
	p.next++
	return nil
}

func addressOf(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Free returns the address of a port, and an error if somebody listens there by TCP or by
// UDP.
func Free(ctx context.Context, port int) (address string, err error) {
	address = addressOf(port)
	var config net.ListenConfig
	tcp, err := config.Listen(ctx, "tcp", address)
	if err != nil {
		return address, err
	}
	udp, err := config.ListenPacket(ctx, "udp", address)
	if err != nil {
		return address, errors.Join(err, tcp.Close())
	}
	return address, errors.Join(udp.Close(), tcp.Close())
}
