#!/usr/bin/env bash
# Runs Envoy Gateway with a real API server, a real Envoy and real enforcers. SCENARIO selects one of:
#
#   attach     policies with targetRefs, and the hook that the manager writes
#   dropin     enforcers in place of Envoy Gateway's own rate limiter
#   settings   generated Gateways and routes with other settings; SEEDS (50) and FIRST_SEED (1) select them
#
#   make gateway ENVOY_GATEWAY=$HOME/eg/envoy-gateway ENVOY_GATEWAY_CRDS=$HOME/eg/gateway-helm/charts/crds/crds
#
# It needs root on Linux, ip, jq, openssl and curl, and two parts of Envoy Gateway 1.9.1 or newer:
#
#   ENVOY_GATEWAY        its program, unchanged and statically linked, as in its releases and its image
#   ENVOY_GATEWAY_CRDS   a file or folder with its CRDs and those of the Gateway API, as in its Helm chart;
#                        the default is the folder crds beside the program
#
# The scenarios attach and settings also work with 1.9.0.
#
# Envoy Gateway, Envoy and each enforcer have a network namespace of their own, as pods do, and so keep
# their usual ports. All programs end with this script. The logs of the last scenario stay in bin/gateway.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cd "$here/../.."
S=$PWD/bin/gateway
ns=envoy-gateway-system
host=198.18.0.254 gateway_address=198.18.0.10 # cluster/endpoints.yaml has the addresses of the limiters
hosts=()                                      # further lines for /etc/hosts of all pods
fail() { echo "FAILED: $*" >&2; exit 1; }

usage() { sed -n '2,/^set /s/^# \{0,1\}//p' "$here/run.sh"; }
lacks() { { usage; echo; } >&2; fail "$*"; }

check_requirements() {
  local tool
  [[ -f ${ENVOY_GATEWAY-} && -x $ENVOY_GATEWAY ]] || lacks "ENVOY_GATEWAY=${ENVOY_GATEWAY-} is not a program"
  export ENVOY_GATEWAY_CRDS=${ENVOY_GATEWAY_CRDS:-$(dirname "$ENVOY_GATEWAY")/crds}
  [[ -e $ENVOY_GATEWAY_CRDS ]] || lacks "ENVOY_GATEWAY_CRDS=$ENVOY_GATEWAY_CRDS does not exist"
  for tool in ip jq openssl curl; do command -v $tool >/dev/null || lacks "$tool is not in PATH"; done
  [[ $(id -u) == 0 ]] || lacks "only root can create the namespaces"
}

build() {
  mkdir -p "$S/bin"
  hack/kube/build.sh >"$S/kube" # prints the folder of etcd, kube-apiserver and kubectl
  CGO_ENABLED=0 go build -trimpath -o "$S/bin/" ./cmd/enforcer ./cmd/manager ./cmd/kubectl-sluice ./hack/gateway ./hack/gateway/settings
  hack/proxies/install.sh envoy >"$S/envoy"
}

# network creates a bridge without an uplink. The API server, Envoy and its client stay in the
# namespace of the bridge.
network() {
  local n
  mount -t tmpfs run /run # keeps the names of the namespaces private
  ip link set lo up
  ip link add pods up type bridge
  ip address add $host/24 dev pods
  pod_network eg $gateway_address
  for n in 1 2 3; do pod_network limiter-$n 198.18.0.$n; done
}

# pod_network NAME ADDRESS creates a network namespace, and connects it to the bridge.
pod_network() {
  ip netns add "$1"
  ip link add "$1" master pods up type veth peer name eth0 netns "$1"
  ip -n "$1" address add "$2/24" dev eth0
  ip -n "$1" link set lo up
  ip -n "$1" link set eth0 up
}

k() { "$K/kubectl" --kubeconfig "$S/kubeconfig" "$@"; }
until_ok() { local n=$1; shift; for _ in $(seq "$n"); do "$@" >/dev/null 2>&1 && return; sleep 0.5; done; fail "not in time: $*"; }

control_plane() {
  rm -rf "$S/etcd" "$S/pki" "$S/pods"; mkdir -p "$S/pki"
  "$K/etcd" --data-dir "$S/etcd" --unsafe-no-fsync --listen-client-urls http://127.0.0.1:24379 --advertise-client-urls http://127.0.0.1:24379 \
    --listen-peer-urls http://127.0.0.1:24380 --initial-advertise-peer-urls http://127.0.0.1:24380 --initial-cluster default=http://127.0.0.1:24380 >"$S/etcd.log" 2>&1 &
  openssl genrsa -out "$S/pki/sa.key" 2048 2>/dev/null; echo 'token,admin,admin,"system:masters"' >"$S/pki/tokens"
  "$K/kube-apiserver" --etcd-servers http://127.0.0.1:24379 --bind-address $host --advertise-address $host --secure-port 24443 --cert-dir "$S/pki" \
    --service-account-key-file "$S/pki/sa.key" --service-account-signing-key-file "$S/pki/sa.key" --service-account-issuer https://kubernetes.default.svc \
    --token-auth-file "$S/pki/tokens" --service-cluster-ip-range 10.96.0.0/16 --endpoint-reconciler-type none --disable-admission-plugins ServiceAccount --authorization-mode RBAC >"$S/apiserver.log" 2>&1 &
  cat >"$S/kubeconfig" <<X
{apiVersion: v1, kind: Config, current-context: c, clusters: [{name: c, cluster: {server: "https://$host:24443", insecure-skip-tls-verify: true}}],
 users: [{name: u, user: {token: token}}], contexts: [{name: c, context: {cluster: c, user: u}}]}
X
  until_ok 120 k get --raw /readyz
  k apply --server-side --recursive -f "$ENVOY_GATEWAY_CRDS" >/dev/null
  k wait --for=condition=Established crd --all --timeout=30s >/dev/null
  k create ns $ns >/dev/null; k create ns shop >/dev/null
  k apply -f "$here/cluster/objects.yaml" >/dev/null
  HOME=$S KUBECONFIG=$S/kubeconfig "$ENVOY_GATEWAY" certgen --disable-topology-injector >"$S/certgen.log" 2>&1
}

# pod NAME SECRET PROGRAM-THERE PROGRAM: a root folder with what a container of one program has
pod() {
  local p=$S/pods/$1 f; mkdir -p "$p"/{bin,certs,etc,tmp,dev,proc}; chmod 1777 "$p/tmp"; rm -f "$p/bin/$3"; cp "$4" "$p/bin/$3"
  mountpoint -q "$p/dev" || { mount --rbind /dev "$p/dev"; mount --rbind /proc "$p/proc"; }
  printf '%s\n' "127.0.0.1 localhost app.example" "$gateway_address envoy-gateway" "${hosts[@]}" >"$p/etc/hosts"; echo "hosts: files" >"$p/etc/nsswitch.conf"; echo "nameserver 127.0.0.1" >"$p/etc/resolv.conf"
  for f in tls.crt tls.key ca.crt; do k -n $ns get secret "$2" -o json | jq -r ".data[\"$f\"]" | base64 -d >"$p/certs/$f"; done
  chmod 644 "$p"/certs/*
}

# envoy_gateway CONFIG starts Envoy Gateway, and waits for the Deployment of its Envoy.
envoy_gateway() {
  pod eg envoy-gateway envoy-gateway "$ENVOY_GATEWAY"
  mkdir -p "$S/pods/eg/var/lib/eg/wasm"; cp "$S/kubeconfig" "$S/pods/eg/"; cp "$1" "$S/pods/eg/envoy-gateway.yaml"
  ip netns exec eg env -i HOME=/tmp KUBECONFIG=/kubeconfig ENVOY_GATEWAY_NAMESPACE=$ns ENVOY_POD_NAMESPACE=$ns /usr/sbin/chroot "$S/pods/eg" /bin/envoy-gateway server --config-path /envoy-gateway.yaml >"$S/envoy-gateway.log" 2>&1 &
  gateway=$!
  until_ok 60 has_deployment owning-gateway-name=edge
}

# has_deployment OWNER succeeds if Envoy Gateway has written a Deployment with this label.
has_deployment() { [[ $(k -n $ns get deployment -l "gateway.envoyproxy.io/$1" -o name) ]]; }

# start_envoy NAME OWNER [PREFIX...] starts Envoy with the arguments of the Deployment that has the label OWNER.
# It replaces only the name that needs DNS. PREFIX is a command that enters a network namespace.
# NAME is also that of the pod. Envoy Gateway would send two pods of one name the same configuration.
start_envoy() {
  local name=$1 owner=gateway.envoyproxy.io/$2 p=$S/pods/$1 f args
  shift 2
  pod "$name" envoy envoy "$(cat "$S/envoy")"
  mkdir -p "$p"/{sds,lib64,lib/x86_64-linux-gnu}; cp -L /lib64/ld-linux-x86-64.so.2 "$p/lib64/"; cp -L /lib/x86_64-linux-gnu/lib{m,rt,dl,pthread,c}.so.? "$p/lib/x86_64-linux-gnu/"
  for f in xds-trusted-ca.json xds-certificate.json; do k -n $ns get configmap -l "$owner" -o json | jq -r ".items[0].data[\"$f\"]" >"$p/sds/$f"; done
  mapfile -d '' args < <(k -n $ns get deployment -l "$owner" -o json | jq -j --arg gateway $gateway_address --arg pod "$name" '.items[0].spec.template.spec.containers[0].args[]
    | gsub("\\$\\(ENVOY_POD_NAME\\)";$pod) | gsub("\\$\\(ENVOY_SERVICE_ZONE\\)";"z")
    | gsub("address: envoy-gateway[a-z.-]*";"address: " + $gateway), "\u0000"')
  : >"$S/$name.log"; chmod 666 "$S/$name.log"
  "$@" env -i HOME=/tmp /usr/sbin/chroot --userspec=65532:65532 "$p" /bin/envoy "${args[@]}" --disable-hot-restart >>"$S/$name.log" 2>&1 &
  proxy=$!
}

# envoy starts the Envoy of the Gateway edge, and waits for its listener.
envoy() {
  start_envoy envoy owning-gateway-name=edge
  until_ok 60 curl -s -o /dev/null 127.0.0.1:10080/
}

# check WHAT sends the requests on its standard input.
check() { "$S/bin/gateway" || fail "$1; the logs are in $S"; echo "right: $1"; }

case ${1:-} in
  inside) ;;
  "" | attach | dropin | settings)
    check_requirements; build
    for scenario in ${1:-attach dropin settings}; do
      echo "== $scenario"
      unshare --net --mount --pid --fork --kill-child --mount-proc bash "$here/run.sh" inside "$scenario"
    done
    exit ;;
  *) usage; exit ;;
esac
K=$(cat "$S/kube")
rm -f "$S"/*.log
network; control_plane
# shellcheck source=/dev/null
. "$here/$2.sh"
