package tools

import (
	"archive/tar"
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/node"
)

// wantStderr runs a tool. An empty want stands for no output at all on standard error.
func wantStderr(t *testing.T, code int, want string, args ...string) (stdout string) {
	t.Helper()
	got := runTool(args...)
	if got.code != code || !strings.Contains(got.stderr, want) || want == "" && got.stderr != "" {
		t.Errorf("%q: %+v, expected exit code %d and %q", args, got, code, want)
	}
	return got.stdout
}

func TestTools_DoubtfulFlags(t *testing.T) {
	t.Chdir(t.TempDir())
	a, b := serving(t, node.Options{Buckets: 1}), serving(t, node.Options{Buckets: 1})
	do(t, a, "EAPPEND", "order-1", "Placed")
	f := func(want string, flags ...string) {
		t.Helper()
		wantStderr(t, cmdline.ExitOK, want, append([]string{"export"}, flags...)...)
	}
	f("", "-a", a, "-a", a, "--prefix", "o", "--prefix", "or")
	f("--address is given several times, and only the last one counts: "+a, "-a", b, "-a", a)
	f("", "-a", a+","+a, "--prefix", "*")

	refuses := func(want string, args ...string) {
		t.Helper()
		if stdout := wantStderr(t, cmdline.ExitUsage, want, args...); stdout != "" {
			t.Errorf("%q prints %q", args, stdout)
		}
	}
	must(t, os.WriteFile("f", []byte(history(1)[0]), 0o600))
	for _, tool := range [][]string{{"export"}, {"tail", "--all", "--until-end"}, {"import", "f"}} {
		refuses("--tls-ca is empty", append(tool, "-a", a, "--tls-ca", "")...)
		refuses(a+" and "+b+" are different databases", append(tool, "-a", a+","+a+","+b)...)
	}
	refuses("--wait must not be negative", "status", "-a", a, "--wait", "-1s")
	refuses("--user is empty", "status", "-a", a, "--user", "")
	refuses("Write '*' for all streams", "export", "-a", a, "--prefix", "")
	refuses("Write '*' for all streams", "tail", "-a", a, "--until-end", "--prefix", "order-", "--prefix", "")
	refuses("--key is empty", "tail", "-a", a, "--until-end", "--key", "", "order-1")
	refuses("--since is empty", "export", "-a", a, "--since=")
	refuses("--since: expected a time", "export", "-a", a, "--since", "yesterday")
	refuses("write > before", "export", "-a", a, "events.jsonl")
}

func TestTools_WarningsOfClient(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 1})
	do(t, addr, "EAPPEND", "order-1", "Placed")
	f := func(want string, flags ...string) {
		t.Helper()
		for _, tool := range [][]string{{"export"}, {"tail", "--from", "start", "--count", "1"}} {
			got := runTool(slices.Concat(tool, flags)...)
			if got.code != cmdline.ExitOK || strings.Count(got.stderr, want) != 1 || strings.Contains(got.stderr, "pattern") {
				t.Errorf("%s %q: %+v, expected %q once", tool[0], flags, got, want)
			}
		}
	}
	f("warning: a * is no wildcard", "-a", addr, "--prefix", "order-", "--prefix", "user-**")
	for _, tool := range [][]string{{"export"}, {"tail", "--all"}} {
		got := runTool(append(tool, "-a", "redis://"+addr+"?timeout=1")...)
		if got.code == cmdline.ExitOK || !strings.Contains(got.stderr, "the client ignores what follows a ?") {
			t.Errorf("%s with an option in its address: %+v", tool[0], got)
		}
	}

	do(t, addr, "EAPPEND", "odd\n", "A,B", "TIMESTAMP", "1700000000")
	lines := wantStderr(t, cmdline.ExitOK, "", "export", "-a", addr, "--events", "A,,B")
	if wantStderr(t, cmdline.ExitOK, "line break", "tail", "-a", addr, "--last", "1", "--until-end", "odd\n") == "" {
		t.Error("tail does not read a stream whose id ends with a line break")
	}
	wantStderr(t, cmdline.ExitOK, "", "tail", "-a", addr, "--events", "A,,B", "--from", "start", "--count", "1")
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("f", []byte(lines), 0o600))
	got := runTool("import", "-a", serving(t, node.Options{Buckets: 1}), "f")
	if got.code != cmdline.ExitOK || strings.Contains(got.stderr, "time.Unix") {
		t.Errorf("import gives %+v, expected no warning of the client", got)
	}
}

func TestImport_DoubtfulLines(t *testing.T) {
	t.Chdir(t.TempDir())
	lines := transactions(2)
	f := func(want string, lines ...string) {
		t.Helper()
		must(t, os.WriteFile("f", []byte(strings.Join(lines, "")), 0o600))
		wantStderr(t, cmdline.ExitOK, want, "import", "-a", serving(t, node.Options{Buckets: 1}), "f")
	}
	f("", slices.Concat(lines, lines)...)
	f("1 transaction, from line 3 on: earlier lines have the same value", lines[0], lines[3], lines[1])
	f("1 event, from line 2 on: the time is more than a day", lines[0], strings.Replace(lines[3], "2024", "2924", 1))
	f("white space", strings.Replace(lines[0], `"t-0"`, `"t-0 "`, 1))
	f("a tag begins or ends with white space", taggedLine(0, "s", `,"tags":["b","a "]`))
}

func TestImport_OtherFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	addr, lines := serving(t, node.Options{Buckets: 1}), transactions(1)
	f := func(want string, lines ...string) {
		t.Helper()
		importLines(t, addr, lines, cmdline.ExitError, want)
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	must(t, w.WriteHeader(&tar.Header{Name: "events.jsonl"}), w.Close())
	f("got a tar file", archive.String())
	f("got a zip file", "PK\x03\x04\x14\x00")
	f("got a carriage return", strings.ReplaceAll(strings.Join(lines, ""), "\n", "\r"))
	f("got a carriage return", `{"export":{"version":1}}`+"\r"+lines[0])
	f("as export has written it", `{"export":{"version":"1"}}`)
	f("twice: remove the repeated lines; nothing was appended", slices.Concat(lines[:2], lines)...)
	wantStderr(t, cmdline.ExitError, "got a directory", "import", "-a", addr, ".")
}

func TestTools_WrongDirectories(t *testing.T) {
	t.Chdir(t.TempDir())
	grow := func(dir string) {
		withServer(t, dir, 1, func(addr string, _ *node.DB, _ *client.Client) { do(t, addr, "EAPPEND", "s", "E") })
	}
	f := func(code int, want, line string) {
		t.Helper()
		wantStderr(t, code, want, strings.Fields(line)...)
	}
	grow("db")
	grow("other")
	f(cmdline.ExitOK, "", "backup --dir db all/saved")
	f(cmdline.ExitOK, "", "backup --dir db all/saved")
	f(cmdline.ExitOK, "", "backup --dir all/saved at-10:00/copy")
	f(cmdline.ExitOK, "will be a directory", "backup --dir db saved.tar.gz")
	f(cmdline.ExitOK, "not HOST:PATH", "backup --dir db me@nas:/backups")
	f(cmdline.ExitOK, "", "verify --dir me@nas:/backups")
	f(cmdline.ExitError, "among the buckets", "backup --dir db other/buckets/saved")
	f(cmdline.ExitOK, "", "restore all/saved restored")
	f(cmdline.ExitOK, "restored was last used as a database", "backup --dir db restored")
	grow("db")
	f(cmdline.ExitError, "run 'sierradb backup --dir db all/saved'", "backup --dir all/saved db")
	if !datadir.IsDatabase("db") {
		t.Error("the refused backup has locked the database")
	}
	f(cmdline.ExitError, "did you mean db?", "verify --dir db/buckets")
	f(cmdline.ExitError, "did you mean all/saved?", "restore all new")
	f(cmdline.ExitOK, "warning: --from db is the database itself", "repair --dir db --from db --yes")
	f(cmdline.ExitError, "is the database itself", "repair --dir db --from ./db/ --accept-loss --yes")
	f(cmdline.ExitError, "--from: there is no store in all; did you mean all/saved?", "repair --dir db --from all")
	f(cmdline.ExitError, "--from other: it holds a copy of another store", "repair --dir db --from other")
	f(cmdline.ExitError, "there is no store in all", "repair --dir all --yes")
	if _, err := os.Stat("all/LOCK"); err == nil {
		t.Error("repair has left a file in a directory without a store")
	}
}
