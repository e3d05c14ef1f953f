package faults

import "strings"

// interrupt defines a function that runs "sierradb cluster", and kills it in place of the first login whose command
// line matches a pattern. It then prints "interrupted". The package cluster enumerates such faults on fake machines.
const interrupt = `interrupt_at() {
  local login='login() { case $2 in '$1') echo interrupted >&2; kill -KILL $PPID ;; *) ssh "$@" ;; esac; }; login'
  SIERRA_SSH=$login "${@:2}" || true
}
`

// rollMistakes rolls wrong settings in as far as they get, and then the right ones.
func (o *operator) rollMistakes() {
	o.do("cp node.toml ../right.toml")
	o.do("sierradb setup . --set network.client_address=127.0.0.1:9090 && push")
	o.wantFailure("roll --patience 1s", "after waiting for 1s")
	o.do("sierradb setup . --set network.client_address=:6380 && push && roll")
	o.do("cp ../right.toml node.toml && push && roll")
	o.wantEvents(3)

	awaitOutput(o.t, o.Shell, "sierradb status db1", func(report string) bool {
		return strings.Contains(report, "verdict: healthy")
	})
	out := o.do("sed -i s/s3.example.com/s3.example.com:444/ node.toml && push && ! roll")
	if !strings.Contains(out, "the archive fails since") || strings.Contains(out, "db3: restarting") {
		o.t.Fatalf("a roll with a wrong endpoint prints\n%s", out)
	}
	o.do("cp ../right.toml node.toml && push && roll")
	o.wantEvents(3)
}

// archiveInDirectory needs the sandbox of a real systemd. The machines share no directory, so only one node is asked.
func (o *operator) archiveInDirectory() {
	const archive = "'/srv/the archive'"
	o.do("on db1 install -d -o sierradb " + archive + " && sierradb setup . --set backup.to=" + archive +
		" && push db1")
	o.do(`on db1 systemctl restart sierradb`)
	o.do(`on db1 sh -c 'nsenter -t $(systemctl show -P MainPID sierradb) -m touch "$0/written"' ` + archive)
}

// interruptTool leaves a tool that waits for its input, which only systemd can stop. A restore must end it.
func (o *operator) interruptTool() {
	const units = "on db1 systemctl list-units --no-legend 'sierradb-run-*'"
	o.do("on db1 mkfifo -m 644 /run/never && { on db1 sierradb-run config --config /run/never > /dev/null 2>&1 & }")
	awaitOutput(o.t, o.Shell, units, func(list string) bool { return strings.Contains(list, "running") })
	o.do(`interrupt_at "*'stats'*" sierradb cluster restore /var/lib/sierradb/5; wait $! || true`)
	if left := o.do(units); left != "" {
		o.t.Fatalf("the tool still runs: %s", left)
	}
	o.do("sierradb cluster cancel && start")
	o.wantEvents(3)
}

// missRestore keeps db3 off during a restore, and then starts it in its old directory.
func (o *operator) missRestore() {
	o.do("on db3 systemctl stop sierradb && sierradb setup . --set cluster.join=db1,db2")
	o.do("sierradb cluster restore /var/lib/sierradb/5 && on db3 systemctl start sierradb")
	o.wantFailure("sierradb setup . db3 && sierradb cluster push", "run 'sierradb cluster push db3'")
	o.do(commandsWith(o.t, "backup-and-restore.md", "push db3"))
	o.do("sierradb cluster clean /var/lib/sierradb/4 && each test ! -e /var/lib/sierradb/4")
	o.wantEvents(3)
}
