#!/usr/bin/env bash
# Saves what the programs of a release store, as test data that all later releases must open.
#
#   test/storage/testdata/save.sh 0.10 ENFORCER PLUGIN [POSTGRES_URL]
#
# It writes 0.10.zip into this folder, with three volumes, the journal of a guest, a backup, and a volume with credits.
# With the URL of an empty database, it also writes a dump for the tests of package dbsync.
# It needs curl, jq, zip and pg_dump, and the ports 28401 to 28434. Never change the files afterwards.
set -euo pipefail
release=$1 enforcer=$(realpath "$2") plugin=$(realpath "$3") database=${4-}
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
work=$(mktemp -d)
trap 'stop; rm -rf "$work"' EXIT
cd "$work"

# start NUMBER FLAG... starts an enforcer.
start() {
  "$enforcer" --node-name "node-$(($1 - 1))" --http-listen "127.0.0.1:2840$1" --rls-listen "127.0.0.1:2841$1" \
    --admin-listen "127.0.0.1:2842$1" --gossip-listen "127.0.0.1:2843$1" "${@:2}" 2>>log &
}

# shellcheck disable=SC2046 # a list of numbers
stop() { kill $(jobs -p) 2>/dev/null || true; wait; }

call() { curl -fsS --retry 30 --retry-delay 1 --retry-connrefused "$@"; }
await_ready() { for number; do call -o /dev/null "http://127.0.0.1:2842$number/readyz" 2>/dev/null; done; }

# post NUMBER PATH BODY calls the HTTP API of an enforcer.
post() { call -d "$3" "http://127.0.0.1:2840$1/v1/$2"; }

# Enforcers write at least once a second, and copy their counts to each other sooner.
await_writes() { sleep 3; }

# Guests have no tables, so credits get an enforcer of their own.
save_credits() {
  start 1 --policies "$here/credits.yaml" --table "shop/customers=$here/credits.csv" --storage saved/credits/node-0
  await_ready 1
  for cost in 10 33; do post 1 check/web '{"headers": {"x-api-key": "alice"}, "cost": '$cost'}' >/dev/null; done
  stop
}

save_files() {
  local peers=127.0.0.1:28431,127.0.0.1:28432,127.0.0.1:28433
  mkdir saved
  for number in 1 2 3; do start $number --peers $peers --policies "$here/volumes.yaml" --storage "saved/volumes/node-$((number - 1))"; done
  await_ready 1 2 3
  start 4 --peers $peers --policies-from-peers --journal saved/journal
  await_ready 4
  await_writes
  for number in 1 2 3; do
    for client in window exact-window bucket exact-bucket sliding budget local; do
      post $number check/web '{"headers": {"x-api-key": "'$client'"}, "cost": 11}' >/dev/null
    done
    post $number reserve/web '{"headers": {"x-api-key": "slots"}, "timeout": "1h"}' >/dev/null
  done
  post 1 reserve/web '{"headers": {"x-api-key": "budget"}, "cost": 400, "timeout": "1h"}' | jq -j .hold >saved/hold
  await_writes
  "$plugin" backup saved/usage.backup --enforcer http://127.0.0.1:28421,http://127.0.0.1:28422,http://127.0.0.1:28423 || echo "$release has no backups"
  # shellcheck disable=SC2046 # a list of numbers
  kill -KILL $(jobs -p)
  wait
  save_credits
  date -u +%FT%TZ | tr -d '\n' >saved/time
  (cd saved && zip -qrX - .) >"$here/$release.zip"
}

save_database() {
  start 1 --policies "$here/database.yaml" --postgres-url "$database" --postgres-pool eu
  await_ready 1
  await_writes
  start 2 --policies "$here/database.yaml" --postgres-url "$database" --postgres-pool us
  await_ready 2
  await_writes
  for domain in pool global; do
    post 1 check/$domain '{"path": "/alice", "cost": 30}' >/dev/null
    post 2 check/$domain '{"path": "/alice", "cost": 12}' >/dev/null
  done
  post 2 check/global '{"path": "/bob", "cost": 5}' >/dev/null
  await_writes
  "$plugin" keys reset global global -n shop --key /bob --enforcer http://127.0.0.1:28422
  post 2 check/global '{"path": "/bob", "cost": 1}' >/dev/null
  printf 'key,plan\nalice,gold\n' >customers.csv
  "$plugin" table load shop/customers customers.csv --postgres-url "$database" || echo "$release has no tables"
  await_writes
  stop
  {
    date -u '+-- %FT%TZ'
    pg_dump --inserts --no-owner --no-privileges --no-comments --schema sluice "$database" | grep -v -e '^--' -e '^[\]' -e '^$' -e 'set_config(.search_path'
  } >"$here/../../../enforcer/internal/storage/dbsync/testdata/$release.sql"
}

save_files
if [[ $database ]]; then save_database; fi
