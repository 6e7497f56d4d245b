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
*/
import "C"

import (
	"strconv"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/request"
)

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
	namespace := viewOf(m.Namespace)
	key := viewOf(m.Key)
	wasText := m.isText.Load()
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
