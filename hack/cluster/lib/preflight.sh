# Checks and installation of the requirements.
# shellcheck shell=bash disable=SC2016,SC2154

# preflight lists all missing requirements with a remedy, and fails if there are any. Its status
# is 3 if this machine can never run the cluster.
preflight() {
  local missing=() never=() tool
  needs() { "${@:2}" >/dev/null 2>&1 || missing+=("$1"); }
  must() { "${@:2}" >/dev/null 2>&1 || never+=("$1"); }

  must "root, to create namespaces, cgroups and routes" test "$(id -u)" = 0
  while read -r tool; do missing+=("$tool: on Debian, hack/cluster/cluster.sh install"); done < <(missing_tools)
  if ((${#missing[@]} + ${#never[@]} == 0)); then # the checks below need root and the tools
    must "CAP_SYS_ADMIN: if this machine is a container, it needs this capability to mount and to create namespaces" unshare --mount --net --pid --fork true
    for tool in "${controllers[@]}"; do
      if [[ $unified ]]; then
        must "the controller $tool in $cgroups/cgroup.controllers" grep -qw "$tool" "$cgroups/cgroup.controllers"
      else
        must "cgroup v2 at $cgroups, or v1 with $tool at $cgroups/$tool" test -f "$cgroups/$tool/cgroup.procs"
      fi
    done
    for tool in "${trees[@]}"; do must "write access to $tool: if this machine is a container, it must be privileged" test -w "$tool/cgroup.procs"; done
    [[ -z $unified ]] || needs "a top cgroup without processes: hack/cluster/cluster.sh install moves them one level down" may_pass_on
    must "overlay file systems in this kernel" grep -qw overlay /proc/filesystems
    must "bridge and veth devices in this kernel" unshare --net sh -c 'ip link add name try0 type bridge && ip link add name try1 type veth'
    must "IPv6 in this kernel" unshare --net ip6tables -L
    must "address translation in this kernel (iptables -t nat)" unshare --net iptables -t nat -L
    needs "the kernel module br_netfilter: run modprobe br_netfilter, on the host if this machine is a container" has_bridge_filter
    needs "the network $everything, which is in use: stop an earlier cluster with hack/cluster/cluster.sh down" network_free
  fi
  needs "a folder outside of /var and /opt, which nodes replace with their own: $state is inside, set CLUSTER_DIR" eval '[[ $state != /var/* && $state != /opt/* ]]'
  needs "a path of at most 70 characters for its sockets: $state is longer, set CLUSTER_DIR" test "${#state}" -le 70

  ((${#missing[@]} + ${#never[@]} == 0)) && return
  say "this machine cannot run the cluster. It lacks:"
  printf '  - %s\n' "${never[@]}" "${missing[@]}" | sort -u >&2
  ((${#never[@]} == 0)) || return 3
  return 1
}

# missing_tools prints the names of programs that are not installed.
missing_tools() {
  local tool
  for tool in containerd ctr runc iptables ip nsenter unshare openssl sysctl; do
    command -v "$tool" >/dev/null || echo "$tool"
  done
  cni_plugins >/dev/null || echo "the CNI plugins bridge, host-local, loopback and portmap in /usr/lib/cni or /opt/cni/bin"
}

# install installs missing Debian packages, prepares the cgroups, and loads br_netfilter.
install() {
  make_room
  if [[ $(missing_tools) ]]; then
    install_packages containerd runc containernetworking-plugins iptables iproute2 util-linux openssl procps
  fi
  if ! has_bridge_filter; then
    command -v modprobe >/dev/null || install_packages kmod
    modprobe br_netfilter
  fi
}

install_packages() {
  apt-get update -q
  DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "$@"
}

# Without br_netfilter, the rules of kube-proxy miss the traffic between the pods of one node.
has_bridge_filter() { [[ -e /proc/sys/net/bridge/bridge-nf-call-iptables ]]; }

# cni_plugins prints the folder with the required CNI plugins.
cni_plugins() {
  local dir
  for dir in /usr/lib/cni /opt/cni/bin; do
    [[ -x $dir/bridge && -x $dir/host-local && -x $dir/loopback && -x $dir/portmap ]] && echo "$dir" && return
  done
  return 1
}

network_free() { ! ip -o addr show | grep -qE ' 198\.1[89]\.' && ! ip link show "$bridge"; }
