package main

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/modelusage"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// watch follows the bodies of a request whose cost reads usage.*. The zero value follows none.
type watch struct {
	format   string               // of the usage, or ""
	rewriter *modelusage.Rewriter // nil: the body of the request stays as it is
	reader   *modelusage.Reader   // nil until the headers of the response
}

// beginWatch prepares for the bodies of a request. After an internal redirect, the limits of the first route read the usage too.
func (h *held) beginWatch(http *request.HTTP) {
	h.watch = watch{}
	for o := h; o != nil; o = o.before {
		h.format = cmp.Or(h.format, o.Needs().Usage)
	}
	if modelusage.Rewrites(h.format, http.Method, http.Path) {
		h.rewriter = modelusage.NewRewriter()
	}
}

// beginResponse must see the headers as they pass the module, because a later filter may compress the body.
func (w *watch) beginResponse(headers request.Lookup) {
	w.reader = modelusage.New(w.format, headers.Get("content-type"), headers.Get("content-encoding"))
}

// describe returns a response that has ended as costs read it.
func (w *watch) describe(r response) *request.Response {
	out, details := &request.Response{}, r.details()
	out.Headers, out.Trailers = r.headers(), r.trailers()
	out.Status, _ = strconv.Atoi(request.Find(out.Headers, ":status"))
	out.NeverSent = neverSent(details)
	out.Aborted = !r.complete() || !out.NeverSent && gaveUp(details)
	if w.reader != nil {
		out.Usage = w.reader.Usage()
	}
	return out
}

// gaveUp reports whether Envoy has answered a request itself, although the application may have done the work.
func gaveUp(details string) bool {
	return strings.HasSuffix(details, "_timeout") || strings.HasPrefix(details, "upstream_reset_") || strings.HasSuffix(details, "max_stream_duration_reached")
}
