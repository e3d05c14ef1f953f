package cluster

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/internal/setup"
)

// standIns are the commands of a machine that need root. A file says whether the server runs.
const standIns = `
id() { echo 0; }
install() { mkdir "$8"; }
sync() { [ "$1" = -f ]; }
mountpoint() { [ -e ROOT/mounted ]; }
systemctl() {
	case "$*" in
	is-active*) cat ROOT/state ;;
	"stop sierradb") echo inactive >ROOT/state ;;
	enable*) [ ! -e "$(current)/superseded" ] && echo active >ROOT/state ;;
	esac
}
`

// TestOperations runs the real operations.sh below a temporary directory, and a fake machine beside it. Both must give
// the same answers.
func TestOperations(t *testing.T) {
	root := t.TempDir()
	inRoot := strings.NewReplacer("=/etc/", "="+root+"/etc/", "=/var/", "="+root+"/var/", "=/usr/", "="+root+"/usr/",
		"=/run/", "="+root+"/", "ROOT", root)
	original := operations
	operations = []byte(inRoot.Replace(standIns + string(operations)))
	t.Cleanup(func() { operations = original })
	for name, content := range map[string]string{
		"state": "active", "etc/sierradb/.installed/dir": root + dir1, "usr/local/bin/sierradb": "old",
		dir1 + "/store.state": "", dir2 + "/store.state": "", dir3 + "/buckets/0": "", "bin/id": "#!/bin/sh\necho 0",
	} {
		os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700)
		if err := os.WriteFile(filepath.Join(root, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv(loginVariable, `login() { echo Welcome; PATH=`+root+`/bin:$PATH sh -c "$2"; }; login`)
	real := &Operator{World: &System{Stderr: io.Discard}}
	fake := &Operator{World: &fakeCopy{fakeSite: &fakeSite{machines: []*fakeMachine{{
		host: "db1", isRunning: true, program: "old", files: installation{Settings: map[string]string{"dir": dir1}},
		dirs: map[string]*fakeDir{dir1: {store: new(fakeStore)}, dir2: {store: new(fakeStore)}, dir3: {hasRest: true}},
	}}}}}
	describe := func(o *Operator, output string, err error) string {
		m, lookErr := o.look("db1", "look")
		if lookErr != nil {
			t.Fatal(lookErr)
		}
		for _, list := range []*[]string{&m.stores, &m.locked, &m.used} {
			*list = slices.Compact(slices.Sorted(slices.Values(*list)))
		}
		return strings.ReplaceAll(fmt.Sprint(output, err, m.isRunning, m.dir, m.plan, m.stores, m.locked, m.used), root, "")
	}
	token := ""
	f := func(succeeds bool, input, operation string, args ...string) {
		t.Helper()
		output, err := fake.Run("db1", operation, token, args, []byte(input))
		want := describe(fake, output, err)
		if strings.HasPrefix(strings.Join(args, ""), "/") {
			args[0] = root + args[0]
		}
		output, err = real.Run("db1", operation, token, args, []byte(input))
		if got := describe(real, output, err); got != want || (err == nil) != succeeds {
			t.Fatalf("after %s %q, the script has\n%s\nand the fake has\n%s", operation, args, got, want)
		}
	}
	f(true, "", "download")
	f(true, "{}", "install", setup.Checksum([]byte("new")))
	f(true, "new", "upload", setup.Checksum([]byte("new")))
	f(false, "", "delete", dir1)
	f(false, "", "delete", dir2)
	f(false, "", "discard", dir1)
	f(true, "", "note", "first", dir1, `{"stage":1,"flags":["it's"]}`)
	f(false, "", "note", "second", dir1, `{"stage":2}`)
	f(false, "", "lock", dir1)
	token = "first"
	f(true, "", "lock", dir1)
	f(false, "", "service", "enable")
	f(false, "", "delete", dir1)
	f(false, "", "delete", "/var/lib/sierradb")
	f(true, "", "unlock", dir1)
	f(true, "", "service", "enable")
	f(true, "", "discard", dir3)
	f(true, "", "discard", dir3)
	f(true, "", "lock", dir3)
	f(true, "", "lock", dir2)
	f(false, "", "discard", dir2)
	f(true, "", "delete", dir2)
	f(true, "", "unlock", dir2)

	testLook(t, root, real)

	// An old directory may be a link to another disk.
	moved := filepath.Join(root, "moved")
	os.MkdirAll(filepath.Join(moved, "buckets"), 0o700)
	os.WriteFile(filepath.Join(moved, "superseded"), nil, 0o600)
	os.Symlink(moved, root+dir2)
	_, err := real.Run("db1", "delete", token, []string{root + dir2}, nil)
	if left, _ := os.ReadDir(moved); err != nil || len(left) > 0 {
		t.Errorf("deleting through a link ends with %v, and leaves %v", err, left)
	}

	os.WriteFile(root+"/etc/sierradb/cluster.secret", []byte("secret\n"), 0o600)
	if m, err := real.look("db1", "look"); err != nil ||
		m.revisions.Files["cluster.secret"] != setup.Checksum([]byte("secret\n")) {
		t.Errorf("a machine without revisions does not show whose it is: %+v, %v", m, err)
	}

	const dropIns, assertion = "/etc/systemd/system/sierradb.service.d/", "AssertPathIsMountPoint="
	os.MkdirAll(root+dropIns, 0o700)
	lacksDiskWith := func(want bool, name, content string) {
		t.Helper()
		os.WriteFile(root+name, []byte(content+"\n"), 0o600)
		if m, err := real.look("db1", "look"); err != nil || m.lacksDisk != want {
			t.Errorf("with %q in %s, look finds %+v, %v", content, name, m, err)
		}
	}
	lacksDiskWith(false, dropIns+"10-setup.conf", "[Unit]")
	lacksDiskWith(true, dropIns+"10-setup.conf", assertion+root+"/var/lib/sierradb")
	lacksDiskWith(false, dropIns+"override.conf", assertion)
	lacksDiskWith(true, dropIns+"override.conf", "[Service]")
	lacksDiskWith(false, "/mounted", "")

	_, err = real.Run("db1", "upload", token, []string{setup.Checksum([]byte("new"))}, []byte("ne"))
	if err != errRefused {
		t.Errorf("half an upload ends with %v", err)
	}
	cutShort := `login() { sh -c "$2" | head -n 3; }; PATH=` + root + "/bin:$PATH; login"
	for _, login := range []string{"true", "false", cutShort} {
		t.Setenv(loginVariable, login)
		if _, err := real.Run("db1", "look", "", nil, nil); err == nil || err == errRefused {
			t.Errorf("with %q in place of ssh, the outcome is %v, but is not known", login, err)
		}
	}
}

func TestRun_TellsSudoFromSSH(t *testing.T) {
	bin := t.TempDir()
	for name, script := range map[string]string{"id": "#!/bin/sh\necho 1000", "sudo": "#!/bin/sh\nexit 1"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for login, want := range map[string]string{
		"false": "because ssh has failed",
		`login() { PATH=` + bin + `:$PATH sh -c "$2"; }; login`: "because 'sudo -n' has failed",
	} {
		t.Setenv(loginVariable, login)
		if _, err := new(System).Run("db1", "peek", "", nil, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q in place of ssh, the error is %v, want %q", login, err, want)
		}
	}
}

// testLook checks what the fake machine is only told: the directory after a power cut, the checksums and the room.
func testLook(t *testing.T, root string, o *Operator) {
	write := func(name, content string) {
		os.MkdirAll(filepath.Dir(root+name), 0o700)
		os.WriteFile(root+name, []byte(content), 0o700)
	}
	peek := func() *machine {
		m, err := o.look("db1", "peek") // it needs no token
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	write("/etc/sierradb/sierradb.toml", "# dir = '/other'\n dir = '"+root+dir3+"' # restored\n")
	if m := peek(); m.dir != root+dir1 {
		t.Errorf("settings that were edited by hand make %s the directory", m.dir)
	}
	write(dir1+"/superseded", "")
	if m := peek(); m.dir != root+dir3 {
		t.Errorf("after an installation that was cut short, look finds %+v", m)
	}
	os.Remove(root + dir1 + "/superseded")

	const program = "#!/bin/sh\necho 'sierradb 1.2.3 (go1.26, linux/amd64)'"
	write("/usr/local/bin/sierradb", program)
	write("/etc/sierradb/users", "admin a\n")
	if m := peek(); m.release != "1.2.3" ||
		m.files["users"] != setup.Checksum([]byte("admin a\n")) ||
		m.files[setup.ProgramFile] != setup.Checksum([]byte(program)) {
		t.Errorf("look finds %+v", m)
	}

	write(dir1+"/buckets/0/log", strings.Repeat(rand.Text(), 10_000))
	output, err := o.Run("db1", "room", "first", []string{root + dir1, root + "/missing"}, nil)
	var size, free, taken, left int
	n, _ := fmt.Sscan(output, &size, &free, &taken, &left)
	if n != 4 || free == 0 || free > size || taken == 0 || left != 0 {
		t.Errorf("room prints %q (%v)", output, err)
	}
}
