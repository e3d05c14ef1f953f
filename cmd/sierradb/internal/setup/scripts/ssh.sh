# Load this file into bash to work on the cluster's machines. Each function stops at its first failure, and can be
# repeated. You may edit the file: "sierradb setup" then keeps it, and writes any newer version to ssh.sh.new.
# shellcheck shell=bash disable=SC1091,SC2154 # admin.sh sets the variables
. "$(dirname -- "${BASH_SOURCE[0]}")/admin.sh"

# on NODE COMMAND...: runs a command as root. Only this function logs in, so change it for sudo or a jump host.
on() { ssh "root@$1" "$(printf '%q ' "${@:2}")"; }

# each COMMAND...: runs a command on one node after the other.
each() {
	local node
	. "$cluster/admin.sh"
	for node in $nodes; do on "$node" "$@" </dev/null || return; done
}

# refresh: brings the directory and this shell up to date with node.toml, and renews certificates that end soon.
refresh() { sierradb setup "$cluster" && . "$cluster/admin.sh"; }

# push [NODE...]: installs the program and the files, by default on all nodes. It restarts nothing.
push() {
	local node
	refresh || return
	[ -e "$cluster/program" ] || use "$(type -P sierradb)" || return
	local chosen=${*:-$nodes}
	for node in $chosen; do
		on "$node" sh -c 'cat > /usr/local/bin/sierradb.new' <"$cluster/program" &&
			on "$node" sh <"$cluster/$node/install" || return
	done
}

# use PROGRAM: chooses the build of sierradb that push installs from now on.
use() { cp -- "${1:?name a build of sierradb}" "$cluster/program.new" && mv "$cluster/program.new" "$cluster/program"; }

# healthy ADDRESS: waits until a node finds the cluster healthy, and prints its report if it does not.
healthy() {
	local report
	report=$(sierradb status "$1" --wait "${patience:-1h}") || { printf '%s\n' "$report" >&2 && return 1; }
}

# settle: waits until all nodes have joined, and find the cluster healthy.
settle() {
	local address
	. "$cluster/admin.sh"
	for address in $addresses; do healthy "$address" || return; done
}

# start: starts the nodes that don't run, now and at each boot.
start() { each systemctl enable --quiet --now sierradb && settle; }

# roll: restarts one node at a time, each only while the cluster is healthy.
roll() {
	local node
	settle || return
	for node in $nodes; do
		echo "$node: restarting"
		on "$node" systemctl restart sierradb </dev/null && settle || return
	done
}

# retire INDEX: moves all replicas off the node with this index, and removes it from the cluster.
retire() {
	local members
	members=$(db ECLUSTER) || { printf '%s\n' "$members" >&2 && return 1; }
	if ! grep -q "^node ${1:?name the index of a node}:" <<<"$members"; then
		echo "the cluster has no node $1"
		return
	fi
	db ECLUSTER DRAIN "$1" && healthy "${addresses// /,}" && db ECLUSTER REMOVE "$1"
}

# restore NEWDIR [FLAG...]: stops the cluster, and starts it in a new directory with what the archive has. The flags are
# those of "sierradb restore". The old directories stay, and the old cluster goes on if the archive lacks an event.
# accept_loss=yes before the command waives that check, and from=URL names one of several archives.
restore() {
	local new=${1%/} source=${from:-} was_running='' flag node settings=()
	[[ $new =~ ^/var/lib/sierradb/[[:alnum:]][^/]*$ ]] ||
		{ echo "name a new directory such as /var/lib/sierradb/2" >&2 && return 2; }
	shift
	refresh || return
	if [ "$new" = "$data_dir" ] && on "${nodes%% *}" test -e "$new/store.state" </dev/null; then
		echo "$new is the directory of the cluster already, so nothing is restored"
		push && start
		return
	fi
	[ "$source$archive" ] || { echo "node.toml names no archive in backup.to" >&2 && return 1; }
	for node in $nodes; do
		on "$node" test ! -e "$new/store.state" </dev/null ||
			{ echo "$node can't be reached, or has a database in $new: name another directory" >&2 && return 1; }
	done
	if db PING >/dev/null 2>&1; then
		was_running=yes
		[ "${accept_loss:-}" = yes ] || await_point || return
		source=${source:-$(current_archive)}
	fi
	for flag; do
		case $flag in *bucket.count=*) settings=(--set "bucket.count=${flag##*=}") ;; esac
	done
	if ! restore_stopped "${source:-$archive}" "$new" "$@"; then
		echo "the restore has failed, and the cluster stays in $data_dir" >&2
		[ -z "$was_running" ] || for node in $nodes; do on "$node" systemctl start sierradb </dev/null; done
		return 1
	fi
	sierradb setup "$cluster" --set "dir=$new" "${settings[@]}" && push && start
}

# restore_stopped ARCHIVE NEWDIR [FLAG...]: the part of restore that makes the new cluster on the first node.
restore_stopped() {
	local first=${nodes%% *} ends='' proof=(--accept-loss)
	each systemctl stop sierradb || return
	if [ "${accept_loss:-}" != yes ]; then
		ends=$(each sierradb-run stats --ends --dir "$data_dir") || return
		proof=(--ends -)
	fi
	on "$first" sierradb-run restore "${@:3}" "$1" "$2" </dev/null || return
	on "$first" sierradb-run create-cluster --dir "$2" "${settings[@]}" "${proof[@]}" <<<"$ends" && return
	on "$first" rm -r -- "$2" </dev/null # the restore above has made this directory, and no server has used it
	return 1
}

# state FIELD: prints a field of ECLUSTER STATE.
state() { db ECLUSTER STATE | sed -n "/^$1\$/{n;p;}"; }

# await_point: waits until the archive has all events that were appended before the call.
await_point() {
	local began=$SECONDS age
	while sleep 1; do
		age=$(state age_ms)
		if [ "$age" ] && [ "$age" -lt $(((SECONDS - began - 1) * 1000)) ]; then return; fi
		[ $((SECONDS - began)) -lt 120 ] || break
	done
	echo "the archive gets no new point, so the cluster has not been stopped: see 'sierradb status'" >&2
	return 1
}

# current_archive: prints the URL of the archive that the running cluster writes, since the target may have several.
current_archive() {
	local directory target=${archive%%\?*}
	directory=$(state directory) && [ "$directory" ] && printf '%s\n' "${target%/}/$directory${archive#"$target"}"
}
