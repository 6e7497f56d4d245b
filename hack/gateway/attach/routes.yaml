# The user's routes and authentication. The route "account" has another issuer than the Gateway.
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {value: /cart}}]
    backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: app}]
  - name: checkout
    matches: [{path: {value: /cart/checkout}}]
    backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: app}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: edge, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  jwt:
    providers:
    - name: shop
      issuer: https://shop.example
      localJWKS: {type: Inline, inline: '{"keys": [{"kty": "oct", "alg": "HS256", "k": "KEY"}]}'}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: account, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: account}]
  jwt:
    providers:
    - name: bank
      issuer: https://bank.example
      localJWKS: {type: Inline, inline: '{"keys": [{"kty": "oct", "alg": "HS256", "k": "KEY"}]}'}
