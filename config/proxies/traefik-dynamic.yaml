# Traefik asks Sluice before each request. forwardAuth knows one address and waits for 30 s, so
# it asks a second router of Traefik itself, which knows all enforcers. Replace:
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
  middlewares:
    sluice:
      forwardAuth: {address: "http://127.0.0.1:8079/v1/auth/shop?headers=x-forwarded&hops=2"}
    balanced:  # use it in place of sluice behind one load balancer
      chain: {middlewares: [unforged, trusting]}
    unforged:  # a balancer passes these on from the client
      headers: {customRequestHeaders: {X-Forwarded-Host: "", X-Forwarded-Method: "", X-Forwarded-Uri: ""}}
    trusting:
      forwardAuth:
        address: http://127.0.0.1:8079/v1/auth/shop?headers=x-forwarded&hops=3
        trustForwardHeader: true
        authResponseHeaders: [X-Forwarded-Host]
    open:  # answers 200 if no enforcer does
      errors: {status: ["500-599"], statusRewrites: {"500-599": 200}, service: ping@internal, query: /}
    again:  # asks another enforcer if there is no connection to the first one
      retry: {attempts: 3, initialInterval: 1ms}
  services:
    app:
      loadBalancer:
        servers: [{url: "http://app:8080"}]
    enforcers:
      loadBalancer:
        serversTransport: quick
        passiveHealthCheck: {failureWindow: 500ms, maxFailedAttempts: 1}
        servers:
        - url: http://enforcer-1:8080
        - url: http://enforcer-2:8080
        - url: http://enforcer-3:8080
  serversTransports:
    quick:
      forwardingTimeouts: {dialTimeout: 100ms, responseHeaderTimeout: 250ms}
