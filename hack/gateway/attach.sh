# shellcheck shell=bash disable=SC2154
# The scenario "attach" of run.sh: the manager writes the hook of a Gateway, and policies name their targets.

# shellcheck source=/dev/null
. "$here/sluice.sh"

# The fourth enforcer stands for the Service. DNS never learns of it, or of the later ones.
hosts=(198.18.0.{1,2,3}" default-enforcers.sluice-system.svc" "198.18.0.4 sluice.sluice-system.svc")
key=$(openssl rand -hex 16) # of the tokens

base64url() { openssl base64 -A | tr '+/' '-_' | tr -d =; }

# as USER [ISSUER] prints the header with a token, for a line of requests.
as() {
  local signed
  signed=$(printf '{"alg":"HS256"}' | base64url).$(printf '{"iss":"https://%s.example","sub":"%s"}' "${2:-shop}" "$1" | base64url)
  echo "authorization:Bearer+$signed.$(printf %s "$signed" | openssl dgst -sha256 -hmac "$key" -binary | base64url)"
}

ready() { k -n shop wait rlp --all --for=condition=Ready --timeout=60s >/dev/null || fail "a policy is not Ready: $(k -n shop get rlp -o yaml)"; }
answers() { "$S/bin/gateway" <<<"$1"; }
hook_writes() { k get --raw /metrics | grep -E '^apiserver_request_total.*resource="envoypatchpolicies".*subresource="",verb="(APPLY|PATCH|PUT|POST|DELETE)"'; }
listener_updates() { curl -fs '127.0.0.1:19000/stats?filter=^listener_manager.listener_(added|modified|removed)$'; }

# hooked LISTENERS succeeds if exactly these listeners of Envoy have the filter once in each chain, before the router.
hooked() {
  [[ $(curl -fs '127.0.0.1:19000/config_dump?resource=dynamic_listeners' | jq -r '[.configs[] | select(.active_state.listener)
    | select([.active_state | .. | .http_filters? // empty | map(.name) | indices("sluice") == [length - 2]] | all) | .name] | sort | join(" ")') == "$1" ]]
}

# windows_are TEXT succeeds if all filter chains for TCP have these numbers for HTTP/2: streams, their window, and that of the connection.
windows_are() {
  [[ $(curl -fs '127.0.0.1:19000/config_dump?resource=dynamic_listeners' | jq -r '[.configs[] | select(.name | startswith("shop/") and (endswith("-quic") | not))
    | .active_state | .. | select(.http_filters?) | .http2_protocol_options
    | "\(.max_concurrent_streams) \(.initial_stream_window_size) \(.initial_connection_window_size)"] | unique[]') == "$1" ]]
}

# ancestors_are TEXT succeeds if all policies have one ancestor, with these conditions.
ancestors_are() {
  [[ $(k -n shop get rlp -o json | jq -r '[.items[].status.ancestors | map(.ancestorRef.name + ": " + (.conditions | map(.type + "=" + .status) | sort | join(" "))) | join(", ")] | unique[]') == "$1" ]]
}

# seconds_until_429 LINE applies its standard input, and prints how long it takes until the request is denied.
seconds_until_429() {
  local began=${EPOCHREALTIME/./}
  k apply -f - >/dev/null
  until answers "$1 => 429" 2>/dev/null; do ((${EPOCHREALTIME/./} - began < 60000000)) || fail "no 429 within a minute: $(k -n shop get rlp -o yaml)"; done
  echo "$(((${EPOCHREALTIME/./} - began) / 1000))" | awk '{printf "%.1f", $1 / 1000}'
}

install_sluice
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=example -keyout "$S/pki/edge.key" -out "$S/pki/edge.crt" 2>/dev/null
k -n shop create secret tls certificate --key "$S/pki/edge.key" --cert "$S/pki/edge.crt" >/dev/null
k apply -f "$here/attach/platform.yaml" >/dev/null
sed "s/KEY/$(printf %s "$key" | base64url)/" "$here/attach/routes.yaml" | k apply -f - >/dev/null
for r in catalog account coupons; do sed "s/NAME/$r/g" "$here/cluster/route.yaml"; echo ---; done | k apply -f - >/dev/null
sed '/^rateLimit:/,+1d' "$here/cluster/envoy-gateway.yaml" >"$S/envoy-gateway.yaml"
envoy_gateway "$S/envoy-gateway.yaml"
envoy
manager
for n in 1 2 3; do enforcer $n; done
members 1 2 3
for n in 1 2 3; do until_ok 120 has_peers $n 2; done
k -n sluice-system wait enforcerpool/default --for=condition=GatewaysProgrammed --timeout=60s >/dev/null || fail "the Gateway has no hook: $(k get enforcerpools -A -o yaml)"
until_ok 60 hooked "shop/edge/a shop/edge/a-quic shop/edge/http"
echo "right: all filter chains of HTTP, HTTPS and HTTP/3 have the hook"

check "without a policy, requests pass" <<<"4 GET /cart $(as first) => 200 200 200 200"
seconds=$(seconds_until_429 "1 GET /cart $(as first)" <"$here/attach/cart.yaml")
echo "right: the first 429 comes $seconds s after kubectl apply (the goal is 5 s)"

k apply -f "$here/attach/policies.yaml" >/dev/null
ready
check "the policies of Gateway, route and rule all apply, to each verified user" <<X
2 GET /cart/checkout $(as alice) => 200 429
3 GET /cart $(as alice) => 200 200 429
3 GET /catalog $(as alice) => 200 200 429
6 GET /nowhere => 404 404 404 404 404 429
1 GET /cart/checkout $(as bob) => 200
X
check "the SecurityPolicies of Gateway and route answer 401, which costs nothing" <<X
2 GET /cart => 401 401
2 GET /cart $(as carol)x => 401 401
3 GET /account x-client-ip:192.0.2.1 => 401 401 401
3 GET /account x-client-ip:192.0.2.1 $(as carol) => 401 401 401
3 GET /account x-client-ip:192.0.2.1 $(as carol bank) => 200 200 429
1 GET /account x-client-ip:192.0.2.2 $(as carol bank) => 200
X
check "a limit counts only the responses with 404" <<X
2 GET /coupons $(as dave) => 200 200
3 GET /coupons $(as erin) x-status:404 => 404 404 429
X
for name in a b; do
  [[ $(curl -sk -o /dev/null -w '%{http_code}' --resolve $name.example:10443:127.0.0.1 -H "$(as alice | tr + ' ')" https://$name.example:10443/cart) == 429 ]] || fail "$name.example is not limited"
done
echo "right: both hostnames of HTTPS are limited"
until_ok 60 ancestors_are "edge: Accepted=True Enforced=True Programmed=True"
echo "right: status.ancestors says that each policy is enforced at the Gateway"

k apply -f "$here/attach/listenerset.yaml" >/dev/null
ready
until_ok 60 hooked "shop/edge/a shop/edge/a-quic shop/edge/http shop/edge/shop/team/web"
statuses=$(for client in 192.0.2.{7,7,8,7}; do # no application runs between checks, so an admitted request gets 503
  curl -s -o /dev/null -w '%{http_code} ' -H "$(as "user-$RANDOM" | tr + ' ')" -H "X-Forwarded-For: 10.0.0.$((RANDOM % 256)), $client" 127.0.0.1:8090
done)
[[ $statuses == "503 503 503 429 " ]] || fail "the statuses at the port of a ListenerSet are $statuses"
echo "right: a ListenerSet has the hook, and trustedHops finds the client behind a load balancer"
k delete -f "$here/attach/listenerset.yaml" >/dev/null
until_ok 60 hooked "shop/edge/a shop/edge/a-quic shop/edge/http"

before=$(hook_writes && listener_updates) || fail "the API server or Envoy has no metric about the hook"
for n in $(seq 100); do k -n shop patch rlp account --type=json -p "[{op: replace, path: /spec/limits/0/rate/requests, value: $((2 + n))}]" >/dev/null; done
ready
[[ $(hook_writes && listener_updates) == "$before" ]] || fail "an edit has written the hook; before: $before"
check "100 edits of a policy write no hook, and change no listener" <<<"3 GET /account x-client-ip:192.0.2.3 $(as frank bank) => 200 200 200"

# A client at its limit asks all the time, while the three enforcers that DNS knows are replaced.
rm -f "$S/rolled-out"
denials="50 GET /cart $(as alice) => $(printf '429 %.0s' {1..49})429"
{ n=0; until [[ -e $S/rolled-out ]]; do answers "$denials"; n=$((n + 50)); done; echo $n >"$S/rolled-out"; } &
client=$!
for old in 1 2 3; do
  new=$((old + 3))
  pod_network limiter-$new 198.18.0.$new; enforcer $new
  members $(seq $old $new); until_ok 120 has_peers $new 3
  members $(seq $((old + 1)) $new)
  kill "${enforcers[old]}"; wait "${enforcers[old]}"; ip -n limiter-$old link set eth0 down
done
until_ok 120 has_peers 4 2
touch "$S/rolled-out"; wait $client || fail "a request has passed during the rollout"
check "none of $(cat "$S/rolled-out") requests passes during a rollout, although DNS has only the old addresses" <<<"$denials"

k -n shop patch clienttrafficpolicy edge --type=merge -p \
  '{"spec": {"http2": {"maxConcurrentStreams": 500, "initialStreamWindowSize": "1Mi", "initialConnectionWindowSize": "64Mi"}}}' >/dev/null
until_ok 60 windows_are "500 1048576 67108864"
k -n sluice-system patch enforcerpool default --type=json -p '[{op: add, path: /spec/gateways/0/maxWait, value: 5s}]' >/dev/null
until_ok 60 windows_are "500 1048576 2147483647"
ready
check "with maxWait, each filter chain gets the largest connection window, and keeps the user's streams" <<<"2 GET /cart $(as alice) => 429 429"

kill "$gateway"; wait "$gateway" || true
echo 'runtimeFlags: {enabled: [XDSNameSchemeV2]}' >>"$S/envoy-gateway.yaml"
kill "$proxy"; wait "$proxy" || true
envoy_gateway "$S/envoy-gateway.yaml"; envoy
until_ok 120 hooked "tcp-443 tcp-80 udp-443"
ready
check "the hook follows the listeners' names of XDSNameSchemeV2" <<<"2 GET /cart $(as alice) => 429 429"

k -n shop delete rlp --all >/dev/null
until_ok 60 answers "2 GET /cart $(as alice) => 200 200"
k -n sluice-system patch enforcerpool default --type=json -p '[{op: remove, path: /spec/gateways}]' >/dev/null
until_ok 60 hooked ""
check "routes work without their policies, and the hook goes when the Gateway leaves the pool" <<<"2 GET /cart $(as alice) => 200 200"
