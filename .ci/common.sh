# The gate and the soak share these functions. They read this file at the top of the repository.
# shellcheck shell=bash

mkdir -p bin/ci

can_install() { command -v apt-get >/dev/null && [[ $(id -u) == 0 ]]; }

# install COMMAND PACKAGE... installs Debian's packages, unless the command is there already.
install() {
  if can_install && ! eval "$1" >/dev/null 2>&1; then
    apt-get update -q
    apt-get install -qy --no-install-recommends "${@:2}"
  fi
}

# prepare installs what the gate needs, if it runs as root on Debian. Python and Node.js must be there, because Debian's are too old.
prepare() {
  install 'command -v gcc' gcc libc6-dev # for the race detector
  install 'command -v curl' curl         # for the commands of docs/plans.md
  if can_install && ! command -v initdb >/dev/null && ! compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; then
    install false postgresql-common
    echo 'create_main_cluster = false' >>/etc/postgresql-common/createcluster.conf # tests start their own servers
    install false postgresql
  fi
  install 'command -v pgbouncer' pgbouncer
  # The tests of compatibility need the commit of the last release.
  [[ $(git rev-parse --is-shallow-repository) == false ]] || git fetch -q --unshallow
  git cat-file -e "$(sed -n 's/^LAST_RELEASE := //p' Makefile)^{commit}" 2>/dev/null || {
    echo "The checks need the commit of the last release, and this repository lacks it. Begin with a clone or a fork instead of a ZIP." >&2
    exit 1
  }
  # Each test runs, even if Go has cached its result.
  GOFLAGS="$(go env GOFLAGS) -count=1"
  # GOFLAGS is split at spaces, so a clone with one in its path links each program again.
  [[ $PWD == *[[:space:]]* ]] || GOFLAGS+=" -toolexec=$PWD/hack/linkcache.sh"
  export GOFLAGS
}

# use_conda PACKAGE... puts programs of conda-forge into PATH, which saves building them.
use_conda() {
  command -v micromamba >/dev/null || return 0
  if micromamba create -qy -p "$PWD/bin/conda" --override-channels -c conda-forge "$@"; then
    PATH=$PWD/bin/conda/bin:$PATH
  else
    echo "conda-forge is not available, so Kubernetes and Caddy are built from their modules"
  fi
}

# check_names KIND 'NAME...' ARGUMENT... ends the script unless each argument is one of the names.
check_names() {
  local argument
  for argument in "${@:3}"; do
    if [[ " $2 " != *" $argument "* ]]; then
      echo "$0: there is no $1 $argument: write one of $2" >&2
      exit 2
    fi
  done
}

# show_help prints the comment at the top of the script.
show_help() { sed -n '2,/^[^#]/s/^# \{0,1\}//p' ".ci/$(basename "$0")"; }

# overlap 'NAME...' 'NAME...' runs two lists of steps or parts at once, each with the flag --each of this script. The second list
# gets only the CPU time that the first leaves, because tests with real servers can time out on an overloaded machine.
# Unlike jobs in the background, both end at Ctrl-C.
overlap() {
  local script
  script=.ci/$(basename "$0")
  printf '%s\0' "bash $script --each $1" "nice -n 19 bash $script --each $2" | xargs -0 -n 1 -P 2 bash -c
}

# measure NAME COMMAND... runs a command, and keeps its output and its times in bin/ci. It prints each line behind the name.
measure() {
  local TIMEFORMAT='%0R %0U %0S' line
  { time "${@:2}" 2>&1; } 2>"bin/ci/$1.time" | tee "bin/ci/$1.log" | while IFS= read -r line || [[ $line ]]; do
    printf '%s: %s\n' "$1" "$line"
  done
}

# begin_summary makes a file for the verdicts of this run, and prints it at the end.
begin_summary() {
  SLUICE_SUMMARY=$(mktemp bin/ci/summary.XXXXXX)
  export SLUICE_SUMMARY
  trap print_summary EXIT
}

# record VERDICT NAME [DETAILS] adds a measured command to the summary.
record() {
  local took user system
  read -r took user system <"bin/ci/$2.time"
  printf '%5d s  %5d s  %-6s  %s\n%s' "$took" $((user + system)) "$1" "$2" "${3:+$3$'\n'}" >>"$SLUICE_SUMMARY"
}

has_verdict() { grep -Eqa "^ *[0-9]+ s +[0-9]+ s  $1 " "$SLUICE_SUMMARY"; }

print_summary() {
  printf '\n   time      CPU\n'
  cat "$SLUICE_SUMMARY"
  printf '%5d s  in total\n' $SECONDS
  rm "$SLUICE_SUMMARY"
}
