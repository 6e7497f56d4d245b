# shellcheck shell=bash disable=SC2154
# The scenario "dropin" of run.sh: three enforcers replace the rate limiter of Envoy Gateway. They get the
# environment, the files and the user of its Deployment. The script checks their answers and restarts.

# limiter N starts a replica, and waits until it is ready.
limiter() {
  local address=198.18.0.$1 set
  pod "limiter-$1" envoy-rate-limit ratelimit "$S/bin/enforcer"
  mapfile -t set < <(k -n $ns get deployment envoy-ratelimit -o json | jq -r '.spec.template.spec.containers[0].env[] | .name + "=" + .value')
  ip netns exec "limiter-$1" env -i "${set[@]}" SLUICE_NODE_NAME="limiter-$1" SLUICE_STORAGE=off \
    /usr/sbin/chroot --userspec=65534:65534 "$S/pods/limiter-$1" /bin/ratelimit >>"$S/limiter-$1.log" 2>&1 &
  limiters[$1]=$!
  until_ok 60 curl -fs "$address:8080/healthcheck"
}

has_peers() { curl -fs "198.18.0.$1:19001/metrics" | grep -x 'sluice_peers 2'; }
reconnected() { [ "$(grep -c 'connected to the control plane' "$S/limiter-$1.log")" -gt 1 ]; }
early_in_the_hour() { [ "$(date -u +%-M)" -lt 58 ]; }

# warm opens Envoy's connections with a route that the checks do not use: a first call may miss its timeout.
warm() {
  for n in 1 2 3; do until_ok 60 has_peers $n; done
  "$S/bin/gateway" <<<'60 GET /other'
}

# keeps_counts WHAT asks for clients that answers.txt has left at their limits.
keeps_counts() {
  check "$1 resets nothing" <<X
6 GET /headers x-team:core x-api-key:alice => 429 429 429 429 429 429
6 GET /addresses x-client-ip:198.51.100.1 => 429 429 429 429 429 429
6 GET /tokens x-api-key:bob => 429 429 429 429 429 429
6 GET /many => 429 429 429 429 429 429
X
}

for r in headers addresses requests shared-a shared-b tokens costs plans modes other many twice; do sed "s/NAME/$r/g" "$here/cluster/route.yaml"; echo ---; done | k apply -f - >/dev/null
k apply -f "$here/policies" >/dev/null
envoy_gateway "$here/cluster/envoy-gateway.yaml"
until_ok 60 k -n "$ns" get deployment envoy-ratelimit
k apply -f "$here/cluster/endpoints.yaml" >/dev/null
envoy
for n in 1 2 3; do limiter $n; done
until_ok 300 early_in_the_hour
warm
check "three replicas answer as envoyproxy/ratelimit does" <"$here/answers.txt"
check "two rules for one network both apply" <<X
3 GET /twice x-client-ip:192.0.2.1 => 200 200 429
2 GET /twice x-client-ip:192.0.2.2 => 200 429
X
curl -sk --http2 https://198.18.0.1:8081/ && fail "a caller without a certificate gets an answer"
echo "right: a caller without a certificate gets no answer"

kill $gateway; wait $gateway || true
envoy_gateway "$here/cluster/envoy-gateway.yaml"
for n in 1 2 3; do until_ok 60 reconnected $n; done
keeps_counts "a restart of Envoy Gateway"

kill -9 "${limiters[1]}" "${limiters[2]}"; wait "${limiters[1]}" "${limiters[2]}" 2>/dev/null || true
limiter 1; limiter 2; warm
keeps_counts "a crash of two replicas"
