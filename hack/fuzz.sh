#!/usr/bin/env bash
# Runs every fuzz target of the module for a time.
#
#   hack/fuzz.sh 10s          all targets; the time is written as for `go test -fuzztime`
#   hack/fuzz.sh 10s main     only the targets of packages that differ from a revision
#   hack/fuzz.sh 10s main 8   at most 8 of those; each commit selects others
#
# A crash leaves its input in the package's testdata/fuzz: commit it with the fix.
set -euo pipefail

if [[ "${1:-}" == --help || "${1:-}" == -h ]]; then
  sed -n '2,8s/^# \{0,1\}//p' "$0"
  exit 0
fi

cd "$(dirname "${BASH_SOURCE[0]}")/.."
commit=$(git rev-parse HEAD 2>/dev/null || true)
grep -rEo --exclude-dir=bin --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' . | while IFS=: read -r file func; do
  if [[ ${2-} ]] && git diff --quiet "$2" -- ":(glob)$(dirname "$file")/*.go"; then continue; fi
  echo "$(git hash-object --stdin <<<"$commit $file $func") $file:$func"
done | sort | sed -n "1,${3:-\$}s/^[^ ]* //p" | sort | while IFS=: read -r file func; do
  target=${func#func }
  printf '%s %s\n' "$(dirname "$file")" "$target"
  cgo=$(go env CGO_ENABLED)
  if compgen -G "$(dirname "$file")/*.c" >/dev/null; then cgo=1; fi # the Envoy module
  # Minimizing an input that reaches new code may take all the time by default.
  CGO_ENABLED=$cgo go test -run '^$' -fuzz "^$target\$" -fuzztime "${1:-10s}" -fuzzminimizetime 1s "$(dirname "$file")" </dev/null
done
