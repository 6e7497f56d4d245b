# A node is one tree of processes with its own network, mounts and process IDs. The node ends
# with its first process.
# shellcheck shell=bash disable=SC2034,SC2154

# prepare_node NODE NODES creates the network, the certificate and the configuration files of a
# node.
prepare_node() {
  local n=$1 dir=$state/$1 cni
  cni=$(cni_plugins)
  mkdir -p "$dir"/{kubelet,containerd,registries/localhost:15000,cni,tmp,plugins,var/up,var/work,opt/up,opt/work}
  make_cgroup "$n/system"
  weigh "$n/system" 50
  node_network "$n" "$2"
  certificate "$n" "/O=system:nodes/CN=system:node:$n"
  kubeconfig "$n" "$dir/kubeconfig"
  render cni.conflist >"$dir/cni/10-sluice.conflist"
  render containerd.toml >"$dir/containerd.toml"
  render hosts.toml >"$dir/registries/localhost:15000/hosts.toml"
  render kubelet.yaml >"$dir/kubelet.yaml"
  render kube-proxy.yaml >"$dir/kube-proxy.yaml"
}

# kill_node NODE disconnects a node before it kills the processes. Otherwise the kernel would
# close their connections, which does not happen when a real machine fails.
kill_node() {
  ip link set "$(namespace "$1")" down
  kill_processes "$1"
}

# start_node NODE starts a node, also after a kill.
start_node() {
  ip link set "$(namespace "$1")" up
  launch "$1" "$1/system" nsenter --net="/run/netns/$(namespace "$1")" \
    unshare --mount --propagation private --uts --ipc --pid --fork --kill-child --mount-proc \
    bash "$here/node.sh" "$1" "$(node_ip "$1")" "$state/$1" "$kube" "zone-$(((${1#n} - 1) % ${ZONES:-1} + 1))"
}

node_ready() { [[ $(kubectl get node "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}') == True ]]; }

# ctr_of NODE ARGUMENT... runs ctr with the containerd of a node.
ctr_of() { ctr --address "$state/$1/containerd.sock" --namespace k8s.io "${@:2}" </dev/null; }
