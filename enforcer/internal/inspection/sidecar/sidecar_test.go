package sidecar

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
)

// stats is an admin port that answers with a text, or fails if the text is empty.
type stats string

func (s stats) RoundTrip(*http.Request) (*http.Response, error) {
	if s == "" {
		return nil, io.EOF
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(string(s)))}, nil
}

func TestAWarningFollowsTheSidecarsDenials(t *testing.T) {
	const calls = "http.inbound_0.0.0.0_8081;.rbac.denied: 31\n"
	w := &Watcher{Admin: "sidecar", Log: slog.New(slog.DiscardHandler)}
	for _, step := range []struct {
		name  string
		stats stats
		polls int
		want  bool
	}{
		{"denials before the start", calls, 1, false},
		{"a dry run", "tcp.rbac.denied: 0\ntcp.rbac.shadow_denied: 3\n", 1, false},
		{"denied calls", calls, warningPolls, true},
		{"a quiet minute", calls, 1, false},
		{"no answer", "", 1, false},
		{"the old count", calls, 1, false},
		{"a denied connection", calls + "tcp.rbac.denied: 1\n", 1, true},
		{"a minute without an answer", "", warningPolls, false},
		{"a denial after a restart", "tcp.rbac.denied: 1\n", 1, true},
	} {
		for range step.polls {
			w.poll(t.Context(), &http.Client{Transport: step.stats})
		}
		if got := w.Denies(); got != step.want {
			t.Errorf("%s: Denies is %v", step.name, got)
		}
	}
}
