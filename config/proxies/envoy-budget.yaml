# For Envoy 1.38 or newer.
# Charges a budget after the response. Add this to a route in envoy.yaml, and replace:
#   models     spec.domain of the RateLimitPolicy, such as config/samples/budget.yaml
#   x-tokens   the header field in which your application returns the cost of the request;
#              for a cost in Envoy's metadata, write %DYNAMIC_METADATA(ai:tokens)%
request_headers_to_remove:       # some applications read these as x-api-key, but Sluice never sees them
  [x_api_key, x_api-key, x-api_key, x.api.key, x.api-key, x-api.key, x_api.key, x.api_key]
typed_per_filter_config:
  envoy.filters.http.ratelimit:
    "@type": type.googleapis.com/envoy.extensions.filters.http.ratelimit.v3.RateLimitPerRoute
    domain: models
    rate_limits:                 # hits_addend works only here and in the filter's own rate_limits
    - actions: [{request_headers: {header_name: x-api-key, descriptor_key: api_key}}]
      hits_addend: {number: 0}   # before the request: is anything left?
    - actions: [{request_headers: {header_name: x-api-key, descriptor_key: api_key}}]
      apply_on_stream_done: true
      hits_addend: {format: "%RESP(x-tokens)%"}
