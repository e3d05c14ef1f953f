package server

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/commands/resp3"
	"sierradb/internal/testkit/slowtest"
)

// These tests make trouble for a server as an operator meets it. SIERRADB_E2E_BINARY lets them
// run against another binary.

// fill appends events of 1 KiB to many streams, 32 at a time, until an append fails, and returns
// how many were acknowledged and how often each error code came in the last pipeline.
func fill(t *testing.T, c *e2e.Conn, most int) (acked int, codes map[string]int) {
	t.Helper()
	payload := strings.Repeat("x", 1000)
	codes = make(map[string]int)
	for n := 0; n < most && len(codes) == 0; n += 32 {
		for i := range 32 {
			c.Add("EAPPEND", fmt.Sprintf("stream-%d", (n+i)%512), "Filled", "PAYLOAD", payload)
		}
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for range 32 {
			v, err := c.Next()
			if err != nil {
				t.Fatal(err)
			}
			if v.IsError() {
				code, _, _ := strings.Cut(v.Text(), " ")
				codes[code]++
			} else {
				acked++
			}
		}
	}
	return acked, codes
}

// countEvents counts the events of all partitions by their last sequences.
func countEvents(t *testing.T, c *e2e.Conn) (n int64) {
	t.Helper()
	for p := range e2e.DefaultPartitions {
		v, err := c.Do("EPSEQ", fmt.Sprint(p))
		if err != nil || v.IsError() {
			t.Fatalf("partition %d can't be read: %v %v", p, v, err)
		}
		if !v.IsNull() {
			n += v.Int + 1
		}
	}
	return n
}

// TestTrouble_DiskFull fills the disk. Each append that finds no space is told that it was not
// done, and never that its outcome is unknown. Everything can be read, also after restarts, and
// appends go on as soon as there is space.
func TestTrouble_DiskFull(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	disk, resize := smallDisk(t, 24)
	s := e2e.Start(t, filepath.Join(disk, "data"))
	acked, codes := 0, map[string]int{}
	for range 20 { // the space of one bucket may last longer than that of the others
		n, some := fill(t, e2e.Dial(t, s.Addr), 1<<20)
		acked += n
		for code, n := range some {
			codes[code] += n
		}
	}
	t.Logf("%d events were acknowledged; then: %v", acked, codes)
	if len(codes) != 1 || codes["DISKFULL"] == 0 {
		t.Errorf("appends on a full disk got %v, want DISKFULL alone", codes)
	}
	for restart := range 3 {
		if n := countEvents(t, e2e.Dial(t, s.Addr)); n != int64(acked) {
			t.Errorf("after %d restarts on the full disk %d events can be read, %d were acknowledged", restart, n,
				acked)
		}
		s.Kill()
		s = s.Restart(t)
	}
	resize(64)
	begin := time.Now()
	c := e2e.Dial(t, s.Addr)
	e2e.Eventually(t, "appends go on once there is space", func() bool {
		n, codes := fill(t, c, 32)
		acked += n
		return len(codes) == 0
	})
	reportFault(t, "full disk", "nothing; appends get `DISKFULL`", "free some space", "nothing", time.Since(begin))
	if n := countEvents(t, c); n != int64(acked) {
		t.Errorf("in the end %d events can be read, %d were acknowledged", n, acked)
	}
	s.Stop(t)
}

// withFiles returns a command that starts a program which can have n files open.
func withFiles(n int) []string {
	return []string{"sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, n)}
}

// TestFewFiles lets a server and the tools work on more segments than they can have open.
func TestFewFiles(t *testing.T) {
	slowtest.Skip(t)
	config := e2e.WriteConfig(t, "[segment]\nsize_bytes = 32768\n")
	dir := filepath.Join(t.TempDir(), "data")
	acked := 0
	for range 2 {
		s := e2e.LaunchIn(t, withFiles(64), e2e.FreeAddr(t), dir, "--config", config)
		s.AwaitPing(t)
		c := e2e.Dial(t, s.Addr)
		if n := countEvents(t, c); n != int64(acked) {
			t.Errorf("%d events can be read, %d were acknowledged", n, acked)
		}
		n, codes := fill(t, c, 1<<11)
		acked += n
		if len(codes) > 0 {
			t.Errorf("after %d events appends got %v", acked, codes)
		}
		for p := range e2e.DefaultPartitions {
			if v := c.Must(t, "EPSCAN", fmt.Sprint(p), "-", "+", "COUNT", "1000"); v.IsError() {
				t.Errorf("scan of partition %d: %.300v", p, v)
			}
		}
		s.Stop(t)
	}
	segments, err := filepath.Glob(filepath.Join(dir, "buckets", "*", "*.seg"))
	if err != nil || len(segments) < 128 {
		t.Errorf("there are %d segments, too few for this test (%v)", len(segments), err)
	}
	for _, args := range [][]string{
		{"verify", "--dir", dir}, {"stats", "--dir", dir}, {"backup", "--dir", dir, dir + ".backup"},
	} {
		line := append(withFiles(64), e2e.Binary(t))
		if out, err := exec.Command(line[0], append(line[1:], args...)...).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", args[0], err, out)
		}
	}
}

// TestFewFiles_Least starts nodes with too few open files, and then with the number that they ask for.
func TestFewFiles_Least(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		c := e2e.NewCluster(t)
		launch := func(node, files int) *e2e.Server {
			dir, args := filepath.Join(t.TempDir(), "data"), []string{"--set", "bucket.count=16"}
			if nodes == 1 {
				return e2e.LaunchIn(t, withFiles(files), e2e.FreeAddr(t), dir, args...)
			}
			c.LaunchBy(t, withFiles(files), node, e2e.FreeAddr(t), dir, args...)
			return c.Nodes[node]
		}
		refused := launch(0, 48)
		refused.WantEnd(t, 1, "allows 48 open files", "for 16 buckets", "ulimit -n")
		_, number, _ := strings.Cut(refused.Log.String(), "the server needs ")
		needed, servers := 0, []*e2e.Server{}
		if _, err := fmt.Sscan(number, &needed); err != nil {
			t.Fatal(err)
		}
		launch(0, needed-1).WantEnd(t, 1, "the server needs")
		for node := range nodes {
			servers = append(servers, launch(node, needed))
		}
		for _, s := range servers {
			s.AwaitPing(t)
		}
		e2e.WantTool(t, 0, "", "status", "--address", servers[0].Addr, "--wait", "60s")
		for _, c := range admitted(t, servers[0], 4) {
			if _, codes := fill(t, c, 256); len(codes) > 0 {
				t.Errorf("%d nodes with %d open files each: appends got %v", nodes, needed, codes)
			}
		}
	}
}

// admitted returns connections that the server has answered. It waits for the places of earlier ones that are closed.
func admitted(t *testing.T, s *e2e.Server, n int) (conns []*e2e.Conn) {
	t.Helper()
	e2e.Eventually(t, fmt.Sprintf("%d clients are served", n), func() bool {
		if c, err := e2e.DialTo(s.Addr); err == nil {
			t.Cleanup(func() { c.Close() })
			if v, err := c.Do("PING"); err == nil && !v.IsError() {
				conns = append(conns, c)
			}
		}
		return len(conns) == n
	})
	return conns
}

// TestTrouble_OpenFiles lets the database run out of file descriptors, since the process has inherited many. The server
// says so, calls it neither a full disk nor corruption, and still accepts clients, also at the next start.
func TestTrouble_OpenFiles(t *testing.T) {
	slowtest.Skip(t)
	config := e2e.WriteConfig(t, e2e.SmallSegments+"[bucket]\ncount = 16\n")
	dir := filepath.Join(t.TempDir(), "data")
	launch := func(inherited int) *e2e.Server {
		files := slices.Repeat([]*os.File{os.Stdin}, inherited)
		s := e2e.LaunchWith(t, files, withFiles(128), e2e.FreeAddr(t), dir, "--config", config)
		s.AwaitPing(t)
		return s
	}
	// That leaves enough to open the buckets, but not to keep the changed files of all of them open. The server syncs
	// those to close them, and refuses an append only if all of its descriptors are in use at that moment.
	s := launch(64)
	acked, codes := fill(t, admitted(t, s, 1)[0], 1<<11)
	admitted(t, s, 3)
	s.Stop(t)
	if refused := codes["UNAVAILABLE"]; acked == 0 || len(codes) > min(refused, 1) {
		t.Errorf("%d appends are acknowledged, and the others got %v, want UNAVAILABLE alone", acked, codes)
	} else if refused > 0 && !strings.Contains(s.Log.String(), "too many open files") {
		t.Errorf("the log does not name the cause:\n%s", s.Log.String())
	}
	short := launch(84) // too few for all buckets to work at once
	admitted(t, short, 3)
	short.Stop(t)
	for _, log := range []string{s.Log.String(), short.Log.String()} {
		if strings.Contains(log, "disk is full") || strings.Contains(log, "damaged") ||
			strings.Contains(log, "corrupt") {
			t.Errorf("the log names another cause than too many open files:\n%s", log)
		}
	}
	begin := time.Now()
	s = e2e.Start(t, dir, "--config", config)
	took := time.Since(begin)
	c := e2e.Dial(t, s.Addr)
	if n := countEvents(t, c); n != int64(acked) {
		t.Errorf("%d events can be read, %d were acknowledged", n, acked)
	}
	if _, codes := fill(t, c, 1<<10); len(codes) > 0 {
		t.Errorf("appends with enough descriptors got %v", codes)
	}
	reportFault(t, "too many open files", "nothing; appends slow down, and may get `UNAVAILABLE`",
		"raise `ulimit -n`, start again", "nothing", took)
	s.Stop(t)
}

// TestTrouble_ReadOnly lets the operating system refuse a bucket more space than a file may have, which
// is no full disk. It does what the manual says about READONLY: restart the server, and retry with
// the same event ids.
func TestTrouble_ReadOnly(t *testing.T) {
	slowtest.Skip(t)
	small := []string{"sh", "-c", `ulimit -f 40960 && exec "$0" "$@"`}
	s := e2e.LaunchIn(t, small, e2e.FreeAddr(t), filepath.Join(t.TempDir(), "data"))
	s.AwaitPing(t)
	c := e2e.Dial(t, s.Addr)
	payload := strings.Repeat("x", 1<<20)
	add := func(n int) resp3.Value {
		t.Helper()
		v, err := c.Do("EAPPEND", "stream", "Filled", "EVENT_ID", e2e.EventID(n), "PAYLOAD", payload)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	acked, v := 0, add(0)
	for ; !v.IsError() && acked < 100; v = add(acked) {
		acked++
	}
	if !strings.HasPrefix(v.Text(), "READONLY ") || !strings.Contains(v.Text(), "file too large") || acked == 0 {
		t.Fatalf("after %d events an append got %.300v, want READONLY with the reason", acked, v)
	}
	if v := c.Must(t, "ESVER", "stream"); v.Int != int64(acked)-1 {
		t.Errorf("the read-only bucket has version %v, want %d", v, acked-1)
	}
	refused := 0
	for p := range e2e.DefaultPartitions {
		if v, err := c.Do("EAPPEND", streamOf(p), "Happened"); err != nil {
			t.Fatal(err)
		} else if v.IsError() {
			refused++
		}
	}
	if refused != e2e.DefaultPartitions/4 {
		t.Errorf("%d partitions take no appends, want those of one bucket", refused)
	}
	s.Stop(t)

	begin := time.Now()
	s = s.Restart(t)
	took := time.Since(begin)
	c = e2e.Dial(t, s.Addr)
	for _, n := range []int{acked - 1, acked, acked} { // the first and the last are stored already
		v := add(n)
		if version, _ := v.Get("stream_version"); v.IsError() || version.Int != int64(n) {
			t.Errorf("event %d again: %.300v", n, v)
		}
	}
	if n := countEvents(t, c); n != int64(acked+1+e2e.DefaultPartitions-refused) {
		t.Errorf("%d events are stored, want %d", n, acked+1+e2e.DefaultPartitions-refused)
	}
	reportFault(t, "failed write", fmt.Sprintf("nothing; appends to %d of %d partitions get `READONLY`",
		refused, e2e.DefaultPartitions), "start it again", "nothing", took)
	s.Stop(t)
}

// TestTrouble_LockDeleted: a second server on one directory would write into the same files.
func TestTrouble_LockDeleted(t *testing.T) {
	s := e2e.Start(t, "")
	e2e.Dial(t, s.Addr).Must(t, "EAPPEND", "s", "Happened")
	if err := os.Remove(filepath.Join(s.Dir, "LOCK")); err != nil {
		t.Fatal(err)
	}
	second := e2e.Launch(t, s.Dir)
	if code := second.ExitCode(t); code == 0 || !strings.Contains(second.Log.String(), "locked") {
		t.Errorf("a second server ended with %d and this log:\n%s", code, second.Log.String())
	}
	s.Stop(t)
}

// TestTrouble_DirectoryDeleted: nothing may be acknowledged that nobody can find again.
func TestTrouble_DirectoryDeleted(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "s", "Happened")
	if err := os.RemoveAll(s.Dir); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if v, err := c.Do("EAPPEND", "s", "Happened"); err != nil || !v.IsError() {
			t.Fatalf("an append to a deleted directory got %v, %v", v, err)
		}
	}
}
