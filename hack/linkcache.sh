#!/usr/bin/env bash
# Runs a tool of the go command, and keeps the programs that the linker writes. Go caches compiled packages, but links each test
# again in every run. The gate and the soak use this script:
#
#   GOFLAGS=-toolexec=$PWD/hack/linkcache.sh
#
# The key is Go's own hash of all inputs of the linker. No result of a test is cached. You can delete the folder at any time.
set -euo pipefail
[[ ${1##*/} == link ]] || exec "$@"

cache=${XDG_CACHE_HOME:-$HOME/.cache}/sluice/links
most_programs=350 # one run of the gate has about 250
least_free_kib=$((20 * 1024 * 1024))

output=
key=
previous=
for argument; do
  if [[ $previous == -o ]]; then output=$argument; fi
  if [[ $argument == -buildid=* && ! $key ]]; then key=${argument#*=}; fi
  previous=$argument
done
[[ $output && $key && " $* " == *' -buildmode=exe '* ]] || exec "$@"
kept=$cache/${key//\//.}

# It must be a copy, because Go then writes the final build ID into the file.
if cp "$kept" "$output" 2>/dev/null; then
  touch -c "$kept" || true
  exit
fi
"$@"

# keep adds the program to the cache, and removes those that were used least recently.
keep() {
  mkdir -p "$cache" || return
  (($(df -Pk "$cache" | awk 'NR == 2 {print $4}') >= least_free_kib)) || return
  cp "$output" "$kept.$$" || return
  mv "$kept.$$" "$kept" || return
  cd "$cache" || return
  ls -t | tail -n +$((most_programs + 1)) | xargs rm -f --
}
keep 2>/dev/null || true # the program is linked, and the next run links it again
