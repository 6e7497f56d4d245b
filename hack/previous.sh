#!/usr/bin/env bash
# Builds the images, install.yaml, the chart and the samples of an earlier revision, with its own
# sources and Makefile.
#
#   hack/previous.sh 95df8173
#
# Standard output has only the path of the folder.
set -euo pipefail

if [[ $# != 1 || $1 == -* ]]; then
  sed -n '2,7s/^# \{0,1\}//p' "$0"
  exit 0
fi

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$root"
revision=$(git rev-parse --quiet --verify "$1^{commit}") || {
  echo "previous: this clone has no $1: run git fetch --unshallow, or name another revision" >&2
  exit 1
}
out=$root/bin/previous/${revision:0:7}
if [[ ! -d $out ]]; then
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  git archive "$revision" | tar -x -C "$sources"
  KUBEBUILDER_ASSETS=$(hack/kube/build.sh)
  export KUBEBUILDER_ASSETS
  mkdir -p "$sources/bin"
  make -C "$sources" install-yaml images VERSION="previous-${revision:0:12}" REVISION="$revision" REGISTRY= \
    IMAGES="--platforms=linux/$(go env GOARCH)" >&2
  "$KUBEBUILDER_ASSETS/kubectl" kustomize "$sources/config/samples" >"$sources/bin/samples.yaml"
  mv "$sources/charts/sluice" "$sources/bin/chart"
  mkdir -p "$root/bin/previous"
  mv "$sources/bin" "$out"
fi
echo "$out"
