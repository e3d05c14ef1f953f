package server

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// The table of faults in docs/internals/benchmarks.md is printed by these tests and those of trouble_test.go:
//
//	go test ./cmd/sierradb/e2e/server -run 'Fault|Trouble' -update
var updateTable = flag.Bool("update", false, "write the table of faults into docs/internals/benchmarks.md")

const benchmarksPage = "../../../../docs/internals/benchmarks.md"

// faultNames are the rows of the table.
var faultNames = []string{
	"`kill -9` under load", "full disk", "too many open files", "failed write",
	"flipped bit in an event", "flipped bit in the last event", "flipped bit in a segment's header",
	"flipped bit in `raft.state`", "flipped bit in `store.state`",
	"lost segment", "lost `raft.state`", "lost `store.state`", "lost directory of a bucket", "lost disk",
}

// faultRows are the rows that were measured.
var faultRows = make(map[string]string)

// reportFault notes a row: what is missing at first, what repairs it, and what is missing then.
func reportFault(t *testing.T, name, first, recipe, then string, took time.Duration) {
	t.Helper()
	if !slices.Contains(faultNames, name) {
		t.Errorf("%q is no row of the table", name)
	}
	time := fmt.Sprintf("%.1f s", took.Seconds())
	if time == "0.0 s" {
		time = "at once"
	}
	faultRows[name] = fmt.Sprintf("| %s | %s | %s | %s | %s |", name, first, recipe, then, time)
	t.Log(faultRows[name])
}

// writeFaults replaces the table in the manual. All rows must have been measured.
func writeFaults() error {
	const begin, end = "<!-- faults begin -->\n", "<!-- faults end -->\n"
	table := "\n| fault | missing at first | what to type | missing then | time until all is well |\n" +
		"| --- | --- | --- | --- | --- |\n"
	for _, name := range faultNames {
		if faultRows[name] == "" {
			return fmt.Errorf("%s was not measured", name)
		}
		table += faultRows[name] + "\n"
	}
	text, err := os.ReadFile(benchmarksPage)
	if err != nil {
		return err
	}
	head, rest, ok := strings.Cut(string(text), begin)
	_, tail, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		return fmt.Errorf("%s has no place for the table", benchmarksPage)
	}
	return os.WriteFile(benchmarksPage, []byte(head+begin+table+"\n"+end+tail), 0o644)
}

// TestFault_Table: the manual says what each of these faults costs.
func TestFault_Table(t *testing.T) {
	if *updateTable {
		t.Skip("the table is written when all tests have run")
	}
	text, err := os.ReadFile(benchmarksPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range faultNames {
		if !strings.Contains(string(text), "\n| "+name+" | ") {
			t.Errorf("%s lacks the fault %s", benchmarksPage, name)
		}
	}
}

// copyDir copies a directory of a server that is stopped.
func copyDir(t *testing.T, from string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "data")
	if out, err := exec.Command("cp", "-a", from, to).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	return to
}

// survey counts the events that a server shows, and the partitions that take no appends.
func survey(t *testing.T, s *e2e.Server, want []int) (missing, refusing int) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	for p, n := range want {
		v, err := c.Do("EPSCAN", fmt.Sprint(p), "-", "+", "COUNT", "1")
		if err != nil {
			t.Fatal(err)
		}
		if v.IsError() && strings.Contains(v.Text(), "not served") {
			missing += n
		} else {
			got, _, err := readAround(c, p, n)
			if err != nil {
				t.Fatal(err)
			}
			missing += n - got
		}
		if v, err = c.Do("EAPPEND", streamOf(p), "Happened"); err != nil {
			t.Fatal(err)
		} else if v.IsError() {
			refusing++
		}
	}
	return missing, refusing
}

// missingText says what survey found.
func missingText(missing, refusing, partitions int) string {
	text := "nothing"
	if missing == 1 {
		text = "1 event"
	} else if missing > 1 {
		text = fmt.Sprintf("%d events", missing)
	}
	if refusing > 0 {
		text += fmt.Sprintf("; no appends in %d of %d partitions", refusing, partitions)
	}
	return text
}

// TestFault_Files corrupts a directory in each way, types what the manual says, and counts events.
func TestFault_Files(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	config := e2e.WriteConfig(t, "[segment]\nsize_bytes = 1048576\n")
	s := e2e.Start(t, "", "--config", config)
	want := fillStore(t, s, 20_000)
	backup := filepath.Join(t.TempDir(), "backup")
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, backup)
	s.Stop(t)

	const bucket = "buckets/00001/"
	flip := func(file string, offset int64) func(dir string) {
		return func(dir string) { flipBit(t, filepath.Join(dir, file), offset) }
	}
	lose := func(file string) func(dir string) {
		return func(dir string) {
			if err := os.RemoveAll(filepath.Join(dir, file)); err != nil {
				t.Fatal(err)
			}
		}
	}
	repair := func(name string, corruption func(dir string), options ...string) {
		t.Helper()
		dir := copyDir(t, s.Dir)
		corruption(dir)
		first := "the server does not start"
		broken := e2e.Launch(t, dir, "--config", config)
		if broken.AwaitOrEnd(t) {
			first = missingText(countMissing(t, broken, want))
			broken.Stop(t)
		}
		dir = copyDir(t, s.Dir) // without what survey appended
		corruption(dir)
		begin := time.Now()
		recipe := "nothing: the next start writes it anew"
		if len(options) > 0 {
			e2e.WantTool(t, 0, "", append([]string{"repair", "--dir", dir, "--from", backup}, options...)...)
			recipe = "`repair --from BACKUP " + strings.Join(options, " ") + "`"
		}
		whole := e2e.Start(t, dir, "--config", config)
		took := time.Since(begin)
		missing, refusing := survey(t, whole, want)
		if missing+refusing > 0 {
			t.Errorf("%s: after the repair %d events are missing and %d partitions take no appends", name, missing,
				refusing)
		}
		whole.Stop(t)
		reportFault(t, name, first, recipe, missingText(missing, refusing, len(want)), took)
	}
	f := func(name string, corruption func(dir string)) { t.Helper(); repair(name, corruption, "--yes") }
	f("flipped bit in an event", flip(bucket+"0000000001.seg", 500_000))
	f("flipped bit in the last event", func(dir string) {
		file := lastSegment(t, filepath.Join(dir, bucket))
		flipBit(t, file, lastByte(t, file)-20)
	})
	f("flipped bit in a segment's header", flip(bucket+"0000000002.seg", 20))
	repair("flipped bit in `raft.state`", flip(bucket+"raft.state", 12))
	f("flipped bit in `store.state`", flip("store.state", 30))
	f("lost segment", lose(bucket+"0000000001.seg"))
	f("lost `raft.state`", lose(bucket+"raft.state"))
	f("lost `store.state`", lose("store.state"))
	repair("lost directory of a bucket", lose(bucket), "--accept-loss", "--yes")

	begin := time.Now()
	dir := filepath.Join(t.TempDir(), "restored")
	e2e.WantTool(t, 0, "copied", "restore", backup, dir)
	whole := e2e.Start(t, dir, "--config", config)
	took := time.Since(begin)
	missing, refusing := survey(t, whole, want)
	if missing+refusing > 0 {
		t.Errorf("after the restore %d events are missing and %d partitions take no appends", missing, refusing)
	}
	whole.Stop(t)
	reportFault(t, "lost disk", "everything", "`restore BACKUP NEWDIR`", "what came after the backup", took)
}

// countMissing is survey, with the number of partitions.
func countMissing(t *testing.T, s *e2e.Server, want []int) (missing, refusing, partitions int) {
	t.Helper()
	missing, refusing = survey(t, s, want)
	return missing, refusing, len(want)
}

// lastSegment returns the last segment of a bucket that holds events.
func lastSegment(t *testing.T, dir string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.seg"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.Backward(names) {
		if lastByte(t, name) > 4096 {
			return name
		}
	}
	t.Fatalf("%s has no events", dir)
	return ""
}

// lastByte returns the offset of the last byte of a file that is not 0.
func lastByte(t *testing.T, name string) int64 {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	n := len(data)
	for n > 0 && data[n-1] == 0 {
		n--
	}
	return int64(n - 1)
}

// TestFault_Kill kills a server that has appends in flight.
func TestFault_Kill(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	s := e2e.Start(t, "")
	want := fillStore(t, s, 20_000)
	c := e2e.Dial(t, s.Addr)
	for i := range 5000 {
		c.Add("EAPPEND", fmt.Sprintf("stream-%d", i%500), "Happened", "PAYLOAD", strings.Repeat("x", 1000))
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	s.Kill()
	begin := time.Now()
	s = s.Restart(t)
	took := time.Since(begin)
	missing, refusing := survey(t, s, want)
	if missing+refusing > 0 {
		t.Errorf("after a kill %d acknowledged events are missing and %d partitions take no appends", missing, refusing)
	}
	s.Stop(t)
	reportFault(t, "`kill -9` under load", "nothing", "start it again", missingText(missing, refusing, len(want)), took)
}
