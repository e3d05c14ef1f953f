# Load this file into bash to get the verbs of "sierradb cluster" as functions that ask no questions, and a few queries.
# You may edit the file: "sierradb setup" then keeps it, and writes any newer version to ssh.sh.new.
# shellcheck shell=bash disable=SC1091,SC2016,SC2154 # admin.sh sets the variables
[ -n "${BASH_VERSION:-}" ] || { echo "ssh.sh needs bash, whereas 'sierradb cluster' works in any shell" >&2 && return 1; }
. "$(dirname -- "${BASH_SOURCE[0]}")/admin.sh"

# on NODE COMMAND...: runs a command as root. All functions log in through this one.
on() {
	local words=("${@:2}") quote="'\\''"
	interruptible ssh "root@$1" "$(printf "'%s' " "${words[@]//\'/$quote}")"
}

# interruptible PROGRAM...: lets Ctrl-C end the caller, too. ssh turns it into an exit code, which looks like an answer.
interruptible() { sh -c 'trap "trap - INT && kill -INT $$" INT && "$@"' sh "$@"; }

# complain TEXT...: prints an error, and fails.
complain() { printf '%s\n' "$*" >&2 && return 1; }

# load_cluster: reads admin.sh again, and refuses inside the directory of another cluster, which is easily taken for
# the one that the functions work on.
load_cluster() {
	if [ -e node.toml ] && [ -e admin.sh ] && [ ! . -ef "$cluster" ]; then
		complain "these functions work on $cluster, but you are in $PWD: load its ssh.sh, or leave it" || return
	fi
	. "$cluster/admin.sh"
}

# run_verb VERB ARGUMENT...: runs "sierradb cluster". It waits for an hour, or as long as patience=5m says.
run_verb() {
	local status=0
	load_cluster || return
	SIERRA_FUNCTIONS=$(declare -f on interruptible) \
		SIERRA_SSH='bash -c '\''eval "$SIERRA_FUNCTIONS"; on "$1" sh -c "$2"'\'' bash' \
		sierradb cluster -C "$cluster" "$1" --patience "${patience:-1h}" "${@:2}" || status=$?
	. "$cluster/admin.sh"
	return "$status"
}

push() { run_verb push "$@"; }
start() { run_verb start; }
roll() { run_verb roll; }
retire() { run_verb retire --yes "$@"; }
cancel_restore() { run_verb cancel --yes && start; }

# restore NEWDIR [FLAG...]: accept_loss=yes before the command means --no-proof, and from=URL means --from.
restore() {
	[ "${accept_loss:-}" != yes ] || set -- --no-proof "$@"
	run_verb restore --yes ${from:+--from "$from"} "$@"
}

# each COMMAND...: runs a command on one node after the other.
each() {
	local node
	load_cluster || return
	for node in $nodes; do on "$node" "$@" </dev/null || return; done
}

# refresh: brings the directory and this shell up to date with node.toml, and renews certificates that end soon.
refresh() { sierradb setup "$cluster" && . "$cluster/admin.sh"; }

# use PROGRAM: chooses the build of sierradb that push installs from now on.
use() { cp -- "${1:?name a build of sierradb}" "$cluster/program.new" && mv "$cluster/program.new" "$cluster/program"; }

# healthy ADDRESSES: waits until the first of these nodes that answers finds the cluster healthy, by default for an hour.
healthy() {
	local report
	report=$(sierradb status "${1// /,}" --wait 15s 2>&1) && return
	echo "waiting up to ${patience:-1h} for $1: ${report##*$'\n'}"
	report=$(sierradb status "${1// /,}" --wait "${patience:-1h}" 2>&1) || complain "$report"
}

# settle: waits until all nodes have joined, and find the cluster healthy.
settle() {
	local address
	. "$cluster/admin.sh"
	for address in $addresses; do healthy "$address" || return; done
}

# await_point: waits until the archive has all events that were appended before the call, for two intervals and a minute.
await_point() {
	local began=$SECONDS age
	while sleep 1 && [ $((SECONDS - began)) -lt $((interval_ms / 500 + 60)) ]; do
		age=$(state age_ms)
		if [ "$age" ] && [ "$age" -lt $(((SECONDS - began - 1) * 1000)) ]; then return; fi
	done
	complain "the archive gets no new point: see 'sierradb status'"
}
