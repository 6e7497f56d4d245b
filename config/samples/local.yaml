# Each enforcer counts for itself. That is enough here, because the load balancer sends
# all requests of a device to the same enforcer, by the device's id.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: telemetry
  namespace: shop
spec:
  domain: telemetry
  limits:
  - name: per-device
    when: ["'x-device' in request.headers"]
    key: ["request.headers['x-device']"] # your authentication must set this header
    rate: {requests: 20, per: 1s}
    sharing: Local
