# ingress-nginx 1.9 or newer asks Sluice before each request. Add the data of the ConfigMap to that of
# your controller, and the annotation to each Ingress. Replace:
#   auth/shop          spec.domain of the RateLimitPolicy
#   shop.example, app  the host and the Service of your application
#
# This fails closed: while no enforcer answers, clients get 500. It needs no snippet annotations, so leave them off.
#
# WARNING: do not use this file with global-auth-url, or for an Ingress with auth-url, auth-type or
# "satisfy: any". That can switch authentication off: see docs/proxies.md#nginx-with-authentication.
apiVersion: v1
kind: ConfigMap
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
data:
  # Who may report a client's address, with use-forwarded-headers, enable-real-ip or use-proxy-protocol.
  # The controller's default believes everyone. Replace these private networks by those of your balancers
  # if they have public addresses, or if your clients have private ones. If you have set it, keep your value.
  proxy-real-ip-cidr: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7
  # These times are for all external authentication; without them a hanging enforcer holds
  # clients for 60 s. With shorter ones, a burst gets 500.
  http-snippet: |
    proxy_connect_timeout 5s;
    proxy_read_timeout 5s;
    error_page 403 = @sluice_limited;  # in a server, it would hide the error pages of http{}
    # Otherwise a proxy_cache of yours would answer in place of Sluice. This covers all external authentication.
    map $uri $sluice_call { volatile; ~^/_external-auth 1; }
    proxy_cache_bypass $sluice_call;
    proxy_no_cache $sluice_call;
  location-snippet: |
    auth_request_set $sluice_status $upstream_http_x_ratelimit_status;
    auth_request_set $sluice_retry_after $upstream_http_retry_after;
    auth_request_set $sluice_ratelimit $upstream_http_ratelimit;
    auth_request_set $sluice_policy $upstream_http_ratelimit_policy;
    auth_request_set $sluice_denial $upstream_http_x_ratelimit_denial;
    auth_request_set $sluice_should_retry $upstream_http_x_should_retry;
    auth_request_set $sluice_retry_after_ms $upstream_http_retry_after_ms;
    add_header RateLimit $sluice_ratelimit always;
  server-snippet: |
    location @sluice_limited {
      # For limits with onDeny. return takes no variable as its status, so add a line for each other one.
      types {}
      default_type application/json;
      if ($sluice_denial ~ "^400 (?<sluice_body>.+)") { return 400 $sluice_body; }
      if ($sluice_denial ~ "^402 (?<sluice_body>.+)") { return 402 $sluice_body; }
      if ($sluice_denial ~ "^403 (?<sluice_body>.+)") { return 403 $sluice_body; }
      if ($sluice_denial ~ "^... (?<sluice_body>.+)") { return 429 $sluice_body; }
      add_header X-Should-Retry $sluice_should_retry always;
      add_header Retry-After-Ms $sluice_retry_after_ms always;

      if ($sluice_status = 400) { return 400; }   # a header that a limit reads has different values
      if ($sluice_status != 429) { return 403; }  # another reason than a limit
      add_header Retry-After $sluice_retry_after always;
      add_header RateLimit $sluice_ratelimit always;
      add_header RateLimit-Policy $sluice_policy always;
      return 429;
    }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: app
  annotations:
    # With compute-full-forwarded-for, write hops=2, or all clients of a balancer share one counter.
    # The full name: nginx resolves it without the search domains of the pod.
    nginx.ingress.kubernetes.io/auth-url: http://sluice.sluice-system.svc.cluster.local:8080/v1/auth/shop?deny=403&headers=x-original&hops=1
spec:
  ingressClassName: nginx
  rules:
  - host: shop.example
    http:
      paths:
      - path: /
        pathType: Prefix
        backend: {service: {name: app, port: {number: 8080}}}
