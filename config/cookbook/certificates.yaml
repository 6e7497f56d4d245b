# 50 certificates a week for each registered domain. The application knows the domain, and asks /v1/check.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: certificates
  namespace: shop
spec:
  domain: certificates
  limits:
  - name: per-domain
    key: ["descriptor['registered_domain']"]
    rate: {requests: 50, per: 168h}
    sharing: Exact
