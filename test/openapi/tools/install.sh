#!/usr/bin/env bash
# Installs the checkers for the examples of docs/http.md in bin/http-examples, and prints that folder.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
out=$(cd ../../.. && pwd)/bin/http-examples

versions=$(cat requirements.txt package.json && python3 --version)
if [[ $versions != "$(cat "$out/versions" 2>/dev/null)" ]]; then
  rm -rf "$out"
  mkdir -p "$out"
  cp package.json "$out"
  npm install --prefix "$out" --include=dev --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2 &
  npm=$!
  status=0
  PIP_ROOT_USER_ACTION=ignore python3 -m pip install -q --disable-pip-version-check --no-deps --no-compile \
    --target "$out/python" -r requirements.txt >&2 || status=$?
  wait $npm
  ((status == 0))
  printf '%s\n' "$versions" >"$out/versions"
fi
printf '%s\n' "$out"
