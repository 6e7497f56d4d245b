#!/usr/bin/env bash
# The first process of a node, which runs in its own namespaces:
#   node.sh NAME ADDRESS FOLDER BINARIES ZONE
# It starts containerd, kubelet and kube-proxy, and reaps orphaned processes of pods.
set -euo pipefail
name=$1 address=$2 dir=$3 kube=$4 zone=$5
cd /
hostname "$name"
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin TMPDIR=$dir/tmp

# Pods must see mounts that are created later, such as their volumes.
mount --make-rshared /
mount -t tmpfs -o mode=755 run /run
mkdir -p /run/lock /run/netns /run/sysctl

# Keep what the node writes to /var and /opt in its own folder: logs of pods, state of plugins.
for folder in var opt; do
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=$dir/$folder/up,workdir=$dir/$folder/work" "/$folder"
done

# kubelet would set these values for the whole machine if they differ. So it gets files with the
# values that it expects.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=/run/sysctl/${setting//[\/=]/.}
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

containerd --config "$dir/containerd.toml" &
until ctr --address "$dir/containerd.sock" version >/dev/null 2>&1; do sleep 0.1; done
"$kube/kubelet" --config="$dir/kubelet.yaml" --kubeconfig="$dir/kubeconfig" --hostname-override="$name" --node-ip="$address" \
  --root-dir="$dir/kubelet" --cert-dir="$dir/kubelet/pki" --node-labels="topology.kubernetes.io/zone=$zone" &
"$kube/kube-proxy" --config="$dir/kube-proxy.yaml" &
while :; do
  sleep 3600 &
  wait $! || true
done
