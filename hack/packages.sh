#!/usr/bin/env bash
# Builds or checks the packages for Python and TypeScript. It works on a copy in bin/packages, so the tree stays clean.
#
#   hack/packages.sh build    write the wheel and the npm archive to bin/packages/dist
#   hack/packages.sh lint     lint and type-check the packages, and the drivers of their tests
#   hack/packages.sh python   only install the servers and libraries of the tests in bin/packages/venv
#   hack/packages.sh flood    build the servers of make flood
#   hack/packages.sh speed    measure how fast the Python package reads responses
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
work=$PWD/bin/packages
export PIP_DISABLE_PIP_VERSION_CHECK=1

copy_sources() {
  mkdir -p "$work"
  rm -rf "$work"/{python,typescript/{src,dist}}
  cp -R packages/. "$work"
  npm install --prefix "$work/typescript" --include=dev --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error
  make_venv
}

make_venv() { [[ -x $work/venv/bin/pip ]] || python3 -m venv "$work/venv"; }

install_libraries() { "$work/venv/bin/pip" install -q --no-compile -r test/packages/testdata/requirements.txt; }

build() {
  rm -rf "$work/dist"
  "$work/venv/bin/pip" wheel -q --no-deps --wheel-dir "$work/dist" "$work/python"
  (cd "$work/typescript" && npm pack --loglevel warn --pack-destination "$work/dist")
}

lint() {
  install_libraries
  cp test/packages/testdata/*.py hack/console/testdata/applications/*.py hack/queue/servers/*.py hack/proxies/server/*.py "$work/python/src"
  cp test/packages/testdata/*.ts hack/proxies/server/*.ts "$work/typescript" # the tests compile them against the installed package
  cd "$work/python"
  ../venv/bin/ruff check --no-respect-gitignore src
  ../venv/bin/ruff format --no-respect-gitignore --diff src
  ../venv/bin/mypy --cache-dir ../mypy src
  npm run --prefix ../typescript --silent lint
}

flood() {
  install_libraries
  cp hack/proxies/server/flooded.py "$work/python/src"
  cp hack/proxies/server/flooded.ts "$work/typescript/src"
  cd "$work/typescript"
  npx tsc
  chmod +x dist/flooded.js
}

speed() {
  install_libraries
  PYTHONPATH=$work/python/src "$work/venv/bin/python" test/packages/testdata/speed.py
}

case ${1-} in
  build | lint | flood | speed) copy_sources; "$1" ;;
  python) make_venv; install_libraries ;;
  *) echo "usage: $0 build|lint|python|flood|speed" >&2; exit 2 ;;
esac
