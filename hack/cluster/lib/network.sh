# The network: one bridge without an uplink, and a network namespace for each node.
# shellcheck shell=bash disable=SC2154

# host_network creates the bridge. The unreachable route is added first and removed last, so
# that no packet of the cluster can leave this machine. The other routes are needed too: without
# a route, the kernel rejects a packet to a Service before it applies the rules of kube-proxy.
host_network() {
  ip route add unreachable "$everything"
  ip link add "$bridge" type bridge
  ip addr add "$host/24" dev "$bridge"
  ip link set "$bridge" up
  ip route add "$services" dev "$bridge"
  ip route add "$pods" dev "$bridge"
}

# node_network NODE NODES creates the network namespace of a node. It has routes only to the
# pods of the other nodes and to Services.
node_network() {
  local n=$1 other net
  net=$(namespace "$n") # also the name of the network device
  ip netns add "$net"
  ip link add "$net" type veth peer name eth0 netns "$net"
  ip link set "$net" master "$bridge"
  ip -n "$net" link set lo up
  ip -n "$net" addr add "$(node_ip "$n")/24" dev eth0
  in_network "$n" sysctl -qw net.ipv6.conf.all.forwarding=1 net.ipv6.conf.{default,eth0}.accept_dad=0
  ip -n "$net" addr add "$(node_ip6 "$n")/64" dev eth0
  ip -n "$net" link set eth0 up
  ip -n "$net" route add "$services" via "$host" # needed so that the kernel applies the rules of kube-proxy
  for other in $(node_names "$2"); do
    [[ $other == "$n" ]] || ip -n "$net" route add "$(node_pods "$other")" via "$(node_ip "$other")"
    [[ $other == "$n" ]] || ip -n "$net" route add "$(node_pods6 "$other")" via "$(node_ip6 "$other")"
  done
  ip route add "$(node_pods "$n")" via "$(node_ip "$n")"
  in_network "$n" sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
}

# in_network NODE COMMAND... runs a command in the network of a node. `ip netns exec` would hide
# the cgroups.
in_network() { nsenter --net="/run/netns/$(namespace "$1")" "${@:2}"; }

remove_network() {
  local n
  for n in $(nodes_up); do ip netns del "$(namespace "$n")" 2>/dev/null || true; done
  ip link del "$bridge" 2>/dev/null || true # this removes its routes too
  ip route del unreachable "$everything" 2>/dev/null || true
}

# cut NODE NODE drops all packets between the pods of two nodes. Its rules come before those of
# kube-proxy. The nodes, probes and the API server are not affected.
cut() { between -I "$@"; }
heal() { between -D "$@"; }

between() {
  in_network "$2" iptables "$1" FORWARD -s "$(node_pods "$3")" -j DROP
  in_network "$2" iptables "$1" FORWARD -d "$(node_pods "$3")" -j DROP
  in_network "$2" ip6tables "$1" FORWARD -s "$(node_pods6 "$3")" -j DROP
  in_network "$2" ip6tables "$1" FORWARD -d "$(node_pods6 "$3")" -j DROP
}

# block WHAT makes each node drop some packets on their way to its pods, like the firewall of a cloud.
block() { firewall -I "$1"; }
unblock() { firewall -D "$1"; }

firewall() {
  local n program programs=(iptables) match
  case $2 in
    udp) match=(-p udp) programs+=(ip6tables) ;;
    ipv4) match=(-s "$pods") ;;
    admin) match=(-s "$host" -p tcp --dport 9090) ;;
    *) say "cannot block $2: write udp, ipv4 or admin"; return 2 ;;
  esac
  for n in $(nodes_up); do
    for program in "${programs[@]}"; do in_network "$n" "$program" "$1" FORWARD -i eth0 "${match[@]}" -j DROP; done
  done
}
