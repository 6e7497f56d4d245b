package main

/*
#include "abi.h"

// Go cannot call weak symbols directly.
static size_t count_response_headers(void *filter) { return envoy_dynamic_module_callback_http_get_headers_size(filter, response_headers); }
static bool list_response_headers(void *filter, field *out) { return envoy_dynamic_module_callback_http_get_headers(filter, response_headers, out); }
static void remove_response_header(void *filter, text name) {
	envoy_dynamic_module_callback_http_set_header(filter, response_headers, name, (text){NULL, 0});
}
*/
import "C"

import (
	"strings"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// This does not compile unless a stream can have all fields of an answer, and Content-Type.
const _ uint = C.max_fields - quotafields.MaxFields - 1

// sluiceDropProviderQuota removes the quota headers of a provider from a response.
//
//export sluiceDropProviderQuota
func sluiceDropProviderQuota(filter unsafe.Pointer) {
	defer panics.Recover()
	fields := make([]C.field, C.count_response_headers(filter))
	if len(fields) == 0 || !C.list_response_headers(filter, &fields[0]) {
		return
	}
	var names []string // copies, because a removal frees the memory of all fields with that name
	for _, f := range fields {
		if name := stringOf(f.name); quotafields.IsReplaced(name) {
			names = append(names, strings.Clone(name))
		}
	}
	for _, name := range names {
		C.remove_response_header(filter, viewOf(name))
	}
}
