package cli

import (
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// TestProblems wants all mistakes of all sources at once, one a line.
func TestProblems(t *testing.T) {
	bad, err := os.ReadFile("testdata/problems.toml")
	if err != nil {
		t.Fatal(err)
	}
	at(t, "bad.toml", string(bad))
	got := runWith([]string{"SIERRADB_SCAN_COUNT=", "SIERRADB_BUCKET_CUONT=3", "SIERRADB_CLIENT_PORT=9090"},
		"-c", "bad.toml", "--set", "foo=1", "--set", "client_address=3", "-n", "x", "--mdns", "yes")
	if got.code != cmdline.ExitError || got.stdout != "" {
		t.Errorf("exit code %d, want %d; stdout %q", got.code, cmdline.ExitError, got.stdout)
	}
	golden(t, "testdata/problems.txt", got.stderr)
}

func TestProblem(t *testing.T) {
	f := func(file, want string, args ...string) {
		t.Helper()
		at(t, "sierradb.toml", file)
		got := runWith(nil, append(args, "config")...)
		if got.code != cmdline.ExitError || got.stderr != want+"\n" {
			t.Errorf("%q, %q: exit code %d,\n got %s\nwant %s", file, args, got.code, got.stderr, want)
		}
	}
	// What TOML itself refuses.
	f(`dir = "abc`, "sierradb.toml:1:10: unterminated basic string")
	f("dir = 'a'\ndir = 'b'", "sierradb.toml:2:1: key dir is already defined")
	f("scan.count = 99999999999999999999",
		"sierradb.toml:1:14: decimal number is too large to fit in a 64-bit signed integer")
	f("[scan]\ncount = 1\n[scan]\n", "sierradb.toml:3:2: table scan already exists")
	f("[scan", "sierradb.toml:1:5: expected ']' to close table name")
	f("x = "+strings.Repeat("[", fileMax-8),
		"sierradb.toml:1:10005: arrays and inline tables are nested more than the maximum of 10000 levels deep")

	// Tables and values in each other's place.
	f("scan = 4", "sierradb.toml:1:1: scan is a section with keys such as scan.count, not a key")
	f("scan.count.x = 4", "sierradb.toml:1:1: scan.count must be an integer of 1 to 1000000; got a table")
	f("[scan.count]\nx = 4\ny = 5", "sierradb.toml:1:2: scan.count must be an integer of 1 to 1000000; got a table")
	f("[[scan]]\ncount = 4", "sierradb.toml:1:3: scan is a section with keys such as scan.count, not a key")
	f("scan = {count = 4, cuont = 5}", "sierradb.toml:1:20: unknown key scan.cuont; did you mean scan.count?")
	f("dir = ['a']", "sierradb.toml:1:1: dir must be a text that is not empty; got an array")
	f(`"" = 4`, `sierradb.toml:1:1: unknown key ""; 'sierradb help config' lists all keys`)
	f(`sync."a b".c = 4`, `sierradb.toml:1:1: unknown key sync."a b".c; 'sierradb help config' lists all keys`)

	// Long and strange names stay one line.
	f(`"a\nb" = 4`, `sierradb.toml:1:1: unknown key "a\u000Ab"; 'sierradb help config' lists all keys`)
	f("", `--set: unknown key "a\u000Ab"; 'sierradb help config' lists all keys`, "--set", "a\nb=1")
	f("log.level = '"+strings.Repeat("x", 1000)+"'",
		`sierradb.toml:1:13: log.level must be one of debug, info, warn, error; got the string "`+strings.Repeat("x",
			99)+"...")

	// Values that don't go together.
	f("bucket.count = 64", "sierradb.toml:1:16: partition.count (32) must be at least bucket.count (64)")
	f("", "--set: limits.bulk_bytes (128MiB) must be at most limits.command_bytes (64MiB)", "--set",
		"limits.bulk_bytes=128MiB")
	f("limits.memory = 1", "sierradb.toml:1:17: limits.memory must be 0 or at least 256MiB, got 1B")
	f("", "--node-count: node.count must be an integer of 1 to 1024; got \"1025\"", "--node-count", "1025")
	f("", "--node-index: node.index must be below node.count (1), got 1", "-i", "1")
	f("", "--node-index: node.index must be below node.count (3), got 3", "-i", "3", "-n", "3", "--join", "db1")
	f("node.join_beyond_count = true", "--node-index: node.index must be below node.count (3), got 3",
		"-i", "3", "-n", "3")
	f("[cluster]\njoin = 'db1:7100'", "--node-index: node.index is 3 without node.count: leave it out, and the cluster "+
		"gives this node an index; or set node.count (--node-count) as the others do", "-i", "3")
	f("replication.factor = 2", "sierradb.toml:1:22: replication.factor must be 1, 3 or 5, got 2", "-n", "3")
	f("replication.factor = 7", "sierradb.toml:1:22: replication.factor must be 1, 3 or 5, got 7", "-n", "12")
	f("", "--users: "+errOpenCluster.Error(), "--users", "users", "--join", "db1")

	f("", `--join: cluster.join must be host:port of other nodes, such as "db1:7100,db2:7100"; got "db1:7100,db2:x" (address "db2:x": expected a port of 1 to 65535)`,
		"--node-count", "3", "--join", "db1:7100,db2:x")

	f("cluster.tls_cert = 'a.pem'\ncluster.tls_ca = 'a.pem'",
		"sierradb.toml:1:20: cluster.tls_cert needs cluster.tls_key and cluster.tls_ca, too", "--node-count", "3")

	// What is no UTF-8, and paths that a shell should have changed.
	f("# Gr\xf6\xdfe\ndir = 'B\xfccher'", `sierradb.toml:2:7: dir must be a text that is not empty; got the string "B�cher" (it has a character that is not UTF-8: save the file in that encoding)`)
	f("", `--dir: dir must be a text that is not empty; got "$HOME/data" (no shell has expanded $HOME: write the whole path)`, "--dir", "$HOME/data")
	f("", `--dir: dir must be a text that is not empty; got "~me/data" (no shell has expanded the ~: write the whole path)`, "--dir=~me/data")
	f("", `--dir: dir must be a text that is not empty; got "file:///data" (a path is expected, not a URL)`,
		"--dir=file:///data")
	f(`dir = "C:\new"`, `sierradb.toml:1:7: dir must be a text that is not empty; got the string "C:\new" (it contains a control character; in TOML, a path with backslashes has single quotes: 'C:\new')`)

	// A wrong value is a problem even when a stronger source overrides it.
	f("scan.count = 0", "sierradb.toml:1:14: scan.count must be an integer of 1 to 1000000; got 0",
		"--set", "scan.count=4")

	// Files.
	f("", "nope.toml: read the configuration file: no such file or directory", "-c", "nope.toml")
	f("", ".: read the configuration file: is a directory", "-c", ".")
	f(strings.Repeat("#", fileMax+1), "sierradb.toml: read the configuration file: it is larger than 64KiB")
}

func TestEnv_Kubernetes(t *testing.T) {
	f := func(variable string, ours bool) {
		t.Helper()
		entries, problems := readEnv([]string{variable})
		if got := len(entries)+len(problems) > 0; got != ours {
			t.Errorf("%s: taken for a setting: %v, want %v", variable, got, ours)
		}
	}
	f("SIERRADB_SERVICE_HOST=10.0.0.11", false)
	f("SIERRADB_SERVICE_PORT=9090", false)
	f("SIERRADB_SERVICE_PORT_RESP=9090", false)
	f("SIERRADB_PORT=tcp://10.0.0.11:9090", false)
	f("SIERRADB_PORT_9090_TCP=tcp://10.0.0.11:9090", false)
	f("SIERRADB_PORT_9090_TCP_PROTO=tcp", false)
	f("SIERRADB_HEADLESS_SERVICE_HOST=10.0.0.12", false)
	f("OTHER_DIR=x", false)
	f("SIERRADB_DIR=x", true)
	f("SIERRADB_PORT=9090", true)
	f("SIERRADB_CLIENT_PORT=9090", true)
}

// TestProtections_StayOn: a slip in a flag, a variable or a file must not start a server without its protections.
func TestProtections_StayOn(t *testing.T) {
	at(t, "blank", "\n")
	f := func(code int, want, variable string, args ...string) {
		t.Helper()
		got := runWith([]string{variable}, append([]string{"config", "--check"}, args...)...)
		if got.code != code || !strings.Contains(got.stderr, want) {
			t.Errorf("%s %q: %+v, want exit code %d and %q", variable, args, got, code, want)
		}
	}
	for _, name := range []string{
		"auth.users", "tls.cert", "tls.key", "cluster.secret_file", "cluster.tls_cert", "cluster.tls_key",
		"cluster.tls_ca", "backup.to",
	} {
		variable := keyNamed(name).env()
		for _, empty := range []string{"", `""`, " \r"} {
			f(cmdline.ExitError, variable+": "+name+" is empty", variable+"="+empty)
			f(cmdline.ExitError, name+" is empty", "", "--set", name+"="+empty)
		}
		f(cmdline.ExitError, "is not read, only "+variable, "\ufeff"+variable+"=x")
		wantRun(t, cmdline.ExitUsage, name+" is empty", "setup", "production", "db1", "--set", name+"=")
	}
	f(cmdline.ExitError, "--users: auth.users is empty", "", "--users", "")
	f(cmdline.ExitUsage, "--config is empty", "", "--config", "")
	f(cmdline.ExitError, "blank is empty", "", "--secret-file", "blank")
	f(cmdline.ExitError, "do nothing without cluster.tls_cert", "", "--set", "cluster.tls_ca=ca.pem")
}

func TestEmptyValue_OverridesNothing(t *testing.T) {
	at(t, "node.toml", "network.trusted = '10.0.0.0/24'\ncluster.join = 'db1,db2'\nnode.zone = 'a'\n")
	f := func(want string, env []string, args ...string) {
		t.Helper()
		got := runWith(env, append([]string{"config"}, args...)...)
		if (got.code == cmdline.ExitOK) != (want == "") || !strings.Contains(got.stderr, want) {
			t.Errorf("%q %q: %+v, want %q", env, args, got, want)
		}
	}
	const refusal = " is empty, and would override the value of "
	f("network.trusted"+refusal+"node.toml:1", []string{trustedVariable + "="}, "-c", "node.toml")
	f("cluster.join"+refusal+"node.toml:2", []string{"SIERRADB_CLUSTER_JOIN="}, "-c", "node.toml")
	f("node.zone"+refusal+"node.toml:3", nil, "-c", "node.toml", "--zone", "")
	f("cluster.join"+refusal+"SIERRADB_CLUSTER_JOIN", []string{"SIERRADB_CLUSTER_JOIN=db1"}, "--join", "")
	f("", []string{trustedVariable + "=", "SIERRADB_CLUSTER_JOIN="})
	f("", []string{zoneVariable + "="}, "-c", "node.toml") // Kubernetes sets this one
}
