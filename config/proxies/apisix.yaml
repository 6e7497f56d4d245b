# APISIX 3.9 or newer asks Sluice before each request, with its plugin forward-auth. This is the file
# conf/apisix.yaml of standalone mode; the Admin API takes the same objects. Replace:
#   sluice.sluice-system:8080   the enforcers: one address, which the plugin does not try again
#   app:8080                    your application
#   auth/shop                   spec.domain of the RateLimitPolicy
#
# WARNING: a route has only one forward-auth. If the route, its service or its plugin config has one for
# authentication, this one would replace it. See docs/proxies.md#apisix.
routes:
- id: app
  uri: /*
  enable_websocket: true
  upstream: {type: roundrobin, nodes: {"app:8080": 1}}
  plugins:
    forward-auth:
      uri: http://sluice.sluice-system:8080/v1/auth/shop?headers=x-forwarded&hops=1
      request_headers: [X-Api-Key]  # each header that a policy reads; by default none is sent
      client_headers: [Retry-After, RateLimit, RateLimit-Policy, Content-Type, X-Should-Retry, Retry-After-Ms]  # for clients that get 429
      timeout: 10000                # milliseconds; with a short one, a burst passes unchecked. Not tested with APISIX.
      allow_degradation: true       # fail open; false: clients get status_on_error
      status_on_error: 503
    proxy-rewrite:                  # if the route or its service has this plugin already, add the list there
      headers:                      # some applications read these as X-Api-Key, but Sluice never sees them; nginx drops names with dots
        remove: [X_Api_Key, X_Api-Key, X-Api_Key]
#END
