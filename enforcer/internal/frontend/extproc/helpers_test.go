package extproc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// stage is a Server with a real engine, and a client in the place of Envoy. It runs in a bubble of synctest.
type stage struct {
	*testing.T
	*Server
	now    func() limit.Instant
	grpc   *grpc.Server
	client extprocv3.ExternalProcessorClient

	stalled atomic.Pointer[chan struct{}] // see stall
	pings   atomic.Int64                  // that the client has read

	// The test reads these after a stream has ended.
	decided     request.HTTP
	domain      string
	verdicts    [][]request.Verdict // of each request
	corrections []string
	sentBodies  []bool
	noting      sync.Mutex // guards sentBodies, because streams can end together
	lost        []string   // why streams were refused or not decided
	explained   []string   // the outcomes, and whether they have a span
}

// daily returns a limit that does not refill during a test.
func daily(requests int64, cost string, key ...string) policy.Limit {
	return policy.Limit{Algorithm: policy.SlidingWindow, Rate: policy.Rate{Requests: requests, Per: "24h"}, Cost: cost, Key: key}
}

var oneSlot = policy.Limit{InFlight: &policy.InFlight{Requests: 1, Timeout: "1m"}, Sharing: "Exact"}

// run runs a test with limits in the domain web.
func run(t *testing.T, name string, limits []policy.Limit, test func(*stage)) {
	t.Helper()
	runPolicy(t, name, policy.Policy{Limits: limits}, test)
}

func runPolicy(t *testing.T, name string, web policy.Policy, test func(*stage)) {
	t.Helper()
	for i := range web.Limits {
		web.Limits[i].Name = fmt.Sprint("limit-", i)
	}
	web.Namespace = "shop"
	web.Name = "web"
	web.Domain = "web"
	web.Usage = policy.OpenAI
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{web}})
	if err != nil {
		t.Fatal(err)
	}
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newStage(t, snapshot)) }) })
}

func newStage(t *testing.T, snapshot *policy.Snapshot) *stage {
	t.Helper()
	now := clock.New().Now
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000, Born: now()})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetView(now(), gossip.View{Expected: 1})
	e.Driver().SetPolicy(now(), snapshot)
	s := &stage{T: t, now: now}
	record := func(req *request.Request, ans *request.Answer) {
		s.verdicts = append(s.verdicts, slices.Clone(ans.Applied))
		s.decided = *req.HTTP
		s.domain = req.Domain
	}
	explain := func(_ *request.Request, ans *request.Answer, t call.Timing) {
		s.explained = append(s.explained, fmt.Sprint(ans.Outcome, " ", t.Began != 0))
	}
	s.Server = New(Options{
		Frontend: &call.Frontend{Engine: e, Runner: call.NewRunner(now), Record: record, Explain: explain}, Observe: func(string, time.Duration) {},
		Overloaded: func() { s.lost = append(s.lost, "overload") }, Undecided: func(reason string) { s.lost = append(s.lost, reason) },
		Report: func(_ netip.Addr, correction string) { s.corrections = append(s.corrections, correction) },
		NoteBody: func(_ netip.Addr, _ uint64, sent bool) {
			s.noting.Lock()
			defer s.noting.Unlock()
			s.sentBodies = append(s.sentBodies, sent)
		},
	})
	s.grpc = rls.New(rls.Options{ServerOptions: []grpc.ServerOption{grpc.Creds(s.Credentials(nil))}}).GRPC()
	s.Register(s.grpc)
	listener := bufconn.Listen(1 << 20)
	go func() { _ = s.grpc.Serve(listener) }() // until Stop
	conn, err := grpc.NewClient("passthrough:enforcer", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			conn, err := listener.DialContext(ctx)
			return stallingConn{conn, s}, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = conn.Close()
		s.grpc.Stop()
	})
	s.client = extprocv3.NewExternalProcessorClient(conn)
	return s
}

// stallingConn is the client's side of a connection.
type stallingConn struct {
	net.Conn
	stage *stage
}

// Write implements net.Conn.
func (c stallingConn) Write(p []byte) (int, error) {
	if resumed := c.stage.stalled.Load(); resumed != nil {
		<-*resumed
	}
	return c.Conn.Write(p)
}

// Read implements net.Conn.
func (c stallingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.stage.pings.Add(int64(bytes.Count(p[:n], pingBytes)))
	return n, err
}

// stall keeps the client from sending anything for some time, like a frozen Envoy.
func (s *stage) stall(d time.Duration) {
	resumed := make(chan struct{})
	s.stalled.Store(&resumed)
	time.Sleep(d)
	synctest.Wait()
	s.Cleanup(func() { <-resumed })
	time.AfterFunc(time.Nanosecond, func() { close(resumed) }) // so the caller first sees the state at the end of the stall
}

// stream is the stream of one request.
type stream struct {
	*stage
	extprocv3.ExternalProcessor_ProcessClient
	cancel func()
}

// open opens a stream with metadata. The default is the domain web.
func (s *stage) open(pairs ...string) *stream {
	s.Helper()
	if pairs == nil {
		pairs = []string{domainKey, "web"}
	}
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(s.Context(), pairs...))
	client, err := s.client.Process(ctx)
	if err != nil {
		s.Fatal(err)
	}
	return &stream{s, client, cancel}
}

// send sends a message, and returns the answer.
func (s *stream) send(m *extprocv3.ProcessingRequest) *extprocv3.ProcessingResponse {
	s.Helper()
	_ = s.Send(m) // Recv returns the error
	r, err := s.Recv()
	if err != nil {
		s.Fatalf("no answer to %.200s: %v", m.String(), err)
	}
	return r
}

// expectEnd checks that the enforcer ends the stream without an error.
func (s *stream) expectEnd() {
	s.Helper()
	if r, err := s.Recv(); !errors.Is(err, io.EOF) {
		s.Errorf("the stream goes on with %v, or ends with %v", r, err)
	}
}

// leave resets the stream, as Envoy does at the end of a request.
func (s *stream) leave() {
	s.cancel()
	synctest.Wait()
}

// status sends a request that ends at once. It returns the status of its denial, or 200.
func (s *stage) status(m *extprocv3.ProcessingRequest) int {
	s.Helper()
	one := s.open()
	defer one.leave()
	if denial := one.send(m).GetImmediateResponse(); denial != nil {
		return int(denial.GetStatus().GetCode())
	}
	return 200
}

// expectUsed checks the balance of the first limit, which has no key.
func (s *stage) expectUsed(want limit.Amount) {
	s.Helper()
	all, err := s.options.Frontend.Balances(&request.Request{Domain: "web", HTTP: &request.HTTP{}})
	if err != nil || all[0].Used != want || all[0].Held != 0 {
		s.Errorf("the balances are %+v, want %d used; %v", all, want, err)
	}
}

// headerMap takes lines of the form "name: value".
func headerMap(lines ...string) *corev3.HeaderMap {
	m := &corev3.HeaderMap{}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		m.Headers = append(m.Headers, &corev3.HeaderValue{Key: name, RawValue: []byte(value)})
	}
	return m
}

func linesOf(m *extprocv3.HeaderMutation) (lines []string) {
	for _, h := range m.GetSetHeaders() {
		lines = append(lines, h.GetHeader().GetKey()+": "+string(h.GetHeader().GetRawValue()))
	}
	return lines
}

// post returns the headers of a request with a body.
func post(path string, lines ...string) *extprocv3.ProcessingRequest {
	headers := headerMap(append([]string{":method: POST", ":authority: Shop.Example:443", ":path: " + path}, lines...)...)
	return &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestHeaders{RequestHeaders: &extprocv3.HttpHeaders{Headers: headers}}}
}

func withAttributes(m *extprocv3.ProcessingRequest, attributes map[string]any) *extprocv3.ProcessingRequest {
	all, _ := structpb.NewStruct(attributes) // has only texts
	m.Attributes = map[string]*structpb.Struct{attributesKey: all}
	return m
}

func upload(chunk string, end bool) *extprocv3.ProcessingRequest {
	return &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestBody{RequestBody: &extprocv3.HttpBody{Body: []byte(chunk), EndOfStream: end}}}
}

func respond(end bool, lines ...string) *extprocv3.ProcessingRequest {
	headers := &extprocv3.HttpHeaders{Headers: headerMap(lines...), EndOfStream: end}
	return &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_ResponseHeaders{ResponseHeaders: headers}}
}

func download(chunk string, end bool) *extprocv3.ProcessingRequest {
	return &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_ResponseBody{ResponseBody: &extprocv3.HttpBody{Body: []byte(chunk), EndOfStream: end}}}
}

func trailers(lines ...string) *extprocv3.ProcessingRequest {
	return &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_ResponseTrailers{ResponseTrailers: &extprocv3.HttpTrailers{Trailers: headerMap(lines...)}}}
}
