// The functions that Envoy calls. A call from C into Go takes about a microsecond, so a request makes
// one: to decide. Few requests make more: to wait, to return what they hold, to renew the time slice, or for each
// part of a body that a limit reads.
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include "abi.h"
#include "_cgo_export.h"

#define TEXT(literal) (text){literal, sizeof literal - 1}

enum { usual = 64 }; // number of header fields that fit on the stack

// any_route is set when the first route has its own settings. Until then, requests do not look for them.
static atomic_bool any_route;

HOOK(const char *, program_init)(void) { return "v0.2.0"; }

HOOK(const void *, http_filter_config_new)(void *envoy, text name, text config) {
  uintptr_t settings = sluiceConfigure(config);
  if (!settings) return NULL;
  filter_config *c = calloc(1, sizeof *c);
  c->settings = settings;
  if (envoy_dynamic_module_callback_http_filter_config_define_counter) {
    envoy_dynamic_module_callback_http_filter_config_define_counter(envoy, TEXT("sluice_denied"), NULL, 0, &c->denied);
    envoy_dynamic_module_callback_http_filter_config_define_counter(envoy, TEXT("sluice_undecided"), NULL, 0, &c->failed);
    envoy_dynamic_module_callback_http_filter_config_define_counter(envoy, TEXT("sluice_cost_missing"), NULL, 0, &c->estimated);
  }
  return c;
}
HOOK(void, http_filter_config_destroy)(const void *config) {
  sluiceRemove(((const filter_config *)config)->settings);
  free((void *)config);
}

HOOK(const void *, http_filter_per_route_config_new)(text name, text config) {
  uintptr_t settings = sluiceConfigureRoute(config);
  if (!settings) return NULL;
  any_route = true;
  filter_config *c = calloc(1, sizeof *c);
  c->settings = settings;
  return c;
}
HOOK(void, http_filter_per_route_config_destroy)(const void *config) {
  sluiceRemoveRoute(((const filter_config *)config)->settings);
  free((void *)config);
}

// renew_time_slice lets a busy thread yield to Go's scheduler before its time slice of 10 ms ends.
// For Go, all calls of one thread are one goroutine that never pauses. After the time slice, Go's monitor
// (sysmon) would wake thousands of times a second to preempt it. That costs 3 % of a core.
static void renew_time_slice(void) {
  enum { every_us = 8000, min_requests = 8 }; // a thread is busy if it serves more requests in this time
  static _Thread_local struct { int64_t began_us; int requests; } slice;
  if (++slice.requests < min_requests) return;
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  int64_t now_us = t.tv_sec * 1000000 + t.tv_nsec / 1000;
  if (now_us - slice.began_us < every_us) return;
  if (slice.requests > min_requests) sluiceYield();
  slice.began_us = now_us, slice.requests = 0;
}

HOOK(const void *, http_filter_new)(const void *config, void *filter) {
  stream *s = malloc(sizeof *s);
  if (!s) return NULL;
  s->config = config, s->waiting = 0, s->held = 0, s->n_counted = 0, s->n = 0, s->more = NULL;
  s->fields = NULL, s->replaces_quota = false;
  s->responded = s->complete = s->uploaded = s->forwarded = s->response_waits = false;
  s->reads_request = s->reads_response = s->reads_usage = s->holds_request = false;
  return s;
}
HOOK(void, http_filter_destroy)(stream *s) {
  if (s->waiting) sluiceAbandon(s);
  if (s->held) sluiceEnd(NULL, s);
  free(s->more);
  free(s);
  renew_time_slice();
}

static void count(void *filter, size_t counter) {
  if (envoy_dynamic_module_callback_http_filter_increment_counter)
    envoy_dynamic_module_callback_http_filter_increment_counter(filter, counter, NULL, 0, 1);
}

// is_grpc reports whether the request is a call of gRPC or gRPC-Web.
static bool is_grpc(void *filter) {
  text type, grpc = TEXT("application/grpc");
  return envoy_dynamic_module_callback_http_get_header(filter, request_headers, TEXT("content-type"), &type, 0, NULL) &&
         type.length >= grpc.length && !strncasecmp(type.at, grpc.at, grpc.length);
}

// grpc_status returns the code of gRPC for the HTTP status of a rejected request, like quotafields.GRPCCode.
static text grpc_status(uint32_t status) {
  const text invalid_argument = TEXT("3"), permission_denied = TEXT("7"), resource_exhausted = TEXT("8"), unavailable = TEXT("14");
  if (status == 400 || status == 413 || status == 415) return invalid_argument;
  return status == 403 ? permission_denied : status == 503 ? unavailable : resource_exhausted;
}

// reject sends the answer as a local reply. Envoy gives a module's reply the gRPC status OK, unless
// the reply has its own.
static void reject(void *filter, stream *s) {
  field fields[max_fields + 1];
  size_t n = s->n;
  memcpy(fields, s->fields, n * sizeof *fields);
  if (is_grpc(filter)) fields[n++] = (field){TEXT("grpc-status"), grpc_status(s->status)};
  if (s->denied_by.length) envoy_dynamic_module_callback_http_set_dynamic_metadata_string(filter, TEXT("sluice"), TEXT("limit"), s->denied_by);
  s->n = 0, s->replaces_quota = false; // response_headers must leave the fields as they are
  envoy_dynamic_module_callback_http_send_response(filter, s->status, fields, n, s->body, TEXT("sluice_denied"));
}

// drop_kept_back empties the buffer of a request. While that is full, Envoy reads no more of the request.
static void drop_kept_back(void *filter) {
  size_t length = envoy_dynamic_module_callback_http_get_body_size(filter, buffered_request_body);
  if (length) envoy_dynamic_module_callback_http_drain_body(filter, buffered_request_body, length);
}

// act returns the decision after the answer of a denied request.
static int act(void *filter, stream *s, int decision) {
  if (decision == failed) count(filter, s->config->failed);
  if (decision == denied) count(filter, s->config->denied);
  if (decision == failed) decision = s->status ? denied : admitted;
  if (decision == denied) reject(filter, s);
  if (decision == discards) drop_kept_back(filter);
  return decision;
}

HOOK(int, http_filter_request_headers)(void *filter, stream *s, bool end) {
  field some[usual], *fields = some;
  received r = {.filter = filter, .settings = s->config->settings, .end = end};
  const filter_config *route = any_route ? envoy_dynamic_module_callback_get_most_specific_route_config(filter) : NULL;
  if (route) r.route = route->settings;
  r.n = envoy_dynamic_module_callback_http_get_headers_size(filter, request_headers);
  if (r.n > usual && !(fields = malloc(r.n * sizeof *fields))) return go_on;
  envoy_dynamic_module_callback_http_get_headers(filter, request_headers, fields);
  envoy_dynamic_module_callback_http_filter_get_attribute_string(filter, source_address, &r.client);
  r.fields = fields;
  int decision = sluiceDecide(&r, s);
  if (fields != some) free(fields);
  if (act(filter, s, decision) != admitted) return stop;
  if (s->reads_usage) sluicePrepareRequest(filter, s);
  return s->holds_request ? stop : go_on;
}

static bool has_field(const field *fields, size_t n, text name) {
  for (size_t i = 0; i < n; i++)
    if (fields[i].name.length == name.length && !strncasecmp(fields[i].name.at, name.at, name.length)) return true;
  return false;
}

// all_new reports whether the response has no field of the answer. It is false for a response with very many fields.
static bool all_new(void *filter, const stream *s) {
  field present[usual];
  size_t n = envoy_dynamic_module_callback_http_get_headers_size(filter, response_headers);
  if (n > usual || !envoy_dynamic_module_callback_http_get_headers(filter, response_headers, present)) return false;
  for (size_t i = 0; i < s->n; i++)
    if (has_field(present, n, s->fields[i].name)) return false;
  return true;
}

// The fields of the answer replace those of the application. Envoy adds a field twice as fast as it replaces one.
static void set_fields(void *filter, stream *s) {
  if (s->replaces_quota) sluiceDropProviderQuota(filter);
  bool add = s->n && all_new(filter, s);
  for (const field *f = s->fields; f < s->fields + s->n; f++) {
    if (add) envoy_dynamic_module_callback_http_add_header(filter, response_headers, f->name, f->value);
    else envoy_dynamic_module_callback_http_set_header(filter, response_headers, f->name, f->value);
  }
}

HOOK(int, http_filter_response_headers)(void *filter, stream *s, bool end) {
  s->responded = true, s->complete = end;
  int decision = s->reads_response && s->held ? act(filter, s, sluiceBeginResponse(filter, s)) : admitted;
  if (decision == admitted) set_fields(filter, s);
  s->response_waits = decision == waits;
  return decision == admitted ? go_on : stop_all;
}

// read_body gives Go a part of a body, and returns the decision about it.
static int read_body(void *filter, stream *s, int which, bool end) {
  text some[usual], *chunks = some;
  size_t n = which == no_body ? 0 : envoy_dynamic_module_callback_http_get_body_chunks_size(filter, which);
  if (n > usual && !(chunks = malloc(n * sizeof *chunks))) n = 0, chunks = some;
  if (n && !envoy_dynamic_module_callback_http_get_body_chunks(filter, which, chunks)) n = 0;
  int decision = sluiceReadBody(filter, s, which, chunks, n, end);
  if (chunks != some) free(chunks);
  return act(filter, s, decision);
}

// read_request is read_body for the request. While that waits at its headers, Envoy keeps its body for the hook below.
static int read_request(void *filter, stream *s, int which, bool end) {
  if (s->reads_request && s->held) return read_body(filter, s, which, end);
  s->uploaded = end;
  return s->waiting ? waits : admitted;
}

HOOK(int, http_filter_request_body)(void *filter, stream *s, bool end) {
  int decision = read_request(filter, s, received_request_body, end);
  if (decision == discards) return drop_part;
  if (decision != admitted || s->holds_request) return keep_back;
  s->forwarded = true;
  return go_on;
}

HOOK(int, http_filter_request_trailers)(void *filter, stream *s) {
  return read_request(filter, s, no_body, true) == admitted ? go_on : stop;
}

// Envoy calls this in the thread of the request, after a scheduler has committed an event.
//
// It reads the body that has arrived before it continues. If it left that to the hook for bodies, and the request waited
// again there, Envoy would ignore the next continue_decoding.
HOOK(void, http_filter_scheduled)(void *filter, stream *s, uint64_t event) {
  bool at_headers = !s->held;
  if (!s->waiting || act(filter, s, sluiceResume(s, event)) != admitted) return;
  if (at_headers && s->reads_usage) sluicePrepareRequest(filter, s);
  if (at_headers && s->reads_request && read_body(filter, s, buffered_request_body, s->uploaded) != admitted) return;
  if (s->holds_request) return;
  s->forwarded = true;
  if (s->response_waits) {
    set_fields(filter, s);
    envoy_dynamic_module_callback_http_filter_continue_encoding(filter);
  }
  envoy_dynamic_module_callback_http_filter_continue_decoding(filter);
}

HOOK(int, http_filter_response_body)(void *filter, stream *s, bool end) {
  s->complete = end;
  return s->reads_usage && s->held && s->responded && read_body(filter, s, received_response_body, end) == denied ? keep_back : go_on;
}

HOOK(int, http_filter_response_trailers)(void *filter, stream *s) {
  s->complete = true;
  return go_on;
}

// Envoy 1.38 lacks this attribute, and logs an error each time. So the module stops asking if it never gets an answer.
text response_details(void *filter) {
  enum { max_failures = 16 };
  static atomic_int failures;
  static atomic_bool supported;
  text value = {NULL, 0};
  if (!supported && failures >= max_failures) return value;
  if (envoy_dynamic_module_callback_http_filter_get_attribute_string(filter, response_code_details, &value)) supported = true;
  else if (!supported) failures++;
  return value;
}

// is_redirected reports whether Envoy ends a stream to follow an internal redirect.
static bool is_redirected(void *filter, const stream *s) {
  text value, redirect = TEXT("internal_redirect");
  if (s->responded || !envoy_dynamic_module_callback_http_get_header(filter, request_headers, TEXT("x-envoy-original-url"), &value, 0, NULL))
    return false;
  value = response_details(filter);
  return value.length == redirect.length && !memcmp(value.at, redirect.at, redirect.length);
}

HOOK(void, http_filter_stream_complete)(void *filter, stream *s) {
  if (s->waiting) sluiceAbandon(s);
  if (s->n_counted && is_redirected(filter, s)) sluiceRedirect(filter, s);
  if (s->held && sluiceEnd(filter, s)) count(filter, s->config->estimated);
}

// Envoy rejects a library without these hooks. The module does not need them.
#define UNUSED(name) HOOK(void, http_filter_##name)(void) {}
UNUSED(http_callout_done)
UNUSED(http_stream_headers)
UNUSED(http_stream_data)
UNUSED(http_stream_trailers)
UNUSED(http_stream_complete)
UNUSED(http_stream_reset)
UNUSED(downstream_above_write_buffer_high_watermark)
UNUSED(downstream_below_write_buffer_low_watermark)
