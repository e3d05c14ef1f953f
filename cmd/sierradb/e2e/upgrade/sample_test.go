package upgrade

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

const (
	storedPartitions = 4
	storedGroup      = "billing"
)

// sampleNames has the zip files of testdata/stores.
var sampleNames = append([]string{"format8"}, samplesOfLastRelease...)

// samplesOfLastRelease has those that the last release can open, too.
var samplesOfLastRelease = []string{
	"format1", "format2", "format3", "format4", "format5", "format6", "format7", "cluster-format1", "cluster-format6",
	"archive-0.8.0", "archive-0.11.0", "split", "restored",
}

// A sample is an unpacked store that a release has written, with the servers that run on it.
type sample struct {
	dirs     []string // one, or those of three nodes
	settings []string
	format   string // which it has after its first start, as "format 7"
	want     e2e.StoreContents
	cluster  *e2e.Cluster
	nodes    []*e2e.Server
}

func unpack(t *testing.T, name string) *sample {
	t.Helper()
	dir, want := e2e.UnpackStore(t, name)
	s := &sample{dirs: []string{dir}, settings: storeSettings(), want: want, cluster: e2e.NewCluster(t)}
	s.format = "format 7"
	if name == "format8" {
		s.format = "format 8"
	}
	if strings.HasPrefix(name, "cluster-") {
		s.dirs = []string{beside(dir, "node0"), beside(dir, "node1"), beside(dir, "node2")}
	}
	if name == "split" {
		s.settings = append(s.settings, "--set", "bucket.count=4")
	}
	s.cluster.Args = s.settings
	return s
}

// beside returns where a zip file has the backup or the archive of its data directory.
func beside(dir, name string) string { return filepath.Join(filepath.Dir(dir), name) }

// storeSettings are those of the servers that write and read the stores.
func storeSettings() []string {
	return []string{
		"--set", "segment.size_bytes=8KiB", "--set", "bucket.count=2",
		"--set", fmt.Sprint("partition.count=", storedPartitions), "--set", "journal.size_bytes=256KiB",
	}
}

// start starts all nodes with a program, and waits until they serve.
func (s *sample) start(t *testing.T, p program) {
	t.Helper()
	if len(s.dirs) == 1 {
		args := append([]string{"--cluster-address", s.cluster.Addresses[0]}, s.settings...)
		s.nodes = []*e2e.Server{e2e.LaunchIn(t, p, e2e.FreeAddr(t), s.dirs[0], args...)}
		s.nodes[0].AwaitPing(t)
		return
	}
	for i, dir := range s.dirs {
		s.cluster.LaunchBy(t, p, i, e2e.FreeAddr(t), dir)
	}
	s.cluster.AwaitWell(t)
	s.nodes = s.cluster.Nodes[:]
}

func (s *sample) stop(t *testing.T) {
	t.Helper()
	for _, n := range s.nodes {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range s.nodes {
		n.WantEnd(t, 0)
	}
}

func (s *sample) verify(t *testing.T, p program) {
	t.Helper()
	for _, dir := range s.dirs {
		e2e.WantToolIn(t, p, 0, "no corruption", "verify", "--dir", dir)
	}
}

// awaitUpgrade waits until each node has the sample's format, and has rebuilt its index files.
func (s *sample) awaitUpgrade(t *testing.T) {
	t.Helper()
	for _, n := range s.nodes {
		e2e.Eventually(t, "the store has "+s.format+" and a new index", func() bool {
			status := n.ECluster(t, "")
			return strings.Contains(status, "store "+s.format) && !strings.Contains(status, "left to rebuild")
		})
	}
}

// wantNewFiles wants the stopped nodes to have that format on disk, in which each index file has a terms file.
func (s *sample) wantNewFiles(t *testing.T) {
	t.Helper()
	for _, dir := range s.dirs {
		e2e.WantTool(t, 0, s.format, "dump", filepath.Join(dir, "store.state"))
		names, _ := filepath.Glob(filepath.Join(dir, "buckets", "*", "*[0-9].idx"))
		for _, name := range names {
			if _, err := os.Stat(strings.TrimSuffix(name, ".idx") + ".terms.idx"); err != nil {
				t.Errorf("an index file was not rebuilt: %v", err)
			}
		}
	}
}

// wantContents wants each node to return all that the release has read.
func (s *sample) wantContents(t *testing.T, when string) {
	t.Helper()
	for i, n := range s.nodes {
		got := readStore(t, e2e.Connect(t, n), s.want)
		if !hasCommitTimes(s.want) {
			clearCommitTimes(got)
		}
		if !reflect.DeepEqual(got, s.want) {
			t.Fatalf("%s, node %d has\n%s\nwant\n%s", when, i, asJSON(t, got), asJSON(t, s.want))
		}
		if s.want.Lost == "" {
			continue
		}
		reply, err := e2e.Dial(t, n.Addr).Do("EPREAD", "*", "FROM", s.want.Lost)
		if !strings.HasPrefix(reply.Text(), "WRONGPOS") {
			t.Errorf("%s, a position behind lost events is answered %.200v, %v", when, reply, err)
		}
	}
}

// wantJobs lets the groups, if there are any, go on where they were.
func (s *sample) wantJobs(t *testing.T) {
	t.Helper()
	if s.want.Group == nil {
		return
	}
	jobs := takeJobs(t, s.nodes[0], storedGroup)
	if uint64(len(jobs)) != s.want.Group.Lag || s.want.Jobs != nil && !slices.Equal(jobs, s.want.Jobs) {
		t.Errorf("the group delivers %d events, want %d:\n%v\nwant\n%v", len(jobs), s.want.Group.Lag, jobs, s.want.Jobs)
	}
	if resumed := resumeSteered(t, s.nodes[0], s.want.Steered); !maps.EqualFunc(resumed, s.want.Resumed, slices.Equal) {
		t.Errorf("the groups deliver\n%q\nwant\n%q", resumed, s.want.Resumed)
	}
}

// wantAppends appends to each stream at its version.
func (s *sample) wantAppends(t *testing.T) {
	t.Helper()
	db := e2e.Connect(t, s.nodes[len(s.nodes)-1])
	if s.want.Snapshots != "" {
		reply, err := e2e.Dial(t, s.nodes[0].Addr).Do("EAPPEND", s.want.Snapshots, "Snapshot", "EXPECTED_VERSION", "0")
		if !strings.HasPrefix(reply.Text(), "WRONGVER") {
			t.Errorf("the first snapshot after an erasure is answered %v, %v", reply, err)
		}
	}
	for _, stream := range s.want.Streams {
		_, err := db.Append(t.Context(), client.NewEvent{
			Stream: stream.ID, PartitionKey: stream.PartitionKey, Name: "Later", Tags: []string{"seat:9"},
			Expected: client.Exactly(stream.Version),
		})
		if err != nil {
			t.Errorf("append to %s: %v", stream.ID, err)
		}
	}
}
