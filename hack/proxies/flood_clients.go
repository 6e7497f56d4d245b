package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/netns"
)

// The API keys of the greedy clients.
const (
	spentClient = "spent" // has used up its quota
	fastClient  = "fast"  // exceeds its rate
)

// streamsPerConnection makes the row HTTP/2 as large as the row 3000.
const streamsPerConnection = 15

// floodPatience is how long a client waits for an answer. It outlasts the callers' timeouts, so a late admission counts too.
const floodPatience = time.Minute

// floodedApplication counts its requests by path.
type floodedApplication struct {
	address string

	mu     sync.Mutex
	counts map[string]int // guarded by mu
}

// startFloodedApplication starts a server that runs until the process ends.
func startFloodedApplication() (*floodedApplication, error) {
	a := &floodedApplication{address: netns.NodeIP + ":8000", counts: map[string]int{}}
	listener, err := net.Listen("tcp", a.address)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: a, Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = server.Serve(listener) }() // the honest client notices a failure
	return a, nil
}

// ServeHTTP never ends the response for /endless, which therefore keeps its slot.
func (a *floodedApplication) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	a.counts[r.URL.Path]++
	a.mu.Unlock()
	if r.URL.Path == "/endless" {
		_ = http.NewResponseController(w).Flush() // the client notices a failure
		<-r.Context().Done()
	}
}

func (a *floodedApplication) count(path string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts[path]
}

// pathOf returns the path by which the application recognizes a client of this row.
func (r *row) pathOf(client string) string { return "/" + r.pod.IP + "/" + client }

func requestOf(client, path string) string {
	return "GET " + path + " HTTP/1.1\r\nHost: shop.example\r\nX-Api-Key: " + client + "\r\n\r\n"
}

// visit sends a request over a new connection, and returns its status, or 0 without an answer.
func (r *row) visit(client, path string) int {
	conn, err := net.DialTimeout("tcp", r.at.V4, floodPatience)
	if err != nil {
		return 0
	}
	_ = conn.SetDeadline(time.Now().Add(floodPatience))
	_, _ = io.WriteString(conn, requestOf(client, path))       // the read fails too
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil) //nolint:bodyclose // the goroutine below closes it
	if err != nil {
		_ = conn.Close()
		return 0
	}
	_ = conn.SetDeadline(time.Time{})
	go func() { // the body may be endless
		_ = resp.Body.Close()
		_ = conn.Close()
	}()
	return resp.StatusCode
}

// useUpQuota sends requests of the spent client until several in a row are denied.
func (r *row) useUpQuota() error {
	path := "/"
	if r.caller.limit == slotsLimit {
		path = "/endless"
	}
	denials := 0
	for range 3 * floodQuota {
		switch status := r.visit(spentClient, path); status {
		case http.StatusOK:
			denials = 0
		case http.StatusTooManyRequests:
			denials++
		default:
			return fmt.Errorf("a request gets the status %d", status)
		}
		if denials == 2*poolSize {
			return nil
		}
	}
	return fmt.Errorf("%d requests are not enough to use up the quota", 3*floodQuota)
}

// offerLoad runs all clients of the row, and waits for their last answers. It returns how many requests the greedy ones have sent.
func (r *row) offerLoad() (_ int, _ experience, err error) {
	ctx, cancel := context.WithCancel(r.Context)
	var sent atomic.Int64
	var running sync.WaitGroup
	running.Go(func() {
		defer cancel()
		end := time.After(r.opts.length)
		if r.rollout {
			err = r.restartPool()
		}
		select {
		case <-end:
		case <-ctx.Done():
		}
	})
	for n := range r.connections {
		if r.cancels { // it opens its own connections
			running.Go(func() { sent.Add(r.sendWaves(ctx)) })
			break
		}
		client := spentClient
		if r.readme || r.waiting && n%2 == 0 {
			client = fastClient
		}
		send := r.sendPatiently
		if r.hangUp || r.waiting && n%4 == 0 {
			send = r.sendAndHangUp
		}
		if r.streams {
			running.Go(func() { sent.Add(r.sendStreams(ctx, client)) })
			continue
		}
		running.Go(func() {
			for ctx.Err() == nil {
				sent.Add(send(ctx, requestOf(client, r.pathOf(client))))
			}
		})
	}
	honest := r.visitHonestly(ctx)
	running.Wait()
	return int(sent.Load()), honest, err
}

// sendPatiently sends one request after another until its connection or ctx ends, and returns their number.
// It sends at least one, even if a busy caller accepts the connection late.
func (r *row) sendPatiently(ctx context.Context, request string) (sent int64) {
	conn, err := (&net.Dialer{Timeout: floodPatience}).DialContext(r.Context, "tcp", r.at.V4)
	if err != nil {
		return 0
	}
	defer func() { _ = conn.Close() }() // it has been used
	answers := bufio.NewReader(conn)
	for sent == 0 || ctx.Err() == nil {
		_ = conn.SetDeadline(time.Now().Add(floodPatience))
		_, _ = io.WriteString(conn, request) // the read fails too
		sent++
		resp, err := http.ReadResponse(answers, nil)
		if err != nil || resp.Body.Close() != nil || resp.Close {
			break
		}
	}
	return sent
}

// sendAndHangUp sends a request, and closes or resets its connection at a random moment, which is often during the caller's call.
// Unless it is relentless, it waits for one answer after some of them, so that the flood keeps pace with the caller.
func (r *row) sendAndHangUp(ctx context.Context, request string) (sent int64) {
	for range 4 {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", r.at.V4)
		if err != nil {
			return sent
		}
		_, _ = io.WriteString(conn, request) // the client does not care
		sent++
		_ = conn.SetReadDeadline(time.Now().Add(rand.N(time.Millisecond << rand.N(9))))
		_, _ = conn.Read(make([]byte, 1))
		if rand.N(2) == 0 {
			_ = conn.(*net.TCPConn).SetLinger(0)
		}
		_ = conn.Close()
	}
	if r.relentless {
		return sent
	}
	path := r.pathOf(spentClient)
	if r.readme { // then no client has a used-up quota
		path = "/"
	}
	r.visit(spentClient, path)
	return sent + 1
}

// h2Address returns where the caller serves HTTP/2.
func (r *row) h2Address() string {
	if r.caller.ownH2 {
		return r.at.H2
	}
	return r.at.V4
}

// sendStreams keeps several requests open on one connection, and abandons them all when ctx ends.
func (r *row) sendStreams(ctx context.Context, client string) int64 {
	transport := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	target := &url.URL{Scheme: "http", Host: r.h2Address(), Path: r.pathOf(client)}
	request := &http.Request{URL: target, Header: http.Header{"X-Api-Key": {client}}}
	var sent atomic.Int64
	var running sync.WaitGroup
	for range streamsPerConnection {
		running.Go(func() {
			for ctx.Err() == nil {
				resp, err := transport.RoundTrip(request.WithContext(ctx))
				if err == nil {
					_, _ = io.Copy(io.Discard, resp.Body) // only the application counts
					_ = resp.Body.Close()
				}
				if err == nil || ctx.Err() != nil {
					sent.Add(1)
				}
			}
		})
	}
	running.Wait()
	return sent.Load()
}

// experience is what an honest client has got.
type experience struct {
	sent     int
	statuses map[int]int // 0 for no answer
	slowest  time.Duration
}

// visitHonestly sends at half of the rate until ctx ends. A new key takes over at a fifth of the quota.
func (r *row) visitHonestly(ctx context.Context) experience {
	v := experience{statuses: map[int]int{}}
	var mu sync.Mutex
	var running sync.WaitGroup
	open := make(chan struct{}, floodRate/2) // or delayed requests could arrive together, and exceed the burst
	every := time.NewTicker(2 * time.Second / floodRate)
	defer every.Stop()
	for ; ctx.Err() == nil; v.sent++ {
		open <- struct{}{}
		<-every.C
		client := fmt.Sprint("honest-", v.sent/(floodQuota/5))
		running.Go(func() {
			began := time.Now()
			status := r.visit(client, "/")
			<-open
			mu.Lock()
			defer mu.Unlock()
			v.statuses[status]++
			v.slowest = max(v.slowest, time.Since(began))
		})
	}
	running.Wait()
	return v
}
