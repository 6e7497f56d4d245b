// The part of Envoy's interface for dynamic modules that this module uses, in version 0.2.0 of Envoy
// 1.40. Envoy finds the hooks by name. The module finds the callbacks by name. Pointers to Envoy's
// objects are void *, because only their values matter.
//
// The callbacks are weak symbols. So the library also loads in a program that has none of them, such as
// a test.
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CALLBACK(type, name) extern __attribute__((weak)) type envoy_dynamic_module_callback_##name
#define HOOK(type, name) __attribute__((visibility("default"))) type envoy_dynamic_module_on_##name

typedef struct { const char *at; size_t length; } text;
typedef struct { text name, value; } field;

enum { request_headers = 0, response_headers = 2, response_trailers = 3 }; // sets of header fields
enum { response_code_details = 16, source_address = 24, route_name = 61 }; // attributes
enum { received_request_body = 0, received_response_body = 2 };            // the latest part of a body
enum { buffered_request_body = 1, no_body = -1 };                          // the parts that the filter has kept back, or none
enum { dynamic_metadata = 0 };
enum { go_on = 0, stop = 1, stop_all = 4 };              // results of the hooks for headers and trailers
enum { keep_back = 2, drop_part = 3 };                   // results of the hooks for bodies

CALLBACK(void, log)(int level, text message);
CALLBACK(bool, log_enabled)(int level);
CALLBACK(bool, is_validation_mode)(void);
CALLBACK(uint32_t, get_concurrency)(void);
CALLBACK(int, http_filter_config_define_counter)(void *config, text name, text *labels, size_t n, size_t *counter);
CALLBACK(int, http_filter_increment_counter)(void *filter, size_t counter, text *labels, size_t n, uint64_t by);
CALLBACK(const void *, get_most_specific_route_config)(void *filter);
CALLBACK(size_t, http_get_headers_size)(void *filter, int set);
CALLBACK(bool, http_get_headers)(void *filter, int set, field *out);
CALLBACK(bool, http_get_header)(void *filter, int set, text name, text *value, size_t index, size_t *count);
CALLBACK(bool, http_add_header)(void *filter, int set, text name, text value);
CALLBACK(bool, http_set_header)(void *filter, int set, text name, text value);
CALLBACK(bool, http_get_metadata_number)(void *filter, int source, text space, text key, double *value);
CALLBACK(bool, http_get_metadata_string)(void *filter, int source, text space, text key, text *value);
CALLBACK(void, http_set_dynamic_metadata_string)(void *filter, text space, text key, text value);
CALLBACK(bool, http_filter_get_attribute_string)(void *filter, int attribute, text *value);
CALLBACK(bool, http_get_filter_state_bytes)(void *filter, text key, text *value);
CALLBACK(size_t, http_get_body_size)(void *filter, int body);
CALLBACK(size_t, http_get_body_chunks_size)(void *filter, int body);
CALLBACK(bool, http_get_body_chunks)(void *filter, int body, text *out);
CALLBACK(bool, http_drain_body)(void *filter, int body, size_t length);
CALLBACK(bool, http_append_body)(void *filter, int body, text data);
CALLBACK(void, http_send_response)(void *filter, uint32_t status, field *fields, size_t n, text body, text details);
CALLBACK(void, http_filter_continue_decoding)(void *filter);
CALLBACK(void, http_filter_continue_encoding)(void *filter);
CALLBACK(void *, http_filter_scheduler_new)(void *filter);
CALLBACK(void, http_filter_scheduler_commit)(void *scheduler, uint64_t event);
CALLBACK(void, http_filter_scheduler_delete)(void *scheduler);

// response_details returns %RESPONSE_CODE_DETAILS% of a stream that ends, or an empty text.
text response_details(void *filter);

// filter_config is what Envoy keeps for each filter in its configuration, and for each route.
typedef struct {
  uintptr_t settings;               // handle of Go's settings
  size_t denied, failed, estimated; // counters in Envoy's statistics
} filter_config;

enum { max_fields = 15, max_counted = 8 };

// stream is what the module keeps for each request.
typedef struct {
  const filter_config *config;
  uintptr_t waiting;       // handle of a request that waits for another enforcer, or 0
  uintptr_t held;          // handle of what the request has until it ends, or 0
  bool responded;          // the headers of a response have passed the filter
  bool complete;           // so has its end
  bool uploaded;           // the end of the request has arrived while it waited at its headers
  bool forwarded;          // a part of the request's body has passed the filter
  bool response_waits;     // the headers of the response wait for the decision at the body

  // What the limits read. Go sets these with held.
  bool reads_request, reads_response, reads_usage; // the body of the request, the headers of the response, and its body
  bool holds_request;                              // its headers and its body wait for the decision at the body

  // The limits that have counted the request, for an internal redirect. See quotaID.
  uint32_t n_counted, counted[max_counted];

  // The answer of the enforcer: fields for the client and, with a denial, the body.
  uint32_t status;
  bool replaces_quota;     // the response must lose the quota headers of a provider
  size_t n;
  field *fields;           // in room or in more
  text body;
  text denied_by;          // the name of the limit for Envoy's access log, or empty
  char *more;              // memory of an answer that is too long for room, or null
  char room[864];          // keeps a stream below 1 kB, which glibc allocates quickly
} stream;

// received is a request as Envoy has received it. Its memory is valid only during the call.
typedef struct {
  void *filter;
  uintptr_t settings, route;  // handles; route is 0 if the route has no settings
  const field *fields;
  size_t n;
  text client;
  bool end; // the request has no body
} received;

enum { admitted = 0, denied = 1, waits = 2, failed = 3, discards = 4 }; // decisions
enum { answered = 0, too_late = 1 };                                    // events that resume a request
