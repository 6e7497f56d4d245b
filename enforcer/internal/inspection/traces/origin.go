package traces

import (
	"context"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc/metadata"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	requestIDHeader = "x-request-id"

	// maxRequestID is the number of bytes that a log keeps. Clients can choose the ID.
	maxRequestID = 64
)

type callHeaders struct{}

// WithHeaders lets spans and the log of denials read the headers of a POST. Its body describes another request, whose headers
// are the only ones that limits see.
func WithHeaders(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			r = r.WithContext(context.WithValue(r.Context(), callHeaders{}, r.Header))
		}
		next.ServeHTTP(w, r)
	})
}

// carrier reads the headers of the call to the enforcer, and then those of the request that it describes.
type carrier struct{ req *request.Request }

// Get implements propagation.TextMapCarrier. Names are in lower case.
func (c carrier) Get(name string) string {
	if ctx, ok := c.req.Caller.(context.Context); ok {
		if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
			return values[0]
		}
		if header, ok := ctx.Value(callHeaders{}).(http.Header); ok && header.Get(name) != "" {
			return header.Get(name)
		}
	}
	if c.req.HTTP == nil {
		return ""
	}
	return request.Find(c.req.HTTP.Headers, name)
}

// Set implements propagation.TextMapCarrier. An enforcer calls no other service for a request.
func (carrier) Set(string, string) {}

// Keys implements propagation.TextMapCarrier. No supported propagator needs it.
func (carrier) Keys() []string { return nil }

// IDs returns a copy of the X-Request-Id of a request, and its trace ID. Either may be empty. Own is the result of Tracer.Record.
func IDs(req *request.Request, own trace.TraceID) (requestID, traceID string) {
	requestID = carrier{req}.Get(requestIDHeader)
	for i := 0; requestID == "" && i < len(req.Descriptors); i++ { // Envoy's rate limit filter sends no headers
		requestID, _ = req.Descriptors[i].Get(requestIDHeader)
	}
	if !own.IsValid() {
		own = trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier{req})).TraceID()
	}
	if own.IsValid() {
		traceID = own.String()
	}
	return text(requestID[:min(len(requestID), maxRequestID)]), traceID
}

// text returns a copy of a caller's text in valid UTF-8. An exporter would drop all spans of a batch for an invalid one.
func text(value string) string { return strings.Clone(strings.ToValidUTF8(value, "\uFFFD")) }
