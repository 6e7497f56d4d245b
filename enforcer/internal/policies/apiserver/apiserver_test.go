package apiserver_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"k8s.io/klog/v2"

	"github.com/sluice-dev/sluice/enforcer/internal/policies/apiserver"
)

// answer is a transport that always gives the same answer.
type answer struct {
	code int
	body string
	err  error
}

func (a answer) RoundTrip(*http.Request) (*http.Response, error) {
	if a.err != nil {
		return nil, a.err
	}
	return &http.Response{StatusCode: a.code, Status: http.StatusText(a.code), Body: io.NopCloser(strings.NewReader(a.body))}, nil
}

func TestProblem(t *testing.T) {
	const pods, maps = "/api/v1/pods?watch=true", "/api/v1/configmaps?watch=true"
	var log bytes.Buffer
	c := apiserver.New(slog.New(slog.NewTextHandler(&log, nil)))
	if got := c.Problem(); got != "it has not answered yet" {
		t.Errorf("before the first answer: problem %q", got)
	}
	refused := answer{err: errors.New("connection refused")}
	for i, step := range []struct {
		url         string
		answer      answer
		want, level string // problem afterwards, and level of a line in the log
	}{
		{pods, answer{code: 200}, "", ""},
		{maps, refused, "connection refused", "WARN"},
		{pods, refused, "connection refused", ""},
		{maps, answer{code: 410}, "connection refused", ""},
		{"/api/v1/configmaps", answer{code: 200}, "connection refused", ""},
		{maps, answer{code: 200}, "connection refused", ""},
		{pods, answer{code: 403, body: `{"kind": "Status", "apiVersion": "v1", "message": "not yours"}`}, "not yours", ""},
		{pods, answer{code: 503, body: "from a proxy"}, "Service Unavailable", ""},
		{pods, answer{code: 200}, "", "INFO"},
		{pods, answer{code: 422}, "", ""},
	} {
		log.Reset()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://server"+step.url, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := c.Wrap(step.answer).RoundTrip(r)
		if !errors.Is(err, step.answer.err) {
			t.Errorf("step %d: the caller gets the error %v", i, err)
		}
		if err == nil {
			if body, err := io.ReadAll(resp.Body); string(body) != step.answer.body || err != nil {
				t.Errorf("step %d: the caller gets %q, %v", i, body, err)
			}
			_ = resp.Body.Close()
		}
		if got := c.Problem(); got != step.want {
			t.Errorf("step %d: problem %q, want %q", i, got, step.want)
		}
		if got := log.String(); (got != "") != (step.level != "") || !strings.Contains(got, "level="+step.level) && got != "" {
			t.Errorf("step %d: log %q, want a line of level %q", i, got, step.level)
		}
	}
}

func TestAStoppingEnforcerHasNoProblem(t *testing.T) {
	c := apiserver.New(slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://server/?watch=true", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	if resp, err := c.Wrap(answer{err: ctx.Err()}).RoundTrip(r); err == nil {
		_ = resp.Body.Close()
	}
	if got := c.Problem(); strings.Contains(got, "canceled") {
		t.Errorf("problem %q", got)
	}
}

func TestQuietLowersTheLevel(t *testing.T) {
	for level, want := range map[slog.Level]bool{slog.LevelInfo: false, slog.LevelDebug: true} {
		var log bytes.Buffer
		ctx := apiserver.Quiet(t.Context(), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: level})))
		klog.FromContext(ctx).WithName("reflector").WithValues("a", 1).Error(errors.New("refused"), "Failed to watch")
		if got := strings.Contains(log.String(), "level=DEBUG msg=\"Failed to watch\""); got != want {
			t.Errorf("with level %v the log is %q", level, log.String())
		}
	}
}
