package cli

import (
	"runtime"
	"strings"
	"testing"

	"sierradb/internal/testkit/testenv"
)

// TestCluster_Mistakes wants each refused before any login.
func TestCluster_Mistakes(t *testing.T) {
	at(t)
	t.Setenv("SIERRA_SSH", "echo logged in >&2; false")
	runWith(nil, "setup", "production", "db1", "db2")
	f := func(code int, says, line string) {
		t.Helper()
		r := runWith(nil, strings.Fields("cluster -C production "+line)...)
		if r.code != code || !strings.Contains(r.stderr, says) || strings.Contains(r.stderr, "hunter2") ||
			strings.Contains(r.stderr, "logged in") {
			t.Errorf("%s: %+v, want code %d and %q", line, r, code, says)
		}
	}
	const restore = "restore /var/lib/sierradb/2 "
	f(2, "expected one of the verbs", "")
	f(2, "did you mean restore", "restor")
	f(2, "roll takes no arguments", "roll db1")
	f(2, "unknown flag: --program", "roll --program sierradb")
	f(2, "unknown flag: --program", "--program sierradb roll")
	f(2, "clean takes one directory", "clean 1")
	f(2, "on takes a machine and a command", "on db1")
	f(2, "restore takes one new directory", "restore /var/lib/sierradb/../2")
	f(2, "did you mean --undo-since", restore+"--undo-sinse 1772375400000")
	f(2, "zone", restore+"--undo-since 2026-03-01T14:30 --undo-prefix order-")
	f(2, "needs --undo-prefix", restore+"--undo-since 2026-03-01T14:30:00Z")
	f(2, "add --no-proof", restore+"--before 550e8400-e29b-41d4-a716-446655440000")
	f(2, "can change no other setting", restore+"--set partition.count=8")
	f(2, "unknown flag: --check", restore+"--check")
	f(2, "must have no keys", restore+"--from s3://key:hunter2@events/production")
	f(2, "--from is empty", restore+"--from=")
	f(2, "--program is empty", "push --program=")
	f(2, "--directory is empty", "--directory= clean /var/lib/sierradb/1 --yes")
	f(2, "--directory is empty", "roll --directory=")
	f(2, "--directory is empty", restore+"--directory=")
	f(1, "is no directory of a cluster", "start -C .")
	f(1, "is no directory of a cluster", "status --all -C . --wait 1s")
	f(1, "is no directory of a cluster", "status --directory=.")
	f(2, "--directory is empty", "status --directory=")
	f(2, "needs an argument", "status -C")
	f(2, "did you mean --wait", "status -C production --wiat 1s")
	f(1, "db3 is no machine of", "on db3 true")
	f(1, "db3 is not in cluster.join", "push db3")
	f(1, "--program: ", "push --program missing")
	wantRun(t, 2, "push has got an empty name", "cluster", "-C", "production", "push", "")
}

func TestCluster_On(t *testing.T) {
	if runtime.GOOS == "windows" {
		testenv.Missing(t, "this test needs sh")
	}
	at(t)
	runWith(nil, "setup", ".", "db1")
	// The login is this machine, with a user other than root, and a sudo that only says that it was called.
	t.Setenv("SIERRA_SSH", `login() {
  mkdir -p bin && echo 'echo 1000' > bin/id && echo 'echo sudo $1; shift; exec "$@"' > bin/sudo && chmod +x bin/*
  echo "$1" && PATH=$PWD/bin:$PATH sh -c "$2"
}; login`)
	r := runWith(nil, "cluster", "on", "DB1", "sh", "-c", `echo "$0"; exit 7`, "it's $HOME")
	if r.code != 7 || r.stdout != "db1\nsudo -n\nit's $HOME\n" {
		t.Errorf("%+v", r)
	}
}
