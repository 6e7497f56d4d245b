package main

import (
	"io"
	"net"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// service stands for a Service of Kubernetes: it has one address, and each connection reaches the next enforcer that listens.
// Unlike a Service, it also uses enforcers that are not ready.
type service struct {
	net.Listener
	addresses []string
	next      atomic.Int64
}

func startService(pool program.Pool) (*service, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s := &service{Listener: listener, addresses: pool.Each(func(e *program.Enforcer) string { return e.HTTP })}
	go s.accept()
	return s, nil
}

// accept runs until the service is closed.
func (s *service) accept() {
	for {
		conn, err := s.Accept()
		if err != nil {
			return
		}
		go s.forward(conn)
	}
}

func (s *service) forward(proxy net.Conn) {
	first := int(s.next.Add(1))
	for i := range s.addresses {
		enforcer, err := net.Dial("tcp", s.addresses[(first+i)%len(s.addresses)])
		if err == nil {
			go relay(enforcer, proxy)
			relay(proxy, enforcer)
			return
		}
	}
	_ = proxy.Close() // the proxy notices
}

// relay copies until one connection ends, and then closes the other.
func relay(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}
