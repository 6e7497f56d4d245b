# shellcheck shell=bash disable=SC2154,SC2034
# The scenario "settings" of run.sh. This script starts the programs, and the package settings draws and judges the seeds.
# One enforcer is enough, because the settings only change what reaches it.

# shellcheck source=/dev/null
. "$here/sluice.sh"

hosts=("198.18.0.1 default-enforcers.sluice-system.svc sluice.sluice-system.svc")
plain_address=198.18.0.20
merged_address=198.18.0.21
first=${FIRST_SEED:-1}
count=${SEEDS:-50}
[[ $first =~ ^[1-9][0-9]*$ ]] || fail "FIRST_SEED=$first must be a number above 0"
[[ $count =~ ^[1-9][0-9]*$ ]] || fail "SEEDS=$count must be a number above 0"

# class_parameters JSON sets the parametersRef of the class.
class_parameters() { k patch gatewayclass eg --type=merge -p "{\"spec\": {\"parametersRef\": $1}}" >/dev/null; }

# start_proxies NAMES starts Envoy Gateway with a scheme for the names of listeners, and two Envoys: that of the
# Gateway edge, and that of its class when it is merged. Both keep running, so a seed can switch without a restart.
start_proxies() {
  sed '/^rateLimit:/,+1d' "$here/cluster/envoy-gateway.yaml" >"$S/envoy-gateway.yaml"
  if [[ $1 == XDSNameSchemeV2 ]]; then
    echo 'runtimeFlags: {enabled: [XDSNameSchemeV2]}' >>"$S/envoy-gateway.yaml"
  fi
  class_parameters null
  envoy_gateway "$S/envoy-gateway.yaml"
  start_envoy plain owning-gateway-name=edge ip netns exec plain
  plain_proxy=$proxy
  class_parameters '{"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "merged", "namespace": "'$ns'"}'
  until_ok 60 has_deployment owning-gatewayclass=eg
  start_envoy merged owning-gatewayclass=eg ip netns exec merged
  merged_proxy=$proxy
}

stop_proxies() {
  kill "$gateway" "$plain_proxy" "$merged_proxy"
  wait "$gateway" "$plain_proxy" "$merged_proxy" || true
}

# run_seeds NAMES SEED... adds the verdicts of these seeds to the tally.
run_seeds() {
  local names=$1
  shift
  (($#)) || return 0
  start_proxies "$names"
  "$S/bin/settings" -folder "$S" -names "$names" -manager "$manager_pid" \
    -backend "$host" -plain $plain_address -merged $merged_address "$@"
  stop_proxies
}

# Another scheme needs a restart of Envoy Gateway. So the seed's number selects it, and each scheme's seeds run together.
by_listener=()
by_port=()
for ((seed = first; seed < first + count; seed++)); do
  if ((seed % 3)); then
    by_listener+=("$seed")
  else
    by_port+=("$seed")
  fi
done

pod_network plain $plain_address
pod_network merged $merged_address
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=example \
  -keyout "$S/pki/edge.key" -out "$S/pki/edge.crt" 2>/dev/null
install_sluice
k -n shop delete clienttrafficpolicy/edge envoyextensionpolicy/metadata backend/app >/dev/null # those of the other scenarios
sed "s/BACKEND/$host/" "$here/settings/platform.yaml" | k apply -f - >/dev/null
manager
enforcer 1
members 1
until_ok 120 has_peers 1 0

rm -f "$S/tally.json"
run_seeds default "${by_listener[@]}"
run_seeds XDSNameSchemeV2 "${by_port[@]}"
"$S/bin/settings" -folder "$S" -report || fail "some cases are wrong; the logs are in $S"
