# Five failed logins at a form in ten minutes ban an address from logging in for eleven minutes. It needs Envoy.
# A form may answer a wrong password with 200 or a redirect, so an attempt is free only if its response proves a login.
# List every path and field that takes a password, and check your application as docs/failed-logins.md describes.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: failed-form-logins
  namespace: shop
spec:
  limits:
  - name: failures
    when:
    - request.path.matches('(?i)^/login([/.;]|$)')
    - "!(request.method in ['GET', 'HEAD', 'OPTIONS']) || 'password' in request.query" # viewing the form is free
    key: ["source.address.network(64)"]
    # After a login, Django redirects and renews this cookie. In other applications, every attempt counts until you adapt the cost.
    # If a wrong password never gets a redirect, write "response.status in [302, 303] ? 0 : 1".
    cost: "response.status in [302, 303] && response.headers['set-cookie'].startsWith('csrftoken=') ? 0 : 1"
    algorithm: SlidingWindow
    strict: true
    rate: {requests: 5, per: 10m}
    sharing: Exact
    onUnreachable: Deny # a slow or lost enforcer allows no extra guesses, but users may have to retry
    ban: 11m # longer than the window, so that a second ban does not follow at once
