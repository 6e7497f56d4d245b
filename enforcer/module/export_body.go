package main

/*
#include "abi.h"

// Go cannot call weak symbols directly.
static void replace_body(void *filter, int which, size_t length, text body) {
	if (length) envoy_dynamic_module_callback_http_drain_body(filter, which, length);
	if (body.length) envoy_dynamic_module_callback_http_append_body(filter, which, body);
}
// All filters of a request have one buffer. If a later one keeps the start of the body there, as the router does for
// retries, it would get that start again when the module continues after a pause.
static bool shares_buffer(void *filter, stream *s) {
	return s->forwarded && envoy_dynamic_module_callback_http_get_body_chunks_size(filter, buffered_request_body);
}
static void set_header(void *filter, text name, text value) { envoy_dynamic_module_callback_http_set_header(filter, request_headers, name, value); }
static void remove_header(void *filter, int set, text name) { envoy_dynamic_module_callback_http_set_header(filter, set, name, (text){NULL, 0}); }
*/
import "C"

import (
	"runtime/cgo"
	"strconv"
	"unsafe"

	core "github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

func heldOf(s *C.stream) *held { return cgo.Handle(s.held).Value().(*held) }

// sluicePrepareRequest changes the headers that would hide the usage of a request, or no longer fit its body.
//
//export sluicePrepareRequest
func sluicePrepareRequest(filter unsafe.Pointer, s *C.stream) {
	defer panics.Recover()
	h := heldOf(s)
	if h.download.ForbidsCompression() {
		C.set_header(filter, viewOf("accept-encoding"), viewOf("identity"))
	}
	if h.upload.AsksForUsage() {
		for _, name := range h.upload.RemovedHeaders() {
			C.remove_header(filter, C.request_headers, viewOf(name))
		}
	}
}

// sluiceReadBody reads a part of a request's or a response's body, and returns the decision about it.
//
//export sluiceReadBody
func sluiceReadBody(filter unsafe.Pointer, s *C.stream, which C.int, chunks *C.text, n C.size_t, end C.bool) (result C.int) {
	h := heldOf(s)
	defer recoverTo(&result, cgo.Handle(s.config.settings).Value().(*settings), s)
	read := h.upload.Request
	switch which {
	case C.received_response_body:
		read = h.download.Response
	case C.no_body:
		read = func([]byte, bool) ([]byte, bool, core.Action) { return nil, false, h.upload.Trailers() }
	}
	parts := make([][]byte, max(1, n))
	length := 0
	for i, chunk := range unsafe.Slice(chunks, n) {
		parts[i] = unsafe.Slice((*byte)(unsafe.Pointer(chunk.at)), chunk.length)
		length += len(parts[i])
	}
	out, changed, next := core.ReadParts(read, parts, bool(end))
	if changed && next < core.Discard {
		C.replace_body(filter, which, C.size_t(length), viewOf(unsafe.String(unsafe.SliceData(out), len(out))))
	}
	if next == core.Decide {
		if length, changed := h.upload.NewLength(); changed {
			C.set_header(filter, viewOf("content-length"), viewOf(strconv.FormatInt(length, 10)))
		}
	}
	if next == core.Decide && s.waiting == 0 && C.shares_buffer(filter, s) {
		return finish(h.call, h.by, h.config, h.call.decideNow(h.by), s)
	}
	return h.act(next, filter, s)
}

// sluiceBeginResponse must see the headers as they pass the module, because a later filter may compress the body.
//
//export sluiceBeginResponse
func sluiceBeginResponse(filter unsafe.Pointer, s *C.stream) (result C.int) {
	h := heldOf(s)
	headers := envoyHeaders{filter, C.response_headers}
	defer recoverTo(&result, cgo.Handle(s.config.settings).Value().(*settings), s)
	changesBody, next := h.download.BeginResponse(statusOf(headers), headers)
	if changesBody {
		C.remove_header(filter, C.response_headers, viewOf("content-length"))
	}
	if h.upload != nil && h.upload != h.download {
		_, next = h.upload.BeginResponse(statusOf(headers), headers)
	}
	return h.act(next, filter, s)
}

// act does what the bodies of a request ask for, and returns the decision.
func (h *held) act(next core.Action, filter unsafe.Pointer, s *C.stream) C.int {
	switch {
	case next == core.Forward:
		return C.admitted
	case next == core.Discard:
		return C.discards
	case s.waiting != 0:
		return C.waits
	case next == core.Decide:
		return decideOrPause(h.call, h.by, h.config, filter, s)
	}
	return finish(h.call, h.by, h.config, denied, s)
}
