package traces

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/go-logr/logr/funcr"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"golang.org/x/time/rate"

	"github.com/sluice-dev/sluice/internal/process/network"
)

// firstProblems is enough for the wrong settings that the SDK reports at the start.
const firstProblems = 5

// Options configure a Tracer. The SDK reads the rest from the environment.
type Options struct {
	Node, Version string
	Log           *slog.Logger

	// Explicit means that an endpoint alone does not turn traces on, because it may be meant for another program.
	Explicit bool
}

// Start returns a Tracer, or nil unless the environment has an endpoint of OTLP or selects that exporter. It does not connect
// yet. Later errors of the SDK go to the log.
func Start(ctx context.Context, o Options) (*Tracer, error) {
	if !isOn(o) {
		return nil, nil
	}
	if err := errors.Join(checkSampler(), checkEndpoint()); err != nil {
		return nil, err
	}
	logProblems(o.Log)
	exporter, err := newExporter(ctx)
	if err != nil {
		return nil, err
	}
	service, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithAttributes(
		attribute.String("service.name", "sluice"), attribute.String("service.version", o.Version), attribute.String("service.instance.id", o.Node),
	), resource.WithFromEnv())
	if err != nil { // the result has the other attributes
		otel.Handle(err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter, batchOptions(o.Log)...), sdktrace.WithResource(service))
	o.Log.Info("exporting traces", "sampler", cmp.Or(setting("OTEL_TRACES_SAMPLER"), "parentbased_always_on"))
	return &Tracer{provider: provider, tracer: provider.Tracer("github.com/sluice-dev/sluice"), propagator: newPropagator(o.Log)}, nil
}

// logProblems sends the SDK's problems to the log. After the first few it logs one a minute, because a dead collector fails
// each batch.
func logProblems(log *slog.Logger) {
	rarely := &rate.Sometimes{First: firstProblems, Interval: time.Minute}
	warn := func(_, text string) {
		rarely.Do(func() { log.Warn("OpenTelemetry reports a problem", "problem", text) })
	}
	// The SDK would print the values of wrong settings, which may be credentials.
	otel.SetLogger(funcr.New(warn, funcr.Options{RenderArgsHook: func([]any) []any { return nil }}))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		rarely.Do(func() { log.Warn("traces may be missing", "error", err) })
	}))
}

func newExporter(ctx context.Context) (sdktrace.SpanExporter, error) {
	switch protocol := otlpSetting("PROTOCOL"); protocol {
	case "", "http/protobuf":
		if network.Replacement() != nil { // a test has connected the default client to its network
			return otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(http.DefaultClient))
		}
		return otlptracehttp.New(ctx)
	case "grpc":
		if address := grpcAddress(); address != "" {
			return otlptracegrpc.New(ctx, otlptracegrpc.WithEndpoint(address))
		}
		return otlptracegrpc.New(ctx)
	default:
		return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_PROTOCOL %q: write http/protobuf or grpc", protocol)
	}
}
