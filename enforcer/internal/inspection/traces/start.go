package traces

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/go-logr/logr/funcr"
	"go.opentelemetry.io/contrib/propagators/b3"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/sluice-dev/sluice/internal/network"
)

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
	switch selected := setting("OTEL_TRACES_EXPORTER"); {
	case setting("OTEL_SDK_DISABLED") == "true", selected == "none", selected == "" && (o.Explicit || otlpSetting("ENDPOINT") == ""):
		return nil, nil
	case selected != "" && selected != "otlp":
		return nil, fmt.Errorf("OTEL_TRACES_EXPORTER %q: write otlp or none", selected)
	}
	propagator, err := newPropagator()
	if err := errors.Join(err, checkSampler(), checkEndpoint()); err != nil {
		return nil, err
	}
	// The SDK would print the values of wrong settings, which may be credentials.
	warn := func(_, text string) { o.Log.Warn("OpenTelemetry reports a problem", "problem", text) }
	otel.SetLogger(funcr.New(warn, funcr.Options{RenderArgsHook: func([]any) []any { return nil }}))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { o.Log.Warn("traces may be missing", "error", err) }))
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
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(service))
	o.Log.Info("exporting traces", "sampler", cmp.Or(setting("OTEL_TRACES_SAMPLER"), "parentbased_always_on"))
	return &Tracer{provider: provider, tracer: provider.Tracer("github.com/sluice-dev/sluice"), propagator: propagator}, nil
}

func setting(name string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(name))) }

func otlpSetting(name string) string {
	return cmp.Or(setting("OTEL_EXPORTER_OTLP_TRACES_"+name), setting("OTEL_EXPORTER_OTLP_"+name))
}

// checkSampler rejects what the SDK would replace by a sampler that traces every call.
func checkSampler() error {
	name := setting("OTEL_TRACES_SAMPLER")
	switch strings.TrimPrefix(name, "parentbased_") {
	case "always_on", "always_off":
	case "traceidratio":
		text := cmp.Or(setting("OTEL_TRACES_SAMPLER_ARG"), "1")
		if ratio, err := strconv.ParseFloat(text, 64); err != nil || !(ratio >= 0 && ratio <= 1) {
			return fmt.Errorf("OTEL_TRACES_SAMPLER_ARG %q: write a number from 0 to 1, such as 0.01", text)
		}
	default:
		if name != "" {
			return fmt.Errorf("OTEL_TRACES_SAMPLER %q: write always_on, always_off or traceidratio, with or without parentbased_ before it", name)
		}
	}
	return nil
}

// checkEndpoint does not quote the URL, which may have a password.
func checkEndpoint() error {
	text := otlpSetting("ENDPOINT")
	if u, err := url.Parse(text); text != "" && (err != nil || u.Host == "" && u.Scheme != "unix") {
		return errors.New("OTEL_EXPORTER_OTLP_ENDPOINT: write a URL with its scheme, such as http://collector:4318")
	}
	return nil
}

func newExporter(ctx context.Context) (sdktrace.SpanExporter, error) {
	switch protocol := otlpSetting("PROTOCOL"); protocol {
	case "", "http/protobuf":
		if network.Replacement() != nil { // a test has connected the default client to its network
			return otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(http.DefaultClient))
		}
		return otlptracehttp.New(ctx)
	case "grpc":
		return otlptracegrpc.New(ctx)
	default:
		return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_PROTOCOL %q: write http/protobuf or grpc", protocol)
	}
}

func newPropagator() (propagation.TextMapPropagator, error) {
	var all []propagation.TextMapPropagator
	for name := range strings.SplitSeq(cmp.Or(setting("OTEL_PROPAGATORS"), "tracecontext"), ",") {
		switch name = strings.TrimSpace(name); name {
		case "tracecontext":
			all = append(all, propagation.TraceContext{})
		case "b3", "b3multi": // it reads both forms
			all = append(all, b3.New())
		case "baggage", "none": // an enforcer has no use for baggage
		default:
			return nil, fmt.Errorf("OTEL_PROPAGATORS has %q: write tracecontext, b3, b3multi, baggage or none", name)
		}
	}
	return propagation.NewCompositeTextMapPropagator(all...), nil
}
