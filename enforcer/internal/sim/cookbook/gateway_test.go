package cookbook_test

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	filterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/files"
	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/call"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/claims"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/extproc"
	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/enforcer/quotafields"
	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/enforcer/rls"
)

// gateway plays the Envoy of the Gateway shop/public, with an enforcer whose clock the test moves.
type gateway struct {
	t        *testing.T
	now      atomic.Int64
	deniedBy atomic.Pointer[request.Quota] // the errors of the providers do not name the limit
	frontend *call.Frontend
	client   extprocv3.ExternalProcessorClient
}

// noon is the time at which each test begins.
var noon = time.Date(2027, time.March, 1, 12, 0, 0, 0, time.UTC)

func newGateway(t *testing.T, file string) *gateway {
	snapshot, err := files.Load(t.Context(), file)
	must(t, err)
	g := &gateway{t: t}
	g.now.Store(noon.UnixNano())
	now := func() limit.Instant { return limit.Instant(g.now.Load()) }
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 10_000, Born: now()})
	must(t, err)
	e.SetView(now(), gossip.View{Expected: 1})
	e.SetPolicy(now(), snapshot)
	record := func(_ *request.Request, ans *request.Answer) { g.deniedBy.Store(ans.Verdict.Quota) }
	g.frontend = &call.Frontend{Engine: e, Runner: call.NewRunner(now), Record: record}

	server, listener := rls.New(rls.Options{Decider: g.frontend}).GRPC(), bufconn.Listen(1<<20)
	extproc.New(extproc.Options{Frontend: g.frontend, Observe: func(string, time.Duration) {}}).Register(server)
	go func() { _ = server.Serve(listener) }() // ends with Stop
	t.Cleanup(server.Stop)
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
	conn, err := grpc.NewClient("passthrough:enforcer", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	g.client = extprocv3.NewExternalProcessorClient(conn)
	return g
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// exchange is a request, and what the application answers if it is admitted. Pairs are written "name=value name=value".
type exchange struct {
	line    string // method and path; the default is GET /
	route   string // name/rule; the default is api
	address string // the default is 192.0.2.1
	claims  string // pairs
	headers string // pairs
	json    string // the body of the request

	status          int    // the default is 200
	responseHeaders string // pairs
	body            string
	unanswered      bool

	// An application asks for itself, with a domain and the pairs of one descriptor.
	domain, descriptor string
	cost               limit.Amount
}

// denial is the answer to a denied request. It is zero for an admitted one.
type denial struct {
	status     int
	limit      string
	retryAfter time.Duration
}

func pairs(text string) map[string]string {
	all := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

func structOf(fields map[string]string) *structpb.Struct {
	s := &structpb.Struct{Fields: map[string]*structpb.Value{}}
	for name, value := range fields {
		s.Fields[name] = structpb.NewStringValue(value)
	}
	return s
}

func headersOf(text string) *extprocv3.HttpHeaders {
	h := &extprocv3.HttpHeaders{Headers: &corev3.HeaderMap{}}
	for name, value := range pairs(text) {
		h.Headers.Headers = append(h.Headers.Headers, &corev3.HeaderValue{Key: name, RawValue: []byte(value)})
	}
	return h
}

// requestHeaders returns the first message, as the hook makes Envoy Gateway send it.
func (x *exchange) requestHeaders() *extprocv3.ProcessingRequest {
	method, path, _ := strings.Cut(cmp.Or(x.line, "GET /"), " ")
	route, rule, _ := strings.Cut(cmp.Or(x.route, "api"), "/")
	h := headersOf(fmt.Sprintf(":method=%s :path=%s :authority=example.com %s", method, path, x.headers))
	h.EndOfStream = x.json == ""
	m := &extprocv3.ProcessingRequest{
		Request: &extprocv3.ProcessingRequest_RequestHeaders{RequestHeaders: h},
		Attributes: map[string]*structpb.Struct{"envoy.filters.http.ext_proc": structOf(map[string]string{
			"source.address": netip.AddrPortFrom(netip.MustParseAddr(cmp.Or(x.address, "192.0.2.1")), 1234).String(),
			"xds.route_name": "httproute/shop/" + route + "/rule/0/match/0/example_com",
			"xds.route_metadata.filter_metadata['envoy-gateway'].resources[0].sectionName": rule,
		})},
	}
	if x.claims != "" {
		payload := structpb.NewStructValue(structOf(pairs("iss=https://login.example.com " + x.claims)))
		m.MetadataContext = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{claims.Namespace: {Fields: map[string]*structpb.Value{"login": payload}}}}
	}
	return m
}

// send plays an exchange, with the parts of the response that the enforcer asks for.
func (g *gateway) send(x exchange) denial {
	if x.domain != "" {
		return g.check(x)
	}
	stream, err := g.client.Process(metadata.AppendToOutgoingContext(g.t.Context(), "sluice-gateway", "shop/public"))
	must(g.t, err)
	ask := func(m *extprocv3.ProcessingRequest) *extprocv3.ProcessingResponse {
		must(g.t, stream.Send(m))
		r, err := stream.Recv()
		must(g.t, err)
		return r
	}
	first := ask(x.requestHeaders())
	denied := first.GetImmediateResponse()
	if x.json != "" && first.GetModeOverride().GetRequestBodyMode() == filterv3.ProcessingMode_STREAMED {
		body := &extprocv3.HttpBody{Body: []byte(x.json), EndOfStream: true}
		denied = ask(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestBody{RequestBody: body}}).GetImmediateResponse()
	}
	if denied != nil {
		return g.denialOf(denied)
	}
	if x.unanswered {
		return denial{}
	}
	if first.GetModeOverride().GetResponseHeaderMode() == filterv3.ProcessingMode_SEND {
		h := headersOf(fmt.Sprintf(":status=%d content-type=application/json %s", cmp.Or(x.status, 200), x.responseHeaders))
		ask(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_ResponseHeaders{ResponseHeaders: h}})
	}
	if first.GetModeOverride().GetResponseBodyMode() == filterv3.ProcessingMode_STREAMED {
		ask(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_ResponseBody{ResponseBody: &extprocv3.HttpBody{Body: []byte(x.body), EndOfStream: true}}})
	}
	must(g.t, stream.CloseSend())
	_, _ = stream.Recv() // waits until the enforcer has ended the request
	return denial{}
}

func (g *gateway) denialOf(r *extprocv3.ImmediateResponse) denial {
	d := denial{status: int(r.GetStatus().GetCode()), limit: g.deniedBy.Load().Limit}
	for _, h := range r.GetHeaders().GetSetHeaders() {
		if h.GetHeader().GetKey() == "Retry-After" {
			seconds, _ := strconv.Atoi(string(h.GetHeader().GetRawValue())) // a wrong value fails the comparison
			d.retryAfter = time.Duration(seconds) * time.Second
		}
	}
	return d
}

// check is send for an application that asks for itself.
func (g *gateway) check(x exchange) denial {
	req := request.Request{Domain: x.domain, Cost: cmp.Or(x.cost, 1), Descriptors: make([]request.Descriptor, 1)}
	for key, value := range pairs(x.descriptor) {
		req.Descriptors[0].Entries = append(req.Descriptors[0].Entries, request.Entry{Key: key, Value: value})
	}
	var ans request.Answer
	if g.frontend.Decide(&req, &ans); ans.Outcome != request.Denied {
		return denial{}
	}
	return denial{quotafields.Status(&ans), ans.Verdict.Quota.Limit, ans.Verdict.RetryAfter.Duration()}
}
