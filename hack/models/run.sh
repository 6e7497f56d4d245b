#!/usr/bin/env bash
# Drives the SDKs of OpenAI and Anthropic, and forms for Go, Flask and Django, through a real Envoy, with ext_proc and with
# the module. Queries also go through nginx. It installs the libraries in bin/models, and needs Python 3.15 with pip. ENVOY_VERSION selects another Envoy.
#
#   hack/models/run.sh               lints and type-checks the tests, and runs them all
#   hack/models/run.sh module        only runs those of one stage: ext_proc, module, cookbook, nginx, shares-ext_proc, shares-module, flood-ext_proc or flood-module
#   hack/models/run.sh -k socket     only runs the tests with this text in their name; you may repeat -k
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
root=$(cd ../.. && pwd)
out=$root/bin/models

if [[ ${1-} == --help || ${1-} == -h ]]; then
  sed -n '2,7s/^# \{0,1\}//p' run.sh
  exit 0
fi

versions=$(cat requirements.txt && python3 --version)
if [[ $versions != "$(cat "$out/versions" 2>/dev/null)" ]]; then
  rm -rf "$out"
  PIP_ROOT_USER_ACTION=ignore python3 -m pip install -q --disable-pip-version-check --no-deps --no-compile \
    --target "$out/python" -r requirements.txt
  printf '%s\n' "$versions" >"$out/versions"
fi

export NO_PROXY=127.0.0.1 no_proxy=127.0.0.1 # the SDKs would use a proxy of the environment
export PYTHONPATH=$out/python PYTHONPYCACHEPREFIX=$out/cache
ENVOY=$(../proxies/install.sh envoy)
NGINX=$(../proxies/install.sh nginx)
ENVOY_DYNAMIC_MODULES_SEARCH_PATH=$root/bin/module/$(go env GOARCH)
go build -o "$root/bin/local/loginserver" ./loginserver
export ENVOY NGINX ENVOY_DYNAMIC_MODULES_SEARCH_PATH
if (($#)); then exec python3 main.py "$@"; fi

"$out/python/bin/ruff" check --quiet --no-cache --isolated --line-length 110 --target-version py315 --select E,F,W,B,I,UP,SIM .
python3 -m mypy --strict --python-version 3.15 --cache-dir "$out/mypy" --no-error-summary . &
status=0
python3 main.py || status=$?
wait $!
exit $status
