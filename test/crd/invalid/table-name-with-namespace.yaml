# want: a table's name is made of lower case letters
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: invalid}
spec:
  table: {name: shop/customers, key: request.path}
  limits: [{name: one, rate: {requests: 1, per: 1s}}]
