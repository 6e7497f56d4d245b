package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// The facts about enforcers that do not answer.
const (
	factHangOpen   = "enforcers hang: fails open"
	factHangClosed = "enforcers hang: fails closed"
	factGoneOpen   = "enforcers gone: fails open"
	factGoneClosed = "enforcers gone: fails closed"
	factRestart    = "rolling restart: every request is checked"
)

// outages has the names of these facts, in the order of the table.
var outages = []string{factRestart, factHangOpen, factHangClosed, factGoneOpen, factGoneClosed}

// checkOutages restarts, suspends and stops the enforcers while all proxies send them requests.
func (s *stage) checkOutages(pool program.Pool, lanes []*lane, t *table) error {
	if err := s.checkRestart(pool, lanes, t); err != nil {
		return err
	}
	signalAll(pool, syscall.SIGSTOP)
	for _, e := range pool {
		if err := s.Eventually(e.Name+" to hang", func() error { return hangs(e) }); err != nil {
			return err
		}
	}
	s.Say("the enforcers hang")
	s.checkUnanswered(lanes, t, factHangOpen, factHangClosed)
	signalAll(pool, syscall.SIGKILL)
	for _, e := range pool {
		<-e.Done()
	}
	s.Say("the enforcers are gone")
	s.checkUnanswered(lanes, t, factGoneOpen, factGoneClosed)
	for _, l := range lanes {
		if l.name == "Traefik" {
			return s.checkWitness(pool, l)
		}
	}
	return s.Context.Err()
}

// checkWitness replaces the enforcers with a server that passes health checks, but cuts off all calls. Ready enforcers look
// like that when Traefik has no free file descriptors, so it must not fail open. Such a Traefik cannot connect again,
// so a check passes only on a connection that it has kept.
func (s *stage) checkWitness(gone program.Pool, l *lane) error {
	type used struct{} // the key of a flag that each connection has
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/":
			panic(http.ErrAbortHandler)
		case r.Context().Value(used{}).(*atomic.Bool).Swap(true):
			http.NotFound(w, r)
		default:
			http.Error(w, "this connection is new", http.StatusServiceUnavailable)
		}
	})}
	server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, used{}, new(atomic.Bool))
	}
	defer func() { _ = server.Close() }() // it has been used
	for _, e := range gone {
		listener, err := net.Listen("tcp", e.HTTP)
		if err != nil {
			return err
		}
		go func() { _ = server.Serve(listener) }() // the check notices a failure
	}
	return s.Eventually("Traefik to refuse the failed calls of ready enforcers", func() error {
		if _, err := l.open.expect(s.Context, http.StatusOK, ask{target: "/"}); !errors.Is(err, errUnanswered) {
			return fmt.Errorf("a request gets %w", orPasses(err))
		}
		return nil
	})
}

// checkUnanswered checks what clients get without an enforcer.
func (s *stage) checkUnanswered(lanes []*lane, t *table, open, closed string) {
	var checking sync.WaitGroup
	for _, l := range lanes {
		if l.lacks[open] == "" {
			checking.Go(func() { t.set(open, l.name, s.passes(l.open)) })
		}
		if l.lacks[closed] == "" {
			checking.Go(func() { t.set(closed, l.name, s.refuses(l)) })
		}
	}
	checking.Wait()
}

// unanswered is the number of requests without an enforcer, as proxies remember failures.
const unanswered = 5

// passes checks that requests pass, with their bodies.
func (s *stage) passes(i instance) error {
	for range unanswered {
		if got, err := i.arrives(s.Context, ask{method: http.MethodPost, target: "/", body: "a body"}); err != nil || got.Body == 0 {
			return errors.Join(err, fmt.Errorf("%d bytes of a body arrive", got.Body))
		}
	}
	return nil
}

// refuses checks that clients get an error, and prints which one.
func (s *stage) refuses(l *lane) error {
	var longest time.Duration
	status := map[int]bool{}
	for range unanswered {
		began := time.Now()
		got, err := l.closed.expect(s.Context, http.StatusOK, ask{target: "/"})
		if !errors.Is(err, errUnanswered) {
			return fmt.Errorf("a request without a decision gets %w", orPasses(err))
		}
		longest = max(longest, time.Since(began))
		status[got.StatusCode] = true
	}
	s.Say("%s: clients get %v within %v", l.name, slices.Sorted(maps.Keys(status)), longest.Round(10*time.Millisecond))
	return nil
}

func orPasses(err error) error {
	if err == nil {
		return errors.New("200")
	}
	return err
}

const (
	// loadRate is the number of requests per second that each proxy gets during the restart.
	loadRate = 50

	// tolerated is the part of them that may fail, because a busy machine can delay any
	// answer. With the proxies' defaults 4 to 25 % fail.
	tolerated = 0.02
)

// checkRestart restarts one enforcer after the other under load.
func (s *stage) checkRestart(pool program.Pool, lanes []*lane, t *table) error {
	lanes = slices.DeleteFunc(slices.Clone(lanes), func(l *lane) bool { return l.lacks[factRestart] != "" })
	meter := stall.Start()
	ctx, stop := context.WithCancel(s.Context)
	defer stop()
	loads := make([]load, len(lanes))
	var offering sync.WaitGroup
	for i, l := range lanes {
		offering.Go(func() { loads[i].offer(ctx, l.closed) })
	}
	for _, e := range pool {
		program.Stop(e.Program)
		if err := e.Restart(); err != nil {
			return err
		}
		if err := e.AwaitReady(); err != nil {
			return err
		}
		s.Say("%s has restarted", e.Name)
	}
	stop()
	offering.Wait()
	for i, l := range lanes {
		miss := loads[i].result(l.name)
		err := meter.Judge(os.Stdout, miss)
		if miss != nil && err == nil {
			err = errVoid
		}
		t.set(factRestart, l.name, err)
		s.Say("%s: %d of %d requests failed meanwhile", l.name, loads[i].failed.Load(), loads[i].sent.Load())
	}
	return nil
}

// load counts requests.
type load struct {
	sent, failed atomic.Int64
	last         atomic.Value // an error
}

// offer sends requests at loadRate until ctx ends, without waiting for answers.
func (l *load) offer(ctx context.Context, i instance) {
	every := time.NewTicker(time.Second / loadRate)
	defer every.Stop()
	var sending sync.WaitGroup
	defer sending.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
		sending.Go(func() {
			l.sent.Add(1)
			if _, err := i.expect(context.WithoutCancel(ctx), http.StatusOK, ask{target: "/"}); err != nil {
				l.failed.Add(1)
				l.last.Store(err.Error())
			}
		})
	}
}

// result returns the missed goal of a proxy, or nil.
func (l *load) result(proxy string) error {
	sent, failed := l.sent.Load(), l.failed.Load()
	if float64(failed) <= tolerated*float64(sent) {
		return nil
	}
	return fmt.Errorf("%d of %d requests failed at %s, the last one with: %v", failed, sent, proxy, l.last.Load())
}
