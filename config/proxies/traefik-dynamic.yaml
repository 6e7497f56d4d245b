# Traefik 3.7 or newer asks Sluice before each request. forwardAuth knows one address and waits for
# 30 s, so it asks a second router of Traefik itself, which knows all enforcers. Copy this file and traefik.yaml to /etc/traefik.
# `kubectl sluice config traefik` has printed this file for these values. Run it again when one of them changes.
#   domain        shop
#   wait          none
#   application   app:8080
#   enforcers     enforcer-1:8080, enforcer-2:8080, enforcer-3:8080
#   balancer      none
#   in an outage  requests pass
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
      priority: 2147482000  # a router or an Ingress without entryPoints also listens here, and must not get the calls
      middlewares: [until-certain]
      service: enforcers-or-open
    sluice-open:
      entryPoints: [sluice]
      rule: Path(`/fail-open`)
      priority: 2147482001
      service: ping@internal
  services:
    app:
      loadBalancer:
        servers: [{url: "http://app:8080"}]
    enforcers:
      middlewares: [again]
      loadBalancer:
        serversTransport: quick
        servers: &enforcers
        - url: http://enforcer-1:8080
        - url: http://enforcer-2:8080
        - url: http://enforcer-3:8080
        # No passiveHealthCheck: a few failed calls would turn the limits off for all clients.
        # A ready enforcer answers / with 404. After a GET, Traefik would close the connection, because it reads no body.
        healthCheck: {method: HEAD, path: /, status: 404, interval: 500ms, timeout: 5s}
    enforcers-or-open:
      failover: {service: enforcers, fallback: open-in-an-outage, errors: {status: ["500-599"]}}
    open-in-an-outage:
      failover: {service: witness, fallback: open}
    # Answers 503 while an enforcer is ready. It keeps a connection to each one that no call can take, so it still
    # reaches them when a flood has used up Traefik's file descriptors.
    witness:
      middlewares: [refuse]
      loadBalancer:
        serversTransport: reserved
        servers: *enforcers
        healthCheck: {method: HEAD, path: /, status: 404, interval: 250ms, timeout: 2s}
    # Answers 200, but only while Traefik can connect to itself. Otherwise a flood that uses up its file descriptors or
    # its ports would look like an outage.
    open:
      middlewares: [open]
      loadBalancer:
        serversTransport: fresh
        servers: [{url: "http://127.0.0.1:8079"}]
        healthCheck: {path: /fail-open, interval: 250ms, timeout: 3s, unhealthyInterval: 5s}
  serversTransports:
    fresh:
      maxIdleConnsPerHost: -1  # a new connection for each call
      forwardingTimeouts: {dialTimeout: 3s, responseHeaderTimeout: 3s}
    quick: &quick
      disableHTTP2: true  # with TLS and HTTP/2, the retry middleware turns some denials into 200
      maxIdleConnsPerHost: 1024  # with the default, a flood makes Traefik reconnect all the time
      # Timeouts also expire while Traefik is busy. With responseHeaderTimeout: 250ms, a flood passes unchecked.
      forwardingTimeouts: {dialTimeout: 3s, responseHeaderTimeout: 6s}
    reserved: *quick  # the same settings, but connections of its own
  middlewares:
    again:  # asks another enforcer if the first one is gone, starts or stops
      retry:
        status: ["502-504"]
        timeout: 8s  # no attempt begins later, so that Traefik fails open before forwardAuth gives up
        attempts: 12  # parallel calls share one rotation, so several attempts can reach the same stopped enforcer
        initialInterval: 1ms
    sluice:
      forwardAuth: {address: "http://127.0.0.1:8079/v1/auth/shop?headers=x-forwarded&hops=2"}
    open:
      replacePath: {path: /fail-open}
    refuse:  # no call comes from this address
      ipAllowList: {sourceRange: [0.0.0.0/32], rejectStatusCode: 503}
    until-certain:  # repeats a failed call for a second, in which the witness notices an outage
      retry: {status: ["503"], attempts: 8, initialInterval: 100ms, timeout: 2s, disableRetryOnNetworkError: true}
