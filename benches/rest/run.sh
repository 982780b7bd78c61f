#!/usr/bin/env bash
# Measures JSON transfers over REST: three replicas on loopback, 32 connections to the leader. Needs wrk and curl.
#
#     benches/rest/run.sh FEN TRANSFERS_PER_REQUEST [SECONDS]
set -euo pipefail
fen=$1 batch_size=$2 seconds=${3:-30} port=${PORT:-7601}
data=$(mktemp -d)
"$fen" dev --data "$data/cluster" --port "$port" --plaintext >"$data/log" 2>&1 &
cluster=$!
trap 'kill -INT "$cluster"; wait "$cluster" || true; rm -rf "$data"' EXIT

accounts=$(seq -f '{"id":"%.0f","ledger":156,"code":1}' 10000)
for half in "head -n 5000" "tail -n 5000"; do
    echo "{\"events\":[$($half <<<"$accounts" | paste -sd,)]}" >"$data/accounts.json"
    curl --silent --show-error --fail --retry 30 --retry-delay 1 --retry-all-errors --output /dev/null \
        --data-binary "@$data/accounts.json" "http://127.0.0.1:$port/v1/accounts" 2>>"$data/log"
done

# Prints the CPU time of the node processes in clock ticks.
server_ticks() {
    for node in $(pgrep -P "$cluster"); do cat "/proc/$node/stat"; done | awk '{ ticks += $14 + $15 } END { print ticks }'
}

before=$(server_ticks)
result=$(wrk --threads 1 --connections 32 --duration "$seconds" --script "$(dirname "$0")/transfers.lua" \
    "http://127.0.0.1:$((port + ${NODE:-1} - 1))" -- "$batch_size" | grep '^result')
# Background work counts too.
sleep 2
ticks=$(($(server_ticks) - before))
read -r _ created failed duration_us p99_us <<<"$result"
if ((failed > 0 || created == 0)); then
    echo "$failed transfers or requests failed" >&2
    exit 1
fi
"$fen" verify --endpoint "127.0.0.1:$port" >/dev/null
awk -v created="$created" -v duration="$duration_us" -v p99="$p99_us" -v cpu="$((ticks * 1000000 / $(getconf CLK_TCK)))" \
    'BEGIN { printf "%.0f transfers/s, %.1f us of server CPU each, p99 %.1f ms\n", created / duration * 1e6, cpu / created, p99 / 1e3 }'
