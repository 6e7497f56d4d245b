# 1,000 items a minute for each address. A request costs the page size that it asks for.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: page-size
  namespace: shop
spec:
  targetRefs:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: api}
  limits:
  - name: items
    when: ["request.path.matches('(?i)^/products/?([.;].*)?$')"]
    key: ["source.address.network(64)"]
    # Without a size, or with 0, the application returns 30 items.
    cost: "'per_page' in request.query && int(request.query['per_page']) != 0 ? int(request.query['per_page']) : 30"
    onInvalidCost: Deny # the application might read -1 or "all" as every item
    rate: {requests: 1000, per: 1m}
