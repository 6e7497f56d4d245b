package node_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

// collector is an endpoint of OTLP. It adds the attributes of the resource to each span.
type collector struct {
	collectorv1.UnimplementedTraceServiceServer
	mu    sync.Mutex
	spans []*tracev1.Span
}

func (c *collector) Export(_ context.Context, in *collectorv1.ExportTraceServiceRequest) (*collectorv1.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, resource := range in.GetResourceSpans() {
		for _, scope := range resource.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				span.Attributes = append(span.Attributes, resource.GetResource().GetAttributes()...)
				c.spans = append(c.spans, span)
			}
		}
	}
	return &collectorv1.ExportTraceServiceResponse{}, nil
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	in := &collectorv1.ExportTraceServiceRequest{}
	if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, in) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_, _ = c.Export(r.Context(), in)
}

// startCollector also sets the environment.
func startCollector(t *testing.T, protocol string) *collector {
	c := &collector{}
	t.Setenv("OTEL_EXPORTER_OTLP_PROTOCOL", protocol)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "1")
	if protocol != "grpc" {
		server := enforcertest.Serve(t, c)
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
		return c
	}
	l := enforcertest.Listen(t)
	server := grpc.NewServer()
	collectorv1.RegisterTraceServiceServer(server, c)
	go func() { _ = server.Serve(l) }() // ends with Stop
	t.Cleanup(server.Stop)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "http://"+l.Addr().String())
	return c
}

// received waits for some spans, stops the enforcer, and fails if there are more.
func (c *collector) received(e *running, want int) []*tracev1.Span {
	e.t.Helper()
	count := func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.spans) != want {
			return fmt.Errorf("%d spans, want %d", len(c.spans), want)
		}
		return nil
	}
	enforcertest.Soon(e.t, "the spans", count)
	e.Stop()
	if err := count(); err != nil {
		e.t.Fatal(err)
	}
	return c.spans
}

func attribute(span *tracev1.Span, name string) *commonv1.AnyValue {
	for _, a := range span.GetAttributes() {
		if a.GetKey() == name {
			return a.GetValue()
		}
	}
	return nil
}

func TestASampledRequestGetsOneSpan(t *testing.T) {
	for _, protocol := range []string{"", "grpc"} {
		t.Run("protocol "+protocol, func(t *testing.T) {
			c := startCollector(t, protocol)
			t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_always_off")
			t.Setenv("OTEL_SERVICE_NAME", "limits")
			o, _ := withLog(t, enforcer.Options{Traces: true})
			e := start(t, o)
			e.send(http.MethodPost, "/v1/check/web", `{"headers":{"x-api-key":"secret"}}`)
			e.send(http.MethodPost, "/v1/check/web", `{"headers":{"x-api-key":"secret"}}`, "Traceparent", traceParent)
			e.send(http.MethodGet, "/v1/auth/web", "", "X-Api-Key", "secret", "Traceparent", strings.TrimSuffix(traceParent, "1")+"0")
			e.send(http.MethodGet, "/v1/auth/web", "", "X-Api-Key", "secret", "Traceparent", traceParent)
			e.send(http.MethodGet, "/v1/auth/%ff", "", "Traceparent", traceParent)
			ctx := metadata.AppendToOutgoingContext(t.Context(), "traceparent", traceParent)
			if _, err := e.rateLimitClient().ShouldRateLimit(ctx, &rlsv3.RateLimitRequest{Domain: "web", Descriptors: tenant("secret")}); err != nil {
				t.Fatal(err)
			}
			want := []string{
				"limits http admitted shop/web/per-client: 1 limits, 0 exceeded", "limits http denied shop/web/per-client: 1 limits, 1 exceeded",
				"limits http not_limited : 0 limits, 0 exceeded", "limits rls admitted shop/web/per-tenant: 1 limits, 0 exceeded",
			}
			for i, span := range c.received(e, len(want)) {
				text := func(name string) string { return attribute(span, name).GetStringValue() }
				count := func(name string) int { return len(attribute(span, name).GetArrayValue().GetValues()) }
				got := fmt.Sprintf("%s %s %s %s: %d limits, %d exceeded",
					text("service.name"), text("sluice.frontend"), text("sluice.result"), text("sluice.limit"), count("sluice.limits"), count("sluice.exceeded"))
				parent := fmt.Sprintf("00-%x-%x-01", span.GetTraceId(), span.GetParentSpanId())
				if got != want[i] || parent != traceParent || strings.Contains(span.String(), "secret") {
					t.Errorf("span %d is %q, want %q: %v", i, got, want[i], span)
				}
			}
		})
	}
}

func TestASpanHasItsWaitsAndTheLogItsID(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		c := startCollector(t, "")
		o, log := withLog(t, enforcer.Options{Traces: true, DenialLog: 1})
		writePolicy(t, o.Policies, `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web, namespace: shop},
  spec: {domain: web, limits: [{name: slots, key: ["request.headers['x-api-key']"], inFlight: {requests: 1, timeout: 1m}, wait: {upTo: 1s}}]}}`)
		e := start(t, o)
		for range 2 {
			e.send(http.MethodPost, "/v1/reserve/web", `{"headers":{"x-api-key":"key-queue"},"wait":"200ms"}`)
		}
		span := c.received(e, 2)[1]
		waited := attribute(span, "sluice.wait.queue").GetDoubleValue()
		took := time.Duration(span.GetEndTimeUnixNano() - span.GetStartTimeUnixNano())
		if waited <= 0 || took.Seconds() < waited || attribute(span, "service.name").GetStringValue() != "sluice" {
			t.Errorf("the request has waited %v s of %v: %v", waited, took, span)
		}
		e.logged(log, map[string]string{"key-queue": "shop/web/slots 1 " + hex.EncodeToString(span.GetTraceId())})
	})
}

func TestASpanHasTheWaitForOtherEnforcers(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		const clients = 40 // so the other enforcer owns some
		c := startCollector(t, "")
		o, _ := withLog(t, enforcer.Options{Traces: true})
		writePolicy(t, o.Policies, strings.ReplaceAll(perHour(2), "rate:", "sharing: Exact, rate:"))
		e := startPool(t, 2, o)[0]
		for i := range clients {
			e.check("web", fmt.Sprint(i), 1)
		}
		waited := 0.0
		for _, span := range c.received(e, clients) {
			waited += attribute(span, "sluice.wait.peers").GetDoubleValue()
		}
		if waited <= 0 {
			t.Error("no request has waited for the owner of its counter")
		}
	})
}

func TestTheEnvironmentTurnsTracesOff(t *testing.T) {
	for variable, message := range map[string]string{
		"OTEL_SDK_DISABLED=TRUE": "", "OTEL_TRACES_EXPORTER=none": "", "OTEL_EXPORTER_OTLP_ENDPOINT=": "",
		"OTEL_TRACES_EXPORTER=zipkin": "write otlp or none", "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/json": "write http/protobuf or grpc",
		"OTEL_TRACES_SAMPLER=parentbased_alwaysoff": "write always_on", "OTEL_EXPORTER_OTLP_ENDPOINT=localhost:4318": "write a URL",
	} {
		t.Run(variable, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				c := startCollector(t, "")
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
				o, log := withLog(t, enforcer.Options{Traces: true})
				e := start(t, o)
				e.check("web", "alice", 1)
				c.received(e, 0)
				if !strings.Contains(log.String(), message) || strings.Contains(log.String(), "exporting traces") {
					t.Error(log)
				}
			})
		})
	}
}

func TestTracesGoOnDespiteAWrongSetting(t *testing.T) {
	for _, variable := range []string{
		"OTEL_BSP_MAX_QUEUE_SIZE=-1", "OTEL_BSP_MAX_QUEUE_SIZE=999999999999999", "OTEL_BSP_MAX_EXPORT_BATCH_SIZE=-1",
		"OTEL_BSP_SCHEDULE_DELAY=0", "OTEL_BSP_EXPORT_TIMEOUT=5s",
		"OTEL_PROPAGATORS=jaeger,tracecontext", "OTEL_PROPAGATORS=xray", "OTEL_TRACES_EXPORTER=console, otlp",
	} {
		t.Run(variable, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				c := startCollector(t, "")
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
				t.Setenv("OTEL_TRACES_SAMPLER", "parentbased_always_off")
				o, log := withLog(t, enforcer.Options{Traces: true})
				e := start(t, o)
				e.send(http.MethodPost, "/v1/check/web", "{}", "Traceparent", traceParent)
				c.received(e, 1)
				if !strings.Contains(log.String(), name) {
					t.Errorf("the log does not name the variable:\n%s", log)
				}
			})
		})
	}
}

func TestAnEndpointForGRPCNeedsNoScheme(t *testing.T) {
	c := startCollector(t, "grpc")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", strings.TrimPrefix(os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT"), "http://"))
	t.Setenv("OTEL_EXPORTER_OTLP_INSECURE", "true")
	o, _ := withLog(t, enforcer.Options{Traces: true})
	e := start(t, o)
	e.check("web", "alice", 1)
	c.received(e, 1)
}

func TestABrokenCollectorIsRarelyLogged(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", enforcertest.Serve(t, http.NotFoundHandler()).URL)
		t.Setenv("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "1")
		o, log := withLog(t, enforcer.Options{Traces: true})
		e := start(t, o)
		for range 100 {
			e.check("web", "alice", 1)
		}
		e.Stop()
		if lines := strings.Count(log.String(), "traces may be missing"); lines < 1 || lines > 10 {
			t.Errorf("100 failed exports cause %d lines, want 1 to 10", lines)
		}
	})
}

func TestAWrongHeaderOfTheExporterStaysSecret(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		startCollector(t, "")
		t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "api-key:secret")
		o, log := withLog(t, enforcer.Options{Traces: true})
		start(t, o)
		if !strings.Contains(log.String(), "parse headers") || strings.Contains(log.String(), "secret") {
			t.Error(log)
		}
	})
}
