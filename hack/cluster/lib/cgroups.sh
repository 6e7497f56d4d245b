# Cgroups. Version 2 has one tree with all controllers, and version 1 has a tree for each
# controller.
# shellcheck shell=bash disable=SC2034,SC2154

cgroups=/sys/fs/cgroup
if [[ $(stat -fc %T $cgroups) == cgroup2fs ]]; then
  unified=yes
  controllers=(cpu cpuset memory pids)
  trees=("$cgroups")
else
  unified=
  controllers=(cpu cpuacct cpuset memory devices freezer blkio pids systemd)
  trees=("${controllers[@]/#/$cgroups/}")
fi

# make_cgroup NAME creates a cgroup. Version 2 allows processes only in cgroups without
# children.
make_cgroup() {
  local tree
  for tree in "${trees[@]}"; do mkdir -p "$tree/$group/$1"; done
  if [[ $unified ]]; then pass_on "$1"; else give_processors "$1"; fi
}

# weigh NAME PERCENT sets the share of the processors that a cgroup gets beside its siblings. 100 is the default.
weigh() {
  if [[ $unified ]]; then
    echo "$2" >"$cgroups/$group/$1/cpu.weight"
  else
    echo $(($2 * 1024 / 100)) >"$cgroups/cpu/$group/$1/cpu.shares"
  fi
}

# pass_on NAME enables the controllers for the children of every cgroup above NAME. These are
# the required ones, and two optional ones of the kubelet.
pass_on() {
  local at=$cgroups step controller
  for step in $group ${1//\// }; do
    for controller in "${controllers[@]}" io hugetlb; do
      grep -qw "$controller" "$at/cgroup.controllers" && echo "+$controller" >"$at/cgroup.subtree_control"
    done
    at=$at/$step
  done
}

# may_pass_on reports whether the top cgroup can enable controllers for its children. It cannot
# if it has processes, as in a container.
may_pass_on() {
  local controller
  [[ -e $cgroups/cgroup.type && -n $(<"$cgroups/cgroup.procs") ]] || return 0
  for controller in "${controllers[@]}"; do grep -qw "$controller" "$cgroups/cgroup.subtree_control" || return 1; done
}

# make_room moves the processes in the top cgroup of a container one level down, like Docker in
# Docker.
make_room() {
  if [[ -z $unified ]] || may_pass_on; then return; fi
  mkdir -p "$cgroups/init"
  xargs -rn1 <"$cgroups/cgroup.procs" >"$cgroups/init/cgroup.procs" || true # some may have ended
}

# give_processors NAME copies processors and memory nodes from the parent. In version 1, a new
# cpuset has none, and accepts no process before.
give_processors() {
  local up=$cgroups/cpuset at step
  for step in $group ${1//\// }; do
    at=$up/$step
    cat "$up/cpuset.cpus" >"$at/cpuset.cpus"
    cat "$up/cpuset.mems" >"$at/cpuset.mems"
    up=$at
  done
}

# With version 1, runc may also use other trees, such as /sys/fs/cgroup/unified.
cgroups_empty() { [[ -z $(find $cgroups/"$group" $cgroups/*/"$group" -name cgroup.procs -exec cat {} + 2>/dev/null) ]]; }
remove_cgroups() { find $cgroups/"$group" $cgroups/*/"$group" -depth -type d -exec rmdir {} + 2>/dev/null || true; }
