package replay

import (
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/dev/chaos/internal/strace"
	"sierradb/vfs"
)

// stepsOf reads lines of a trace. Those that begin with "2 " are of a second thread.
func stepsOf(t *testing.T, lines ...string) []strace.Step {
	t.Helper()
	var trace strings.Builder
	for _, line := range lines {
		thread := "1"
		if rest, second := strings.CutPrefix(line, "2 "); second {
			thread, line = "2", rest
		}
		trace.WriteString(thread + " 1.000000 " + line + "\n")
	}
	steps, err := strace.Read(strings.NewReader(trace.String()))
	if err != nil {
		t.Fatal(err)
	}
	return steps
}

func replayed(t *testing.T, lines ...string) (*Disk, error) {
	t.Helper()
	d := NewDisk("/d")
	for _, s := range stepsOf(t, lines...) {
		if _, err := d.Apply(s); err != nil {
			return d, err
		}
	}
	return d, nil
}

const (
	create   = `openat(AT_FDCWD</>, "/d/a", O_RDWR|O_CREAT, 0600) = 3</d/a>`
	write    = `pwrite64(3</d/a>, "onetwo", 6, 0) = 3`
	syncFile = `fdatasync(3</d/a>) = 0`
	syncDir  = `fsync(4</d>) = 0`
	rename   = `renameat(AT_FDCWD</>, "/d/a", 4</d>, "b") = 0`
)

func TestDisk_Cut(t *testing.T) {
	f := func(mode vfs.CutMode, want string, lines ...string) {
		t.Helper()
		d, err := replayed(t, lines...)
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		if _, err := d.Cut(dir, mode, rand.New(rand.NewPCG(1, 1))); err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, entry := range entries {
			content, _ := os.ReadFile(filepath.Join(dir, entry.Name())) // a directory has none
			got += entry.Name() + "=" + string(content)
		}
		if got != want {
			t.Errorf("%q leaves %q, want %q", lines, got, want)
		}
	}
	const loses, keeps = vfs.CutLosesAll, vfs.CutKeepsAll
	f(keeps, "a=one", create, write)
	f(loses, "", create, write, syncFile)
	f(loses, "a=", create, write, syncDir)
	f(loses, "a=one", create, write, syncFile, syncDir, rename)
	f(loses, "b=one", create, write, syncFile, rename, syncDir)
	f(loses, "a=one", create, write, syncFile, syncDir, `unlinkat(AT_FDCWD</>, "/d/a", 0) = 0`)
	f(loses, "e=", `mkdirat(AT_FDCWD</>, "/d/e", 0700) = 0`, `mkdirat(AT_FDCWD</>, "/dd/f", 0700) = 0`, syncDir)
	f(keeps, "a=o\x00", create, write, `ftruncate(3</d/a>, 1) = 0`, `fallocate(3</d/a>, 0, 0, 2) = 0`)

	// A sync counts when it has ended, and only for the writes that had ended when it began.
	const begins, ends = `2 fdatasync(3</d/a> <unfinished ...>`, `2 <... fdatasync resumed>) = 0`
	f(loses, "a=", create, syncDir, write, begins)
	f(loses, "a=one", create, syncDir, write, begins, ends)
	f(loses, "a=", create, syncDir, begins, write, ends)
	f(loses, "a=", create, syncDir, `pwrite64(3</d/a>, "one", 3, 0 <unfinished ...>`, begins,
		`<... pwrite64 resumed>) = 3`, ends)

	// A second sync does not write the pages of one that has failed.
	f(keeps, "a=\x00\x00\x00", create, syncDir, write, `fdatasync(3</d/a>) = -1 EIO (Input/output error)`, syncFile)
}

func TestDisk_UnknownCalls(t *testing.T) {
	f := func(want error, lines ...string) {
		t.Helper()
		_, err := replayed(t, append([]string{create}, lines...)...)
		if (err == nil) != (want == nil) || err != nil && !strings.HasSuffix(err.Error(), want.Error()) {
			t.Errorf("%q gives %v, want %v", lines, err, want)
		}
	}
	f(errUnknown, `write(3</d/a>, "x", 1) = 1`)
	f(errUnknown, `copy_file_range(9</e>, NULL, 3</d/a>, NULL, 1, 0) = 1`)
	f(errUnknown, `truncate("/d/a", 0) = 0`)
	f(errUnknown, `fallocate(3</d/a>, FALLOC_FL_PUNCH_HOLE, 0, 1) = 0`)
	f(errUnknown, `mmap(NULL, 1, PROT_READ|PROT_WRITE, MAP_SHARED, 3</d/a>, 0) = 0x1000`)
	f(errUnknown, `renameat(AT_FDCWD</>, "/e", AT_FDCWD</>, "/d/a") = 0`)
	f(errNotOpened, `close(3</d/a>) = 0`, write)
	f(errNotOpened, `fdatasync(7</d/a>) = 0`)
	f(nil, `mmap(NULL, 1, PROT_READ, MAP_SHARED, 3</d/a>, 0) = 0x1000`, `write(2</log>, "/dd", 3) = 3`)
}

func TestDisk_Compare(t *testing.T) {
	d, err := replayed(t, create, write)
	if err != nil {
		t.Fatal(err)
	}
	d.root = t.TempDir()
	f := func(name, content string, same bool) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(d.root, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := d.Compare(); (err == nil) != same {
			t.Errorf("with %q in %s: %v", content, name, err)
		}
	}
	f("a", "two", false)
	f("a", "one", true)
	f("b", "", false)
}

func TestShown(t *testing.T) {
	const a, b = "aaaaaaaa-0000-4000-8000-000000000000", "bbbbbbbb-0000-4000-8000-000000000000"
	shown, err := Shown(stepsOf(t,
		`bind(3<socket:[1]>, {sin_port=htons(90)}, 16) = 0`,
		`bind(4<socket:[2]>, {sin_port=htons(900)}, 16) = 0`,
		`accept4(3<socket:[1]>, {}, [16], 0) = 5<socket:[3]>`,
		`accept4(4<socket:[2]>, {}, [16], 0) = 6<socket:[4]>`,
		`write(6<socket:[4]>, "event_id\r\n+`+a+`", 47) = 47`, // to a peer
		`write(7<socket:[3]>, "event_id\r\n+`+a+`", 47) = 15`,
		`writev(7<socket:[3]>, [{iov_base="`+a[4:]+`"}, {iov_base="event_id\r\n$36\r\n`+b+`"}], 2) = 83`,
		`write(5<socket:[3]>, "event_id\r\n+`+b+`", 47) = 47`,
	), []string{"90"})
	first, second := uuid.MustParse(a), uuid.MustParse(b)
	if want := map[uuid.UUID]int{first: 12, second: 12}; err != nil || !maps.Equal(shown, want) {
		t.Fatalf("Shown = %v, %v, want %v", shown, err, want)
	}
	var found []uuid.UUID
	Find(append(first[1:], second[:]...), shown, func(id uuid.UUID) { found = append(found, id) })
	if len(found) != 1 || found[0] != second {
		t.Errorf("Find finds %v, want %v", found, second)
	}
}
