#!/bin/sh
# The operations of "sierradb cluster" on one machine: OPERATION TOKEN ARGUMENT... Each call sends this script, because
# the machine may have another release of the program, or none.
#
# TOKEN is the first line of the plan that the caller has seen here, or empty. No change is made once that line differs,
# so a run that has written its own plan has ended all earlier runs, also their calls that arrive late.
PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin

etc=/etc/sierradb
installed=$etc/.installed
disk=/var/lib/sierradb
program=/usr/local/bin/sierradb
drop_ins=/etc/systemd/system/sierradb.service.d
locks=/run/sierradb-cluster

fail() { printf '%s\n' "$*" >&2 && exit 1; }

# service ARGUMENT...: nothing that systemctl starts may inherit a lock.
service() { systemctl "$@" 7>&- 8>&-; }

# current prints the directory of the server. A machine that was installed by hand uses the disk itself.
#
# The script install records a new directory after it has replaced the settings, and a power cut may come between. So
# the settings count if that script may have left the recorded directory. Otherwise they were edited by hand.
current() {
	[ -e "$installed/dir" ] || [ -e "$etc/sierradb.toml" ] || return 0
	recorded=$(cat "$installed/dir" 2>/dev/null) || recorded=$disk
	named=$(sed -nE "s/$dir_line/\\1/p" "$etc/sierradb.toml" 2>/dev/null) || true
	if [ -e "$recorded/store.state" ] && [ ! -e "$recorded/superseded" ]; then named=; fi
	echo "${named:-$recorded}"
}
dir_line="^[[:space:]]*dir[[:space:]]*=[[:space:]]*[\"']([^\"']+).*"

has_checksum() { [ -e "$1" ] && [ "$(sha256sum <"$1")" = "$2  -" ]; }

# The operator may have reset the assertion in a later drop-in.
needs_mount() { grep -hs '^AssertPathIsMountPoint=' "$drop_ins"/*.conf | tail -n 1 | grep -q "=$disk\$"; }

do_look() { # PATH...: further directories to describe
	state=$(service is-active sierradb) || [ "$state" ] || fail "systemd does not answer"
	echo "state $state"
	echo "dir $(current)"
	! needs_mount || mountpoint -q "$disk" || echo unmounted
	for path in "$(current)" "$disk"/* "$@"; do
		[ ! -e "$path/store.state" ] || echo "store $path"
		[ ! -e "$path/superseded" ] || echo "locked $path"
		[ -z "$(ls -A "$path" 2>/dev/null)" ] || echo "used $path"
	done
	for file in "$installed/sierradb.toml" "$installed/revisions" "$installed/restore" "$etc/users"; do
		[ ! -e "$file" ] || echo "${file##*/} $(base64 -w 0 "$file")"
	done
	sha256sum "$etc"/* "$program" 2>/dev/null | sed 's|^|checksum |; s|  .*/| |'
	echo "program $("$program" version 2>/dev/null)"
	# A machine that was installed by hand has no revisions, so only its secret tells to which cluster it belongs.
	[ -e "$installed/revisions" ] || [ ! -e "$etc/cluster.secret" ] ||
		echo "revisions $(sha256sum <"$etc/cluster.secret" | sed 's/ .*/ cluster.secret/; s/^/file /' | base64 -w 0)"
}

# do_room prints in KiB the size of the disk, its free space, and what two directories take. 0 stands for unknown.
do_room() { # OLD NEW
	for path in "$2" "$disk" "${disk%/*}"; do [ ! -d "$path" ] || break; done
	read -r _ size _ free _ <<-END || true
		$(df -Pk "$path" 2>/dev/null | sed 1d)
	END
	echo "${size:-0} ${free:-0} $(taken_by "$1/buckets") $(taken_by "$2")"
}

taken_by() { { du -sk "$1/" 2>/dev/null | cut -f 1 && echo 0; } | head -n 1; }

do_download() { cat "$program"; }

do_upload() { # CHECKSUM
	cat >"$program.upload"
	has_checksum "$program.upload" "$1" || fail "the program has not arrived whole"
	mv "$program.upload" "$program.new"
}

do_install() { # CHECKSUM of the program; the script install is on standard input
	if has_checksum "$program" "$1"; then
		rm -f "$program.new"
	elif ! has_checksum "$program.new" "$1"; then
		cat >/dev/null
		echo "needs the program"
		return
	fi
	SIERRA_HAS_LOCK=yes sh
}

do_service() { service "$@" sierradb; }

# Without -f, the sync of Ubuntu 26.04 syncs all file systems, and so waits for an archive whose mount hangs.
do_note() { # LINE... of the new plan
	[ -d "$installed" ] || mkdir -m 700 "$installed"
	printf '%s\n' "$@" >"$installed/restore.part"
	sync -f "$installed/restore.part"
	mv "$installed/restore.part" "$installed/restore"
	sync -f "$installed"
}

# The unit asserts that the directory has no such file, so the server stays stopped also after a reboot.
do_lock() { # DIR
	[ -d "$1" ] || install -d -m 700 -o sierradb -g sierradb "$1"
	touch "$1/superseded"
	sync -f "$1"
	service stop sierradb
}

do_unlock() { rm -f "$1/superseded" && { [ ! -d "$1" ] || sync -f "$1"; }; } # DIR

# A tool may run for hours, so it holds only the lock for which discard waits.
do_tool() {
	flock -s 7
	exec 8>&-
	sierradb-run "$@"
}

do_discard() { # DIR of an unfinished restore
	[ "$1" != "$(current)" ] && [ ! -e "$1/superseded" ] || fail "a server may have used $1, so it stays"
	service stop 'sierradb-run-*.service'
	until flock -w 1 7; do service stop 'sierradb-run-*.service'; done
	[ ! -d "$1" ] || find "$1/" -mindepth 1 -delete
	rmdir "$1" 2>/dev/null || true # it may be missing, or a mount point
}

# The mark goes last, so that a repeat is accepted.
do_delete() { # DIR that a restore has replaced
	case $(current)/ in "$1"/*) fail "the server uses $1" ;; esac
	[ -e "$1/superseded" ] || fail "no restore has replaced $1"
	rm -f "$1/store.state"
	(cd "$1" && find . -xdev -mindepth 1 ! -path ./superseded -delete)
	rm "$1/superseded"
	rmdir "$1" 2>/dev/null || true # it may be a link, or a mount point
}

echo "begin of the operation"
(
	set -eu
	operation=$1 token=$2
	shift 2
	# peek is the look of status, which must not wait for another operation.
	[ "$operation" != peek ] || { do_look "$@"; exit; }
	exec 7>"$locks-tools.lock" 8>"$locks.lock"
	flock -w 300 8 || fail "another operation has been running for five minutes: see 'systemctl list-jobs'"
	[ "$operation" = look ] || [ "$token" = "$(head -n 1 "$installed/restore" 2>/dev/null)" ] ||
		fail "another run of restore or cancel has taken over: let that one finish"
	"do_$operation" "$@"
)
printf '\nend of the operation: %s\n' $?
