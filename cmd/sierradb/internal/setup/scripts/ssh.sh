# Load this file into bash to work on the cluster's machines. Each function stops at its first failure, and can be
# repeated. You may edit the file: "sierradb setup" then keeps it, and writes any newer version to ssh.sh.new.
# shellcheck shell=bash disable=SC1091,SC2016,SC2154 # admin.sh sets the variables
. "$(dirname -- "${BASH_SOURCE[0]}")/admin.sh"

# on NODE COMMAND...: runs a command as root. Only this function logs in, so change it for sudo or a jump host.
on() {
	local words=("${@:2}") quote="'\\''"
	interruptible ssh "root@$1" "$(printf "'%s' " "${words[@]//\'/$quote}")"
}

# interruptible PROGRAM...: lets Ctrl-C end the caller, too. ssh turns it into an exit code, which looks like an answer.
interruptible() { sh -c 'trap "trap - INT && kill -INT $$" INT && "$@"' sh "$@"; }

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
		on "$node" sh -c 'cat > /usr/local/bin/sierradb.new' <"$cluster/program" ||
			complain "nothing is installed from $node on. If that machine is off, name the others: push NODE..." || return
		on "$node" sh <"$cluster/$node/install" || return
	done
}

# use PROGRAM: chooses the build of sierradb that push installs from now on.
use() { cp -- "${1:?name a build of sierradb}" "$cluster/program.new" && mv "$cluster/program.new" "$cluster/program"; }

# complain TEXT...: prints an error, and fails.
complain() { printf '%s\n' "$*" >&2 && return 1; }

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

# may_start: checks that all machines have the directory of node.toml, and that no restore has locked it.
may_start() {
	local node
	refresh || return
	for node in $nodes; do
		on "$node" sh -c 'grep -qsxF "$0" /etc/sierradb/.installed/dir && test ! -e "$0/superseded"' "$data_dir" </dev/null &&
			continue
		[ $? != 255 ] || complain "$node can't be reached. Start the others with: on NODE systemctl start sierradb" || return
		complain "$node is not ready to run in $data_dir. If a restore was interrupted, repeat it, or run" \
			"cancel_restore. Otherwise run push." || return
	done
}

# start: starts the nodes that don't run, now and at each boot.
start() { may_start && each systemctl enable --quiet --now sierradb && settle; }

# roll: restarts one node at a time, each only while the cluster is healthy. An archive that works must keep working.
roll() {
	local node address has_archive=''
	may_start || return
	[ "$archive" ] && [ "$(state directory)" ] && sierradb status "${any_address// /,}" >/dev/null && has_archive=yes
	for address in $addresses; do
		node=${address%:*}
		healthy "$any_address" || return
		echo "$node: restarting"
		on "${node//[][]/}" systemctl restart sierradb </dev/null && healthy "$address" || return
		[ -z "$has_archive" ] || { await_point && sierradb status "$address" >/dev/null; } ||
			complain "the archive fails since the restart of $node: correct the settings, and repeat push and roll." \
				"If you are moving the archive, just repeat roll." || return
	done
}

# retire INDEX: drains the node with this index, waits for its replicas to move, and removes it from the cluster.
retire() {
	local reply
	[[ ${1:-} =~ ^[0-9]+$ ]] || complain "name the index of a node, as 'sierradb status' shows it" || return
	reply=$(db ECLUSTER) || complain "$reply" || return
	if grep -q "^node $1:" <<<"$reply"; then
		reply=$(db ECLUSTER DRAIN "$1") || complain "$reply" || return
		echo "node $1: moving its replicas"
		healthy "$any_address" || return
	fi
	reply=$(db ECLUSTER REMOVE "$1") || complain "$reply" || return
	echo "the cluster has no node $1 now"
}

# state FIELD: prints a field of ECLUSTER STATE.
state() { db ECLUSTER STATE | sed -n "/^$1\$/{n;p;}"; }

# await_point: waits until the archive has all events that were appended before the call, for two intervals and a minute.
await_point() {
	local began=$SECONDS age
	while sleep 1 && [ $((SECONDS - began)) -lt $((interval_ms / 500 + 60)) ]; do
		age=$(state age_ms)
		if [ "$age" ] && [ "$age" -lt $(((SECONDS - began - 1) * 1000)) ]; then return; fi
	done
	complain "the archive gets no new point: see 'sierradb status'"
}

# current_archive: prints the URL of the archive that the running cluster writes, since the target may have several.
current_archive() {
	local directory target=${archive%%\?*}
	directory=$(state directory) && [ "$directory" ] && printf '%s\n' "${target%/}/$directory${archive#"$target"}"
}

# A restore may be interrupted anywhere, so four files keep its state:
#   OLDDIR/superseded   on each node, from before its stop: systemd does not start a server in this directory
#   NEWDIR.unused       on the first node, until push installs NEWDIR: no server has run there, so it may be deleted
#   .restoring-OLDDIR   here: the cluster has run before the restore, and has written the archive that this file names
#   .previous           here, until the new cluster runs: the directory and the number of buckets before the restore
# The change of dir in node.toml decides for the new directory. Before it, a repeat starts over, and proves again.
restoring() { printf '%s\n' "$cluster/.restoring-${data_dir##*/}"; }

# restore NEWDIR [FLAG...]: stops the cluster, and starts it in a new directory with what the archive has. The flags are
# those of "sierradb restore". The old directories stay, and the old cluster goes on if the archive lacks an event.
# accept_loss=yes before the command waives that check, and from=URL names one of several archives.
restore() {
	local new=${1%/} count flag
	[[ $new =~ ^/var/lib/sierradb/[[:alnum:]][[:alnum:]_-]*$ ]] ||
		complain "name a new directory such as /var/lib/sierradb/2" || return
	shift
	refresh || return
	count=$buckets
	for flag; do
		case $flag in *bucket.count=*) count=${flag##*=} ;; esac
	done
	if [ "$new" = "$data_dir" ]; then
		grep -qsxF -- "$new $*" "$cluster/.restored" && on "${nodes%% *}" test -e "$new/store.state" </dev/null ||
			complain "$new is the directory of the cluster, with $buckets buckets: name a new one." \
				"To give up an interrupted restore, run cancel_restore." || return
		echo "the cluster has been restored to $new already"
	else
		check_restore "$new" "$count" && rm -f "$cluster/.previous" || return
		make_new_cluster "$new" "$count" "$@" || { give_up_restore; return 1; }
		printf '%s\n' "$new $*" >"$cluster/.restored" || return # only this very command counts as a repeat
		printf '%s\n' "$data_dir $buckets" >"$cluster/.previous" || return
		sierradb setup "$cluster" --set "dir=$new" --set "bucket.count=$count" || return
	fi
	rm -f "$cluster"/.restoring-*
	push_first_last && start || complain "repeat the command to finish the restore" || return
	rm -f "$cluster/.previous"
	echo "the cluster runs in $new with $count buckets: start the writers once 'sierradb status' exits with 0"
}

# The first node has the new cluster. After a reboot, it would serve alone if the others were still locked.
# shellcheck disable=SC2086 # one word for each node
push_first_last() { push ${nodes#* } "${nodes%% *}"; }

reach_all() {
	local node
	for node in $nodes; do
		on "$node" true </dev/null ||
			complain "$node can't be reached. If it is lost, keep it off, and take it out of cluster.join." || return
	done
}

# is_unused DIR: checks that no node has run in a directory.
is_unused() { each sh -c 'test ! -e "$0/store.state" || test -e "$0.unused"' "$1"; }

# check_restore NEWDIR BUCKETS: finds what it can before the outage.
check_restore() {
	local before reply
	[ "${from:-}$archive" ] || complain "node.toml names no archive in backup.to" || return
	[[ $2 =~ ^[1-9][0-9]*$ ]] && [ $(($2 % buckets)) = 0 ] && [ "$2" -le "$partitions" ] ||
		complain "bucket.count must be a multiple of $buckets, up to partition.count, which is $partitions" || return
	reach_all || return
	is_unused "$1" || complain "a node has a database in $1: name another directory" || return
	push || return
	[ ! -e "$(restoring)" ] || return 0
	if ! reply=$(db PING 2>&1); then
		[ "${accept_loss:-}" != yes ] && sierradb status --alive "${any_address// /,}" >/dev/null 2>&1 || return 0
		complain "a node runs, but db can't ask it: $reply" || return
	fi
	if [ "${accept_loss:-}" != yes ]; then
		before=$(last_sequences) && await_point || return
		[ "$(last_sequences)" = "$before" ] || complain "events are still being appended: stop the writers" || return
	fi
	printf '%s\n' "$(current_archive)" >"$(restoring)"
}

last_sequences() { seq -f 'EPSEQ %g' 0 $((partitions - 1)) | db; }

# make_new_cluster NEWDIR BUCKETS [FLAG...]: stops and locks the old nodes, and makes the first node of the new cluster.
make_new_cluster() {
	local first=${nodes%% *} source=${from:-$(cat "$(restoring)" 2>/dev/null)} ends='' proof=(--accept-loss)
	each sh -c 'if [ -d "$0" ]; then touch "$0/superseded" && sync "$0"; fi && systemctl stop sierradb' "$data_dir" &&
		discard_unused || return
	if [ "${accept_loss:-}" != yes ]; then
		ends=$(each sierradb-run stats --ends --dir "$data_dir") || return
		proof=(--ends -)
	fi
	on "$first" sh -c '{ [ ! -e "$0" ] || rmdir "$0"; } && touch "$0.unused"' "$1" </dev/null || return
	on "$first" sierradb-run restore "${@:3}" "${source:-$archive}" "$1" </dev/null ||
		complain "to name one of several archives, put from=URL before the command" || return
	on "$first" sierradb-run create-cluster --dir "$1" --set "bucket.count=$2" "${proof[@]}" <<<"$ends" ||
		complain "for --accept-loss, put accept_loss=yes before the command"
}

# discard_unused: ends the tools of an interrupted restore, and deletes what they have made.
discard_unused() {
	each sh -ec 'systemctl stop "sierradb-run-*.service"
		for mark in /var/lib/sierradb/*.unused; do
			[ ! -e "$mark" ] || [ "$mark" = "$0.unused" ] || { rm -rf "${mark%.unused}"; rm "$mark"; }
		done' "$data_dir"
}

unlock() { discard_unused && each rm -f "$data_dir/superseded"; }

give_up_restore() {
	if [ -e "$(restoring)" ]; then
		cancel_restore && complain "the restore has failed, and the old cluster runs again in $data_dir"
	else
		unlock && complain "the restore has failed, and all nodes are stopped: start would run them in $data_dir"
	fi
}

# take_back_dir: puts the previous directory back into node.toml, if an unfinished restore has changed it.
take_back_dir() {
	local old count
	[ -e "$cluster/.previous" ] && read -r old count <"$cluster/.previous" && [ "$old" != "$data_dir" ] || return 0
	is_unused "$data_dir" ||
		complain "it is too late to cancel, because $data_dir may have new events: repeat the restore to finish it." \
			"The old directories stay." || return
	each systemctl stop sierradb && sierradb setup "$cluster" --set "dir=$old" --set "bucket.count=$count" && refresh
}

# cancel_restore: gives up an interrupted restore, and starts the old cluster.
# push comes before unlock, because it refuses an outdated copy of the cluster's directory.
cancel_restore() {
	refresh && reach_all && take_back_dir && push_first_last && unlock &&
		rm -f "$cluster"/.restoring-* "$cluster/.previous" && start && echo "the cluster runs in $data_dir"
}
