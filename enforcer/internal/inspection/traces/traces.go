// Package traces gives each sampled request one span of OpenTelemetry. The standard environment variables configure it.
package traces

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	spanName = "sluice.decide"

	// maxLimits is the number of limits that a span lists, which bounds the memory of the exporter's queue.
	maxLimits = 32

	// stopTimeout is how long a stopping enforcer tries to export its last spans.
	stopTimeout = 2 * time.Second
)

// Tracer records spans. It is safe for concurrent use. Make one with Start.
type Tracer struct {
	provider   *sdktrace.TracerProvider
	tracer     trace.Tracer
	propagator propagation.TextMapPropagator
}

// Record writes the span of a request that has just been decided, and returns its trace ID if it is sampled. Peers is the
// part of took that the request has waited for other enforcers. A span has no key and no header.
func (t *Tracer) Record(frontend string, req *request.Request, ans *request.Answer, took, peers limit.Span) trace.TraceID {
	end := time.Now()
	parent := t.propagator.Extract(context.Background(), carrier{req})
	_, span := t.tracer.Start(parent, spanName, trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(end.Add(-took.Duration())))
	defer span.End(trace.WithTimestamp(end))
	if !span.IsRecording() {
		return trace.TraceID{}
	}
	span.SetAttributes(
		attribute.String("sluice.frontend", frontend), attribute.String("sluice.domain", text(req.Domain)),
		attribute.String("sluice.result", ans.Outcome.String()),
		seconds("sluice.wait.queue", ans.Waited), seconds("sluice.wait.peers", peers))
	span.SetAttributes(limitsOf(ans)...)
	if ans.Unavailable() {
		span.SetStatus(codes.Error, "a limit could not be checked")
	}
	return span.SpanContext().TraceID()
}

func limitsOf(ans *request.Answer) []attribute.KeyValue {
	var names, denying []string
	var remaining []int64
	for _, v := range ans.Applied {
		if len(names) < maxLimits {
			names = append(names, quotafields.FullName(v.Quota))
			remaining = append(remaining, int64(v.Remaining))
		}
		if Exceeded(ans, &v) && len(denying) < maxLimits {
			denying = append(denying, quotafields.FullName(v.Quota))
		}
	}
	all := []attribute.KeyValue{attribute.StringSlice("sluice.limits", names), attribute.Int64Slice("sluice.remaining", remaining)}
	if denying != nil {
		all = append(all, attribute.StringSlice("sluice.exceeded", denying))
	}
	if v := &ans.Verdict; v.Quota != nil {
		all = append(all, attribute.String("sluice.limit", quotafields.FullName(v.Quota)))
		if v.Denied && v.RetryAfter != limit.Forever {
			all = append(all, seconds("sluice.retry_after", v.RetryAfter))
		}
	}
	return all
}

// Exceeded reports whether a limit has denied a request, or would have. After one limit has denied it, an enforcer does not ask
// the owners of the others. Their verdicts are then marked as unavailable, which is not a denial.
func Exceeded(ans *request.Answer, v *request.Verdict) bool {
	return v.Denied && (!v.Unavailable || ans.Outcome != request.Denied || ans.Verdict.Unavailable)
}

func seconds(name string, d limit.Span) attribute.KeyValue {
	return attribute.Float64(name, d.Duration().Seconds())
}

// Stop exports the last spans. The Tracer may be nil.
func (t *Tracer) Stop(ctx context.Context) error {
	if t == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return t.provider.Shutdown(ctx)
}
