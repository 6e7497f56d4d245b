#!/usr/bin/env bash
# shellcheck disable=SC2154
# Runs a real Kubernetes cluster with several nodes on this machine, for tests. It needs root
# on Linux, but no Docker, registry, systemd or internet.
#
#   hack/cluster/cluster.sh run NODES COMMAND...   start the cluster, run the command, stop the cluster
#   hack/cluster/cluster.sh preflight              list what this machine lacks; exit with 3 if it can never run the cluster
#   hack/cluster/cluster.sh install                install missing Debian packages, prepare the cgroups, and load br_netfilter
#   hack/cluster/cluster.sh up [NODES]             start the cluster, with 3 nodes by default
#   hack/cluster/cluster.sh load ARCHIVE...        import images on every node
#   hack/cluster/cluster.sh down                   stop the cluster; keep the logs
#
# Commands that cause failures. NAME is a node (n1, n2, …), etcd, kube-apiserver,
# kube-controller-manager or kube-scheduler:
#
#   hack/cluster/cluster.sh kill NAME              kill it with SIGKILL, like a crash
#   hack/cluster/cluster.sh start NAME             start it again
#   hack/cluster/cluster.sh cut NODE NODE          drop all packets between the pods of two nodes
#   hack/cluster/cluster.sh heal NODE NODE         undo cut
#   hack/cluster/cluster.sh block udp|ipv4         drop UDP, or IPv4, between the pods of different nodes
#   hack/cluster/cluster.sh block admin            drop what the host and the API server send to port 9090 of pods
#   hack/cluster/cluster.sh unblock WHAT           undo block
#
# All nodes are in one zone. ZONES=3 spreads them over three.
#
# The kubeconfig, the logs and the disks of the nodes are in bin/sluice-cluster, or in
# CLUSTER_DIR/sluice-cluster. COMMAND gets KUBECONFIG, and kubectl in its PATH. README.md
# beside this script describes the design.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(cd "$here/../.." && pwd)
state=${CLUSTER_DIR:-$root/bin}/sluice-cluster
for part in common cgroups preflight network certificates control-plane nodes; do
  # shellcheck source=/dev/null
  source "$here/lib/$part.sh"
done

up() {
  local nodes=${1:-3} n
  preflight
  "$root/hack/kube/build.sh" --all >/dev/null
  rm -rf "$state"
  mkdir -p "$state/log"
  trap 'say "the cluster did not start, so it is stopped; the logs are in $state/log"; down' EXIT
  host_network
  certificates
  for part in etcd kube-apiserver; do start_part "$part"; done
  await 120 "the API server answers" kubectl get --raw=/readyz
  for part in kube-controller-manager kube-scheduler; do start_part "$part"; done
  for n in $(node_names "$nodes"); do prepare_node "$n" "$nodes"; start_node "$n"; done
  ip route replace "$services" via "$(node_ip n1)" # the host reaches Services through the kube-proxy of n1
  make -sC "$root" bin/local/release
  (cd "$root" && bin/local/release --registry local.test --version 1 --platforms "linux/$(go env GOARCH)" --out "$state" images ./hack/cluster/pause >/dev/null)
  for n in $(node_names "$nodes"); do await 60 "containerd of $n" ctr_of "$n" version; done
  load "$state/images/pause.tar"
  for n in $(node_names "$nodes"); do await 120 "$n is Ready" node_ready "$n"; done
  trap - EXIT
  say "up: KUBECONFIG=$state/kubeconfig"
}

load() {
  local n archive
  for archive; do
    for n in $(nodes_up); do ctr_of "$n" images import --all-platforms "$archive" >/dev/null; done
  done
}

down() {
  local n
  # shellcheck disable=SC2046
  kill_processes $(nodes_up) "${parts[@]}"
  await 15 "every process of the cluster ended" cgroups_empty || true # await prints a timeout; remove the rest anyway
  remove_network
  remove_cgroups
  for n in $(nodes_up); do cp -r "$state/$n/var/up/log/pods" "$state/log/$n-pods" 2>/dev/null || true; done
  find "$state" -mindepth 1 -maxdepth 1 ! -name log -exec rm -rf {} + 2>/dev/null || true
  say "down"
}

run() {
  local nodes=$1
  shift
  up "$nodes"
  trap down EXIT
  KUBECONFIG="$state/kubeconfig" PATH="$kube:$PATH" "$@"
}

usage() { sed -n '3,/^set /s/^# \{0,1\}//p' "$0"; }

is_node() { [[ $1 =~ ^n[0-9]+$ ]]; }

command=${1:-help}
shift || true
case $command in
  run | up | down | preflight | install | load | cut | heal | block | unblock) "$command" "$@" ;;
  kill) if is_node "$1"; then kill_node "$1"; else kill_processes "$1"; fi ;;
  start) if is_node "$1"; then start_node "$1"; else start_part "$1"; fi ;;
  help | --help | -h) usage ;;
  *)
    usage >&2
    exit 2
    ;;
esac
