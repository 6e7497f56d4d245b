package main

import (
	"strconv"
	"strings"

	core "github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/request"
)

// watch follows the bodies of a request whose limits read them. The zero value follows none.
type watch struct {
	upload   *core.Bodies // nil unless the body of the request is read
	download *core.Bodies // nil unless the response is; after an internal redirect, it may be that of the first route

	call   *call // for the decision at the body
	config *settings
}

// beginWatch prepares for the bodies of a call that has made a hold of its own, or has taken one over.
func (c *call) beginWatch(own *core.Bodies) (w watch) {
	if c.before != nil && c.before.held != nil {
		w.download = c.before.held.download
	}
	if own == nil {
		return w
	}
	if own.Model != nil || w.download == nil {
		w.download = own
	}
	if own.ReadsRequest() {
		w.upload = own
	}
	w.call = c
	w.config = c.settings.value
	return w
}

// readsUsage reports whether a limit reads the body of the response.
func (w *watch) readsUsage() bool { return w.download != nil && w.download.Model != nil }

// describe returns a response that has ended as costs read it.
func (w *watch) describe(r response) *request.Response {
	out := &request.Response{}
	details := r.details()
	out.Headers = r.headers()
	out.Trailers = r.trailers()
	out.Status = statusOf(out.Headers)
	out.NeverSent = neverSent(details)
	out.Aborted = !r.complete() || !out.NeverSent && gaveUp(details)
	if strings.HasPrefix(details, "upstream_reset_before_response_started{connection_termination") {
		w.download.NoteTermination()
	}
	w.download.Describe(out)
	return out
}

func statusOf(headers request.Lookup) int {
	status, _ := strconv.Atoi(request.Find(headers, ":status")) // 0 without headers
	return status
}

// gaveUp reports whether Envoy has answered a request itself, although the application may have done the work.
func gaveUp(details string) bool {
	return details == deniedDetails || strings.HasSuffix(details, "_timeout") || strings.HasPrefix(details, "upstream_reset_") ||
		strings.HasSuffix(details, "max_stream_duration_reached")
}

// deniedDetails is the %RESPONSE_CODE_DETAILS% of a denial, as in hooks.c.
const deniedDetails = "sluice_denied"
