# Load this file into bash to work on the cluster as its admin. "sierradb setup" rewrites it at each run.
cluster=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" >/dev/null && pwd)
nodes={{quote .Nodes}}
addresses={{quote .Addresses}}
any_address={{quote .AnyAddress}} # also with the port that nodes have until their restart
buckets={{quote .Buckets}}
partitions={{quote .Partitions}}
interval_ms={{quote .Interval}}
data_dir={{quote .Dir}}
archive={{quote .Archive}}

# The tools, such as "sierradb status", take their login from these variables.
export SIERRA_USER=admin SIERRA_PASSWORD_FILE="$cluster/admin.password" SIERRA_TLS_CA="$cluster/ca.crt"

# db [-h NODE] COMMAND...: sends a command to the first node that serves, and fails if the node refuses it.
db() {
	local address
	for address in $any_address; do
		if sierradb status --alive "$address" >/dev/null 2>&1 && db_at "$address" PING >/dev/null 2>&1; then break; fi
	done
	db_at "$address" "$@"
}

db_at() {
	local host=${1%:*}
	REDISCLI_AUTH=$(cat "$SIERRA_PASSWORD_FILE") redis-cli -e --tls --cacert "$SIERRA_TLS_CA" --user "$SIERRA_USER" \
		-h "${host//[][]/}" -p "${1##*:}" "${@:2}"
}

# state FIELD: prints a field of ECLUSTER STATE.
state() { db ECLUSTER STATE | sed -n "/^$1\$/{n;p;}"; }

# current_archive: prints the URL of the archive that the running cluster writes, since the target may have several.
current_archive() {
	local directory target=${archive%%\?*}
	directory=$(state directory) && [ "$directory" ] && printf '%s\n' "${target%/}/$directory${archive#"$target"}"
}
