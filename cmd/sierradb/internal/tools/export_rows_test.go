package tools

import (
	"io"
	"os"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/vfs"
)

// rowsIn returns what a query would read.
func rowsIn(t *testing.T, fs vfs.FS) (rows string) {
	t.Helper()
	names, err := fs.List(".")
	must(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, rowsSuffix) {
			text, err := vfs.ReadFile(fs, name, 1<<20)
			must(t, err)
			rows += string(text)
		}
	}
	return rows
}

// TestExportRows_Interrupted stops an export before each of its file operations, by a kill or a power cut.
func TestExportRows_Interrupted(t *testing.T) {
	addr := serving(t, node.Options{Buckets: 1})
	for range 3 {
		do(t, addr, "EMAPPEND", "{a}", "{a}1", "Debited", "{a}2", "Credited")
	}
	db, err := client.New(client.Options{Addr: addr})
	must(t, err)
	defer db.Close()
	reader, err := newBoundedReader(t.Context(), db, new(filterFlags))
	must(t, err)
	export := func(fs vfs.FS) error {
		files, err := openRowFiles(fs, "no filter")
		if err != nil {
			return err
		}
		w := rowWriter{files: files, fileBytes: 1, meter: newMeter(io.Discard, "export"), unused: new(unusedFilter)}
		return w.writeEvents(t.Context(), reader)
	}
	whole := vfs.NewMem(vfs.MemOptions{})
	must(t, export(whole))
	want := rowsIn(t, whole)
	if strings.Count(want, "\n") != 6 {
		t.Fatalf("the rows are\n%s", want)
	}
	for _, mode := range []vfs.CutMode{vfs.CutKeepsAll, vfs.CutLosesAll, vfs.CutKeepsSubset} {
		for n := 1; ; n++ {
			fs := vfs.NewMem(vfs.MemOptions{})
			if export(vfs.Inject(fs, vfs.On().From(n, vfs.Verdict{Err: vfs.ErrIO}))) == nil {
				break
			}
			fs.PowerCut(actor.NewRand(uint64(n)), mode)
			if got := rowsIn(t, fs); !strings.HasPrefix(want, got) || strings.Count(got, "\n")%2 != 0 {
				t.Fatalf("after operation %d and %v, a query reads\n%s", n, mode, got)
			}
			must(t, export(fs))
			if got := rowsIn(t, fs); got != want {
				t.Fatalf("after operation %d and %v, the next run leaves\n%s", n, mode, got)
			}
		}
	}
}

func TestExportRows_RunAfterRun(t *testing.T) {
	t.Chdir(t.TempDir())
	addr := serving(t, node.Options{Buckets: 1})
	f := func(code int, want string, flags ...string) {
		t.Helper()
		got := runTool(append([]string{"export", "-a", addr, "--rows", "--out", "rows"}, flags...)...)
		if got.code != code || !strings.Contains(got.stdout+got.stderr, want) {
			t.Fatalf("%q: %+v, want %q", flags, got, want)
		}
	}
	f(cmdline.ExitOK, "has no events")
	do(t, addr, "EAPPEND", "order-1", "Paid")
	do(t, addr, "EAPPEND", "snapshot-{order-1}", "Snapshot")
	f(cmdline.ExitOK, "no event matches", "--prefix", "Order-")
	f(cmdline.ExitOK, "1 row in 1 new file")
	f(cmdline.ExitOK, `{"files":0,"rows":0}`, "--json")
	older, err := os.ReadFile("rows/checkpoint")
	must(t, err)
	must(t, os.Remove("rows/000000001.jsonl"))
	do(t, addr, "EAPPEND", "order-2", "Paid", "TIMESTAMP", "1000000000000", "PAYLOAD", "text")
	f(cmdline.ExitOK, "the data of 1 row is not JSON")
	wantStderr(t, cmdline.ExitOK, "leaves out 1 event stored after", "export", "-a", addr, "--since", "2020-01-01")

	f(cmdline.ExitUsage, "add --out DIR", "--out", "")
	f(cmdline.ExitUsage, "leave out --since", "--since", "2020-01-01")
	f(cmdline.ExitError, `with no filter, and this run has --events "Paid"`, "--events", "Paid")
	f(cmdline.ExitError, "another store", "-a", serving(t, node.Options{Buckets: 1}))
	must(t, os.WriteFile("rows/checkpoint", older, 0o600))
	f(cmdline.ExitError, "000000002.jsonl is newer than the checkpoint")
	must(t, os.WriteFile("rows/checkpoint", older[:9], 0o600))
	f(cmdline.ExitError, "checkpoint is corrupt")
	must(t, os.Remove("rows/checkpoint"))
	f(cmdline.ExitError, "but no checkpoint")
}

func TestExportRows_OneRunAtATime(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	_, err := openRowFiles(fs, "no filter")
	must(t, err)
	if _, err := openRowFiles(fs, "no filter"); err == nil || !strings.Contains(err.Error(), "in use by sierradb export") {
		t.Errorf("a second run gets %v", err)
	}
}

func TestAppendCompact(t *testing.T) {
	f := func(payload, want string) {
		t.Helper()
		if got, _ := appendCompact(nil, "data", []byte(payload)); string(got) != ","+want {
			t.Errorf("%q gives %s, want %s", payload, got, want)
		}
	}
	f("", `"data":null`)
	f("\ufeff{\r\n \"n\": 12345678901234567890 }\n", `"data":{"n":12345678901234567890}`)
	f(`"\ud83d\uDE00 \ud83d \\ud83d"`, `"data":"\ud83d\uDE00 \ufffd \\ud83d"`)
	f("{\n", `"data":"{\n"`)
	f("\xff", `"data_base64":"/w=="`)
}
