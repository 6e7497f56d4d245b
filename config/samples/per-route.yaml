# Different limits for different routes. Every limit that applies to a request must admit
# it: a search counts for `search` and for `all`.
#
# A client is an IPv4 address or an IPv6 /64 network, because an IPv6 client can change
# its address within that network. request.path is the path as servers resolve it, so
# //search and /x/../search count too. request.rawPath is the path as the client sent it.
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: catalog
  namespace: shop
spec:
  domain: catalog
  limits:
  - name: all
    key: [source.address.network(64)]
    rate: {requests: 100, per: 1s}
  - name: search
    when: ["request.path.matches('(?i)^/search')"]
    key: [source.address.network(64)]
    rate: {requests: 20, per: 1s}
    burst: 40
  - name: export  # an expensive request takes more tokens
    when: ["request.path.matches('(?i)^/export/?([.;].*)?$')", "request.method == 'POST'"]
    key: [source.address.network(64)]
    rate: {requests: 60, per: 1h}
    cost: "request.query['format'] == 'pdf' ? 10 : 1"
