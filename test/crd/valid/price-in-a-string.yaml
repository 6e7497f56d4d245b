apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: price-in-a-string}
spec:
  limits:
  - {name: one, cost: "int(request.json['usage.price'])", rate: {requests: 100, per: 1h}}
  - {name: two, cost: 'int(request.json["usage.price"])', rate: {requests: 100, per: 1h}}
