# Traefik 3.7 or newer asks Sluice before each request. forwardAuth knows one address and waits for
# 30 s, so it asks a second router of Traefik itself, which knows all enforcers. Replace:
#   enforcer-1, -2, -3   the enforcers; in Kubernetes one, sluice.sluice-system
#   app:8080             your application
#   auth/shop            spec.domain of the RateLimitPolicy
http:
  routers:
    app:
      entryPoints: [web]
      rule: PathPrefix(`/`)
      middlewares: [sluice]
      service: app
    sluice:
      entryPoints: [sluice]
      rule: PathPrefix(`/`)
      middlewares: [open, again]  # without open it fails closed
      service: enforcers
  services:
    app:
      loadBalancer:
        servers: [{url: "http://app:8080"}]
    enforcers:
      loadBalancer:
        serversTransport: quick
        servers:
        - url: http://enforcer-1:8080
        - url: http://enforcer-2:8080
        - url: http://enforcer-3:8080
        # No passiveHealthCheck: a few failed calls would turn the limits off for all clients.
        healthCheck: {path: /, status: 404, interval: 500ms, timeout: 5s}  # a ready enforcer answers / with 404
  serversTransports:
    quick:
      # Timeouts also expire while Traefik is busy. With responseHeaderTimeout: 250ms, a flood passes unchecked.
      forwardingTimeouts: {dialTimeout: 3s, responseHeaderTimeout: 6s}
  middlewares:
    # To let requests wait for 5 s, make the changes marked "to wait".
    again:  # asks another enforcer if the first one is gone, starts or stops
      retry:
        # Before Traefik 3.7, remove status, and do not let requests wait.
        status: ["502-503"]   # to wait: 502-504
        attempts: 3           # to wait: 12
        initialInterval: 1ms  # to wait: 100ms
    sluice:
      forwardAuth: {address: "http://127.0.0.1:8079/v1/auth/shop?headers=x-forwarded&hops=2"}  # to wait: append &wait=5s
    balanced:  # use it in place of sluice behind one load balancer
      chain: {middlewares: [unforged, trusting]}
    unforged:  # a balancer passes these on from the client
      headers: {customRequestHeaders: {X-Forwarded-Host: "", X-Forwarded-Method: "", X-Forwarded-Uri: ""}}
    trusting:
      forwardAuth:
        address: http://127.0.0.1:8079/v1/auth/shop?headers=x-forwarded&hops=3  # to wait: append &wait=5s
        trustForwardHeader: true
        authResponseHeaders: [X-Forwarded-Host]
    open:  # answers 200 if no enforcer does
      errors: {status: ["500-599"], statusRewrites: {"500-599": 200}, service: ping@internal, query: /}
