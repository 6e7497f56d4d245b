# Names, addresses and processes.
# shellcheck shell=bash disable=SC2034,SC2154

# 198.18.0.0/15 is reserved for network tests (RFC 2544). So the cluster cannot conflict with
# other networks.
everything=198.18.0.0/15
pods=198.18.0.0/17        # node i has 198.18.i.0/24
services=198.19.0.0/16
host=198.18.255.1         # the control plane; node i is 198.18.255.(i+1)
bridge=sluice0

# Nodes and pods also have IPv6, from the range for network tests (RFC 5180). The host has none.
services6=2001:2:0:fffe::/112

parts=(kube-scheduler kube-controller-manager kube-apiserver etcd)
group=sluice-cluster      # the cgroup of all processes of the cluster
kube=${KUBEBUILDER_ASSETS:-$root/bin/k8s/current}

node_names() { seq -f 'n%.0f' "$1"; }
nodes_up() { find "$state" -maxdepth 1 -name 'n[0-9]*' -type d -printf '%f\n' 2>/dev/null | sort; }
node_ip() { echo "198.18.255.$((${1#n} + 1))"; }
node_pods() { echo "198.18.${1#n}.0/24"; }
node_ip6() { echo "2001:2:0:ffff::${1#n}"; }
node_pods6() { echo "2001:2:0:${1#n}::/64"; }
namespace() { echo "sluice-$1"; }
kubectl() { timeout 30 "$kube/kubectl" --kubeconfig "$state/kubeconfig" "$@" </dev/null; }

say() { printf '%6d s  %s\n' "$SECONDS" "$*" >&2; }

# await SECONDS WHAT COMMAND... repeats a command until it succeeds.
await() {
  local until=$((SECONDS + $1)) what=$2
  shift 2
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < until)) || { say "timeout: $what"; return 1; }
    sleep 0.2
  done
  say "$what"
}

# render TEMPLATE prints a template with the variables of the caller.
render() {
  eval "cat <<END_OF_TEMPLATE
$(<"$here/templates/$1")
END_OF_TEMPLATE"
}

# launch NAME CGROUP COMMAND... starts a process that keeps running after this script, and
# writes its process ID to NAME.pid.
launch() {
  local name=$1 cgroup=$2 tree
  shift 2
  (
    for tree in "${trees[@]}"; do echo "$BASHPID" >"$tree/$group/$cgroup/cgroup.procs"; done
    exec setsid "$@" >>"$state/log/$name.log" 2>&1 </dev/null
  ) &
  echo $! >"$state/$name.pid"
  disown # otherwise this shell prints a message at its end
}

# kill_processes NAME... kills processes that launch started, and waits for their end. Another
# process may have the same ID by now, so it checks the cgroup first.
kill_processes() {
  local name pid killed=()
  for name; do
    pid=$(cat "$state/$name.pid" 2>/dev/null) || continue
    grep -q ":/$group/" "/proc/$pid/cgroup" 2>/dev/null || continue
    kill -KILL "$pid"
    killed+=("$pid")
  done
  await 30 "ended: $*" ended "${killed[@]}"
}

# ended reports whether none of the processes runs. A zombie has ended too.
ended() {
  local pid
  for pid; do
    ! grep -q '^State:[[:space:]]*[^ZX]' "/proc/$pid/status" 2>/dev/null || return 1
  done
}
