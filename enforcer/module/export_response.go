package main

/*
#include "abi.h"

// Go cannot call weak symbols directly.
static bool header(void *filter, int set, text name, text *value) {
	return envoy_dynamic_module_callback_http_get_header(filter, set, name, value, 0, NULL);
}
static size_t count_headers(void *filter, int set) { return envoy_dynamic_module_callback_http_get_headers_size(filter, set); }
static bool metadata_number(void *filter, text space, text key, double *value) {
	return envoy_dynamic_module_callback_http_get_metadata_number(filter, dynamic_metadata, space, key, value);
}
static bool metadata_text(void *filter, text space, text key, text *value) {
	return envoy_dynamic_module_callback_http_get_metadata_string(filter, dynamic_metadata, space, key, value);
}
static void replace_request_body(void *filter, size_t length, text body) {
	envoy_dynamic_module_callback_http_drain_body(filter, received_request_body, length);
	if (body.length) envoy_dynamic_module_callback_http_append_body(filter, received_request_body, body);
}
*/
import "C"

import (
	"runtime/cgo"
	"strconv"
	"unsafe"

	"github.com/sluice-dev/sluice/enforcer/internal/guard"
	"github.com/sluice-dev/sluice/enforcer/request"
)

func heldOf(s *C.stream) *held { return cgo.Handle(s.held).Value().(*held) }

// sluiceRewrite replaces the part of a request's body that Envoy has received.
//
//export sluiceRewrite
func sluiceRewrite(filter unsafe.Pointer, s *C.stream, chunks *C.text, n C.size_t) {
	defer guard.Recover()
	const addedBytes = 64 // for stream_options
	var length C.size_t
	for _, chunk := range unsafe.Slice(chunks, n) {
		length += chunk.length
	}
	out, rewriter := make([]byte, 0, length+addedBytes), heldOf(s).rewriter
	for _, chunk := range unsafe.Slice(chunks, n) {
		out = rewriter.Append(out, bytesOf(chunk))
	}
	C.replace_request_body(filter, length, viewOf(unsafe.String(unsafe.SliceData(out), len(out))))
}

//export sluiceBeginResponse
func sluiceBeginResponse(filter unsafe.Pointer, s *C.stream) {
	defer guard.Recover()
	heldOf(s).beginResponse(envoyHeaders{filter, C.response_headers})
}

// sluiceRead reads the part of a response's body that Envoy has received.
//
//export sluiceRead
func sluiceRead(_ unsafe.Pointer, s *C.stream, chunks *C.text, n C.size_t) {
	defer guard.Recover()
	reader := heldOf(s).reader
	for _, chunk := range unsafe.Slice(chunks, n) {
		reader.Write(bytesOf(chunk))
	}
}

// bytesOf is stringOf for a part of a body.
func bytesOf(t C.text) []byte { return unsafe.Slice((*byte)(unsafe.Pointer(t.at)), t.length) }

// envoyHeaders are the headers or the trailers of a response.
type envoyHeaders struct {
	filter unsafe.Pointer
	set    C.int
}

// Get implements request.Lookup.
func (h envoyHeaders) Get(name string) string {
	var value C.text
	if !C.header(h.filter, h.set, viewOf(name), &value) {
		return ""
	}
	return stringOf(value)
}

// envoyResponse is the response of a stream that ends.
type envoyResponse struct {
	filter unsafe.Pointer
	stream *C.stream
}

func (r envoyResponse) field(name string) string {
	var value C.text
	if !C.header(r.filter, C.response_trailers, viewOf(name), &value) && !C.header(r.filter, C.response_headers, viewOf(name), &value) {
		return ""
	}
	return stringOf(value)
}

func (r envoyResponse) headers() request.Lookup  { return r.fields(C.response_headers) }
func (r envoyResponse) trailers() request.Lookup { return r.fields(C.response_trailers) }
func (r envoyResponse) complete() bool           { return bool(r.stream.complete) }

func (r envoyResponse) fields(set C.int) request.Lookup {
	if C.count_headers(r.filter, set) == 0 {
		return nil
	}
	return envoyHeaders{r.filter, set}
}

// metadata first tries the type of the last value, because Envoy may log an error for the wrong one.
func (r envoyResponse) metadata(m *metadata) string {
	namespace, key, wasText := viewOf(m.Namespace), viewOf(m.Key), m.isText.Load()
	var number C.double
	var text C.text
	for _, asText := range [...]bool{wasText, !wasText} {
		if asText && bool(C.metadata_text(r.filter, namespace, key, &text)) {
			m.isText.Store(true)
			return stringOf(text)
		}
		if !asText && bool(C.metadata_number(r.filter, namespace, key, &number)) {
			m.isText.Store(false)
			return strconv.FormatFloat(float64(number), 'g', -1, 64)
		}
	}
	return ""
}

func (r envoyResponse) details() string { return stringOf(C.response_details(r.filter)) }
