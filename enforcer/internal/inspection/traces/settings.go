package traces

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/contrib/propagators/b3"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

// This file reads the variables that the SDK ignores, and those whose wrong values it does not survive.

const (
	// maxQueuedSpans bounds the spans that wait for a dead collector. Each takes about 1.5 KB.
	maxQueuedSpans = 1 << 16

	maxMilliseconds = int(time.Hour / time.Millisecond)
)

func setting(name string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(name))) }

func otlpSetting(name string) string {
	return cmp.Or(setting("OTEL_EXPORTER_OTLP_TRACES_"+name), setting("OTEL_EXPORTER_OTLP_"+name))
}

// listSetting returns the known entries of a list, and warns about the others. They may be meant for another program.
func listSetting(log *slog.Logger, name string, known ...string) (entries []string) {
	for entry := range strings.SplitSeq(setting(name), ",") {
		entry = strings.TrimSpace(entry)
		if slices.Contains(known, entry) {
			entries = append(entries, entry)
		} else if entry != "" {
			log.Warn("skipping an unknown entry", "variable", name, "entry", entry, "advice", "write "+strings.Join(known, " or "))
		}
	}
	return entries
}

// numberSetting returns a number from least to most. It warns if the variable has anything else.
func numberSetting(log *slog.Logger, name string, least, usual, most int) int {
	text := setting(name)
	if text == "" {
		return usual
	}
	number, err := strconv.Atoi(text)
	switch {
	case err != nil || number < least:
		number = usual
	case number > most:
		number = most
	default:
		return number
	}
	log.Warn("replacing a wrong number", "variable", name, "value", text, "using", number,
		"advice", fmt.Sprintf("write a whole number from %d to %d", least, most))
	return number
}

// isOn reports whether the environment asks for traces.
func isOn(o Options) bool {
	const exporters = "OTEL_TRACES_EXPORTER"
	switch {
	case setting("OTEL_SDK_DISABLED") == "true":
		return false
	case setting(exporters) == "":
		return !o.Explicit && otlpSetting("ENDPOINT") != ""
	}
	return slices.Contains(listSetting(o.Log, exporters, "otlp", "none"), "otlp")
}

// batchOptions replace the SDK's reading of the same variables. It panics with a negative size, and spins with a delay of 0.
func batchOptions(log *slog.Logger) []sdktrace.BatchSpanProcessorOption {
	queue := numberSetting(log, "OTEL_BSP_MAX_QUEUE_SIZE", 1, sdktrace.DefaultMaxQueueSize, maxQueuedSpans)
	batch := numberSetting(log, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 1, min(sdktrace.DefaultMaxExportBatchSize, queue), queue)
	delay := numberSetting(log, "OTEL_BSP_SCHEDULE_DELAY", 1, sdktrace.DefaultScheduleDelay, maxMilliseconds)
	timeout := numberSetting(log, "OTEL_BSP_EXPORT_TIMEOUT", 0, sdktrace.DefaultExportTimeout, maxMilliseconds)
	return []sdktrace.BatchSpanProcessorOption{
		sdktrace.WithMaxQueueSize(queue),
		sdktrace.WithMaxExportBatchSize(batch),
		sdktrace.WithBatchTimeout(time.Duration(delay) * time.Millisecond),
		sdktrace.WithExportTimeout(time.Duration(timeout) * time.Millisecond),
	}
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
	if grpcAddress() != "" {
		return nil
	}
	text := otlpSetting("ENDPOINT")
	if u, err := url.Parse(text); text != "" && (err != nil || u.Host == "" && u.Scheme != "unix") {
		return errors.New("OTEL_EXPORTER_OTLP_ENDPOINT: write a URL with its scheme, such as http://collector:4318")
	}
	return nil
}

// grpcAddress returns the endpoint if it is HOST:PORT, which OpenTelemetry allows only for gRPC. Otherwise it returns "".
func grpcAddress() string {
	text := otlpSetting("ENDPOINT")
	if _, _, err := net.SplitHostPort(text); err != nil || strings.ContainsAny(text, "/@") || otlpSetting("PROTOCOL") != "grpc" {
		return ""
	}
	return text
}

func newPropagator(log *slog.Logger) propagation.TextMapPropagator {
	names := listSetting(log, "OTEL_PROPAGATORS", "tracecontext", "b3", "b3multi", "baggage", "none")
	if names == nil {
		return propagation.TraceContext{}
	}
	var all []propagation.TextMapPropagator
	for _, name := range names {
		switch name { // an enforcer has no use for baggage
		case "tracecontext":
			all = append(all, propagation.TraceContext{})
		case "b3", "b3multi": // it reads both forms
			all = append(all, b3.New())
		}
	}
	return propagation.NewCompositeTextMapPropagator(all...)
}
