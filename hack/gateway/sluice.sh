# shellcheck shell=bash disable=SC2154,SC2034
# Sluice's programs, for the scenarios of run.sh in which the manager writes hooks.
# The manager and the enforcers have the roles of their pods. This cluster has no nodes, so the scenario starts
# the enforcers, and writes their EndpointSlice.

# install_sluice creates the CRDs and the roles.
install_sluice() {
  k apply --server-side -k hack/local/manifests >/dev/null
  k wait --for=condition=Established crd/{enforcerpools,ratelimitpolicies}.sluice.dev >/dev/null
  enforcer_config=$(service_account sluice-enforcer)
  head -c 32 /dev/urandom | base64 >"$S/gossip.key"
}

manager() {
  "$S/bin/manager" --kubeconfig "$(service_account sluice-manager)" >"$S/manager.log" 2>&1 &
  manager_pid=$!
}

# service_account NAME prints the path of a kubeconfig with its rights.
service_account() {
  sed "s/token: token/token: $(k -n sluice-system create token "$1" --duration 24h)/" "$S/kubeconfig" >"$S/$1.kubeconfig"
  echo "$S/$1.kubeconfig"
}

# members N... lists the ready enforcers.
members() {
  local n endpoints=
  for n; do endpoints+="{addresses: [198.18.0.$n], targetRef: {kind: Pod, name: enforcer-$n}}, "; done
  k apply -f - >/dev/null <<X
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: enforcers, namespace: sluice-system, labels: {kubernetes.io/service-name: default-enforcers}}
addressType: IPv4
ports: [{name: gossip, port: 7946, protocol: UDP}, {name: gossip-tcp, port: 7946}, {name: admin, port: 9090}]
endpoints: [$endpoints]
X
}

enforcer() {
  ip netns exec "limiter-$1" "$S/bin/enforcer" --kubeconfig "$enforcer_config" --pool-namespace sluice-system --node-name "enforcer-$1" \
    --gossip-key-file "$S/gossip.key" --storage off >"$S/enforcer-$1.log" 2>&1 &
  enforcers[$1]=$!
}

has_peers() { curl -fs "198.18.0.$1:9090/readyz" && curl -fs "198.18.0.$1:9090/metrics" | grep -x "sluice_peers $2"; }
