package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// spikesName selects this check in --only.
const spikesName = "spikes"

// spike is a number of simultaneous requests of a client that has used up its limit.
type spike struct {
	name     string
	requests int
	padding  int // bytes in a header
}

var spikes = []spike{{"small requests", 900, 0}, {"small requests", 3000, 0}, {"requests with huge headers", 20, 900_000}}

// checkSpikes checks that a client cannot make a proxy fail open while the enforcers are healthy.
func (s *stage) checkSpikes() error {
	var errs []error
	for _, name := range []string{"nginx", "HAProxy", "Caddy", "Traefik", "Envoy", "Envoy-ext_authz", "Istio", "Envoy-Gateway"} {
		if err := s.checkSpikesAt(proxyNamed(name)); err != nil {
			errs = append(errs, fmt.Errorf("spikes at %s: %w; files and logs are in %s", name, err, s.Dir))
		}
	}
	return errors.Join(errs...)
}

func (s *stage) checkSpikesAt(p proxy) error {
	path, err := s.programOf(spikesName, p.program)
	if path == "" {
		return err
	}
	pool, err := s.startPool("spike-"+p.name+"-enforcer", 1)
	if err != nil {
		return err
	}
	defer pool[0].Kill()
	p.hasty = true
	i, err := s.startProxy(p, path, "spike-"+p.name, false, slices.Repeat(pool, poolSize))
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	err = s.Eventually(i.Name+" to deny", func() error {
		_, err := i.expect(s.Context, http.StatusTooManyRequests, ask{target: "/path/spike"})
		return err
	})
	if err != nil {
		return err
	}
	meter := stall.Start()
	miss := s.checkSlow(i, pool[0])
	for _, f := range spikes {
		statuses := f.send(i.V4)
		s.Say("spikes: %s answers %d %s with %v", p.name, f.requests, f.name, statuses)
		if passed := statuses[http.StatusOK]; passed > 0 {
			miss = errors.Join(miss, fmt.Errorf("%d of %d %s passed unchecked", passed, f.requests, f.name))
		}
	}
	return meter.Judge(os.Stdout, miss)
}

// checkSlow delays an answer beyond the short timeouts of a proxy, as a spike does on a busy machine.
func (s *stage) checkSlow(i instance, e *program.Enforcer) error {
	const delay = time.Second
	e.Signal(syscall.SIGSTOP)
	defer e.Signal(syscall.SIGCONT)
	if err := s.Eventually(e.Name+" to hang", func() error { return hangs(e) }); err != nil {
		return err
	}
	resume := time.AfterFunc(delay, func() { e.Signal(syscall.SIGCONT) })
	defer resume.Stop()
	if _, err := i.expect(s.Context, http.StatusTooManyRequests, ask{target: "/path/spike"}); err != nil {
		return fmt.Errorf("with an answer that takes %v: %w", delay, err)
	}
	return nil
}

// send counts the answers by status, with 0 for no answer. It connects first, so that the requests arrive together.
func (f spike) send(address string) map[int]int {
	request := "GET /path/spike HTTP/1.1\r\nHost: shop\r\nX-Padding: " + strings.Repeat("x", f.padding) + "\r\n\r\n"
	statuses := make([]int, f.requests)
	start := make(chan struct{})
	var sending sync.WaitGroup
	for n := range statuses {
		conn, err := net.DialTimeout("tcp", address, clientTimeout)
		if err != nil {
			break
		}
		sending.Go(func() {
			<-start
			statuses[n] = exchange(conn, request)
		})
	}
	close(start)
	sending.Wait()
	counts := map[int]int{}
	for _, status := range statuses {
		counts[status]++
	}
	return counts
}

// exchange sends a request, closes the connection, and returns the status or 0.
func exchange(conn net.Conn, request string) int {
	defer func() { _ = conn.Close() }() // it has been used
	_ = conn.SetDeadline(time.Now().Add(clientTimeout))
	_, _ = io.WriteString(conn, request) // a proxy may answer before it has read everything
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}
