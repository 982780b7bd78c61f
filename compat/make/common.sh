# shellcheck shell=bash
# Functions shared by the fixture scripts. Each script takes the program as $1 and the output directory as $2.
fen=$(realpath "$1")
mkdir -p "$2"
out=$(realpath "$2")
# shellcheck disable=SC2034 # Read by the scripts that source this file.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cluster=

# Changes to a temporary directory. On exit, stops the script's background processes and removes the directory.
enter_work_directory() {
    work=$(mktemp -d)
    trap 'stop_cluster; jobs -pr | xargs -r kill || true; wait; rm -rf "$work"' EXIT
    cd "$work" || exit
}

# wait_until COMMAND...: retries the command until it succeeds, for at most a minute.
wait_until() {
    local deadline=$((SECONDS + 60))
    until "$@"; do
        if [ $SECONDS -ge $deadline ]; then
            echo "timed out waiting for: $*" >&2
            return 1
        fi
        sleep 0.3
    done
}

# start_cluster PORT [OPTION...]: starts two shards in ./cluster, and waits until they are ready. The options of `fen dev` default to
# three nodes without TLS.
start_cluster() {
    local options=("${@:2}")
    [ $# -gt 1 ] || options=(--nodes 3 --plaintext)
    : >dev.log
    "$fen" dev --data cluster --shards 2 --port "$1" "${options[@]}" >dev.log 2>&1 &
    cluster=$!
    wait_until grep -q 'nodes are up' dev.log
}

stop_cluster() {
    if [ -n "$cluster" ]; then
        # A script that fails may leave nodes frozen.
        pkill -CONT -P "$cluster" || true
        kill -INT "$cluster" && wait "$cluster" || true
    fi
    cluster=
}

# kill_cluster [PROCESS...]: kills `fen dev`, its nodes and these other processes, so that none of them can shut down.
kill_cluster() {
    local nodes
    mapfile -t nodes < <(pgrep -P "$cluster")
    kill -STOP "$cluster" "${nodes[@]}"
    kill -KILL "$cluster" "${nodes[@]}" "$@" 2>/dev/null || true
    wait "$cluster" "$@" 2>/dev/null || true
    cluster=
}

# Prints the id of a customer's first account. The upper 64 bits of an account id are the customer number.
account_of() { printf '0x%x%016x' "$1" 1; }

# Opens bank account 9000 and an account for each of the customers 1 to 6, which fall on both shards. "$@" selects the ledger or cluster.
open_customer_accounts() {
    local customer
    "$fen" account open 9000 --currency CNY --bank --code 1001 "$@" >/dev/null
    for customer in {1..6}; do
        "$fen" account open "$(account_of "$customer")" --currency CNY --code 2001 "$@" >/dev/null
    done
}

# pay_customers ROUND OPTION...: posts a payment to and from each of these customers, with ids and amounts that are unique to the round.
pay_customers() {
    local customer
    for customer in {1..6}; do
        "$fen" pay 9000 "$(account_of "$customer")" "$1$customer.00" --id "$1$customer" "${@:2}" >/dev/null
        "$fen" pay "$(account_of "$customer")" 9000 1.00 --id "${1}0$customer" "${@:2}" >/dev/null
    done
}

# Runs the queries on file descriptor 3 and prints each with its input and output. "$@" selects the ledger or cluster.
record_queries() {
    local line query='' input=''
    while IFS= read -r line <&3; do
        case $line in
        '> '*) input+=${line#??}$'\n' ;;
        *)
            record_query "$query" "$input" "$@"
            query=${line#??} input=''
            ;;
        esac
    done
    record_query "$query" "$input" "$@"
}

# Like `record_queries`, but omits errors and notices, whose wording may change.
record_json() { record_queries "$@" | grep -v '^fen: '; }

record_query() {
    local words
    [ -n "$1" ] || return 0
    read -ra words <<<"$1"
    printf '$ %s\n' "$1"
    printf %s "$2" | sed 's/^/> /'
    printf %s "$2" | "$fen" "${words[@]/#FILES/${files:-}}" "${@:3}" 2>&1 || true
}

# pack NAME PATH...: writes OUT/NAME.tar.xz. The delta filter suits similar 128-byte records. Indexes (incompressible, and rebuilt when
# missing), empty log files and locks are omitted.
pack() {
    tar --sort=name --owner=0 --group=0 --numeric-owner --sparse --exclude=lookup --exclude='journal/*.run' --exclude='spare-*' \
        --exclude=LOCK -cf - "${@:2}" | xz --delta=dist=128 --lzma2=preset=6,dict=64MiB >"$out/$1.tar.xz"
}
