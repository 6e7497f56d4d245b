package traces

import (
	"strings"
	"testing"

	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/metadata"

	"github.com/sluice-dev/sluice/internal/request"
)

func TestTheIDsOfARequest(t *testing.T) {
	const parent = "4bf92f3577b34da6a3ce929d0e0e4736"
	header := func(name, value string) *request.HTTP { return &request.HTTP{Headers: request.Values{name: value}} }
	named := header("x-request-id", "header")
	traced := header("traceparent", "00-"+parent+"-00f067aa0ba902b7-01")
	call := metadata.NewIncomingContext(t.Context(), metadata.Pairs("x-request-id", "call"))
	descriptors := []request.Descriptor{{}, {Entries: []request.Entry{{Key: "x-request-id", Value: "descriptor"}}}}
	for name, c := range map[string]struct {
		req                *request.Request
		own                trace.TraceID
		requestID, traceID string
	}{
		"no IDs":                 {req: &request.Request{}},
		"a descriptor":           {req: &request.Request{Descriptors: descriptors}, requestID: "descriptor"},
		"a header wins":          {req: &request.Request{Descriptors: descriptors, HTTP: named}, requestID: "header"},
		"gRPC metadata wins":     {req: &request.Request{HTTP: named, Caller: call}, requestID: "call"},
		"a long ID":              {req: &request.Request{HTTP: header("x-request-id", strings.Repeat("a", 65))}, requestID: strings.Repeat("a", 64)},
		"invalid UTF-8":          {req: &request.Request{HTTP: header("x-request-id", "a\xff")}, requestID: "a\uFFFD"},
		"a traceparent":          {req: &request.Request{HTTP: traced}, traceID: parent},
		"an invalid traceparent": {req: &request.Request{HTTP: header("traceparent", parent)}},
		"a recorded span wins":   {req: &request.Request{HTTP: traced}, own: trace.TraceID{1}, traceID: trace.TraceID{1}.String()},
	} {
		if requestID, traceID := IDs(c.req, c.own); requestID != c.requestID || traceID != c.traceID {
			t.Errorf("%s: got %q and %q, want %q and %q", name, requestID, traceID, c.requestID, c.traceID)
		}
	}
}
