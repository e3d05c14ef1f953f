package server

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/core/route"
	"sierradb/internal/testkit/slowtest"
)

// fillStore appends n events to streams in all partitions, and returns how many each has.
func fillStore(t *testing.T, s *e2e.Server, n int) (perPartition []int) {
	t.Helper()
	c := e2e.Dial(t, s.Addr)
	perPartition = make([]int, e2e.DefaultPartitions)
	payload := strings.Repeat("x", 200)
	const batch = 1000
	for done := 0; done < n; done += batch {
		for i := range batch {
			c.Add("EAPPEND", fmt.Sprintf("stream-%d", (done+i)%500), "Happened", "PAYLOAD", payload)
		}
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for range batch {
			v, err := c.Next()
			if err != nil || v.IsError() {
				t.Fatalf("append: %v, %v", v, err)
			}
			p, _ := v.Get("partition_id")
			perPartition[p.Int]++
		}
	}
	return perPartition
}

// flipBit flips one bit of a file.
func flipBit(t *testing.T, name string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], offset); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 1 << 3
	if _, err := f.WriteAt(b[:], offset); err != nil {
		t.Fatal(err)
	}
}

// readAround reads a partition from its begin to its end, and jumps over events that can't be
// read one by one.
func readAround(c *e2e.Conn, partition, events int) (read int, lost []int, err error) {
	for from := 0; from < events; {
		v, err := c.Do("EPSCAN", strconv.Itoa(partition), strconv.Itoa(from), "+", "COUNT", "1000")
		if err != nil {
			return read, lost, err
		}
		if v.IsError() {
			lost = append(lost, from)
			from++
			continue
		}
		found, _, err := e2e.Page(v)
		if err != nil || len(found) == 0 {
			return read, lost, fmt.Errorf("partition %d from %d: %d events, %v", partition, from, len(found), err)
		}
		read, from = read+len(found), from+len(found)
	}
	return read, lost, nil
}

// streamOf returns a new stream that lives in a partition.
func streamOf(partition int) string {
	for i := 0; ; i++ {
		stream := fmt.Sprintf("new-%d", i)
		if int(route.PartitionOf(route.KeyOf(stream), e2e.DefaultPartitions)) == partition {
			return stream
		}
	}
}

// removeIndex removes the index files of a database, so that the next start reads all of the log.
func removeIndex(t *testing.T, dir string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "buckets", "*", "*.idx"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no index files: %v", err)
	}
	for _, name := range names {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCorruption_OneBit flips one bit of a sealed segment: reads miss the events of that frame and no other, the log
// names it, and all partitions take appends.
func TestCorruption_OneBit(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	const events = 60_000
	s := e2e.Start(t, filepath.Join(t.TempDir(), "data"), "--config",
		e2e.WriteConfig(t, "[segment]\nsize_bytes = 1048576\n"))
	want := fillStore(t, s, events)
	s.Stop(t)
	file := filepath.Join("buckets", "00001", "0000000002.seg")
	flipBit(t, filepath.Join(s.Dir, file), 500_000)

	s = s.Restart(t)
	c := e2e.Dial(t, s.Addr)
	read, refused, lostEvents := 0, 0, 0
	for p, n := range want {
		got, lost, err := readAround(c, p, n)
		if err != nil {
			t.Fatal(err)
		}
		read, lostEvents = read+got, lostEvents+len(lost)
		v, err := c.Do("EAPPEND", streamOf(p), "Happened")
		if err != nil {
			t.Fatal(err)
		}
		if v.IsError() {
			refused++
			if !strings.HasPrefix(v.Text(), "READONLY") || !strings.Contains(v.Text(), file) {
				t.Errorf("append to partition %d: %v", p, v)
			}
		}
	}
	t.Logf("%d of %d events are read, %d are lost, %d of %d partitions take no appends",
		read, events, lostEvents, refused, len(want))
	if read+lostEvents != events || lostEvents == 0 || lostEvents > 3 || refused != 0 {
		t.Errorf("one bit cost %d of %d events, and %d partitions take no appends", events-read, events, refused)
	}
	log := s.Log.String()
	if strings.Count(log, "level=ERROR") != 1 || !strings.Contains(log, `msg="stored data is corrupt" file=`+file) {
		t.Errorf("the log does not name the damage once")
	}
	if info, err := c.Do("INFO", "store"); err != nil || !strings.Contains(info.Text(), "\nholes:1\r") {
		t.Errorf("INFO store does not count the damage: %v, %v", info, err)
	}
	if code, out, _ := e2e.RunTool(t, "status", s.Addr); code != 3 ||
		!strings.Contains(out, "corrupt ranges found: 1") {
		t.Errorf("status exits with %d and says %s", code, out)
	}
}

// TestCorruption_MisplacedFile puts a segment of one bucket in the place of another one's: that costs the
// events which belong there and no other, and the file stays as it is.
func TestCorruption_MisplacedFile(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	const events = 20_000
	s := e2e.Start(t, filepath.Join(t.TempDir(), "data"), "--config",
		e2e.WriteConfig(t, "[segment]\nsize_bytes = 262144\n"))
	want := fillStore(t, s, events)
	s.Stop(t)
	file := filepath.Join("buckets", "00001", "0000000002.seg")
	foreign, err := os.ReadFile(filepath.Join(s.Dir, "buckets", "00000", "0000000002.seg"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(s.Dir, file), foreign, 0o600); err != nil {
		t.Fatal(err)
	}

	s = s.Restart(t)
	c := e2e.Dial(t, s.Addr)
	read, lost := 0, 0
	for p, n := range want {
		got, missing, err := readAround(c, p, n)
		if err != nil {
			t.Fatal(err)
		}
		read, lost = read+got, lost+len(missing)
	}
	t.Logf("%d of %d events are read, %d are lost", read, events, lost)
	if read+lost != events || lost == 0 || lost > 262144/200 {
		t.Errorf("one file of 256 KiB cost %d of %d events", events-read, events)
	}
	log := s.Log.String()
	if strings.Count(log, "level=ERROR") != 1 || !strings.Contains(log, `msg="events are lost" file=`+file) {
		t.Errorf("the log does not name the damage once:\n%s", log)
	}
	if after, err := os.ReadFile(filepath.Join(s.Dir, file)); err != nil || !bytes.Equal(after, foreign) {
		t.Errorf("the server changed a file that isn't its own: %v", err)
	}
}
