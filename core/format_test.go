package core

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/vfs"

	"github.com/google/uuid"
)

var update = flag.Bool("update", false, "rewrite the golden files; a difference is a change of the format")

const goldenSalt = 0x1122334455667788

type field struct {
	bytes int
	note  string
}

// golden compares bytes with a file that has one line a field.
func golden(t *testing.T, path string, b []byte, fields ...field) {
	t.Helper()
	var out strings.Builder
	for _, f := range fields {
		fmt.Fprintf(&out, "%-34s %s\n", hex.EncodeToString(b[:f.bytes]), f.note)
		b = b[f.bytes:]
	}
	if *update {
		must(t, os.WriteFile(path, []byte(out.String()), 0o644))
	}
	want, err := os.ReadFile(path)
	must(t, err)
	if len(b) != 0 || out.String() != string(want) {
		t.Errorf("%s: the format has changed:\n%s", path, out.String())
	}
}

// TestFormat_StoreState pins the bytes of a slot of store.state.
func TestFormat_StoreState(t *testing.T) {
	head := []field{{8, "magic"}, {4, "format"}, {4, "complete"}, {8, "number of the write"},
		{16, "cluster"}, {16, "node"},
		{4, "buckets"}, {4, "partitions"}, {8, "segment size"}, {8, "salt"}}
	f := func(path string, placed bool, g group, fields ...field) {
		t.Helper()
		id := identity{
			placed: placed, bucketsMade: true, seq: 2, cluster: uuid.UUID{0xc1}, node: uuid.UUID{0x0d}, buckets: 4,
			partitions: 32, segmentSize: 256 << 20, salt: goldenSalt, group: g,
		}
		b := id.encode()
		golden(t, path, b, slices.Concat(head, fields)...)
		if got, ok, err := decodeIdentity(append(b, make([]byte, slotSize-len(b))...)); err != nil || !ok || got != id {
			t.Errorf("%s: decoded %+v, %v, %v", path, got, ok, err)
		}
	}
	f("testdata/store-state.hex", false, group{}, field{12, "zeros"}, field{4, "crc"})
	record := func(flags string, last ...field) []field {
		return append([]field{
			{4, "bytes of the founding record"}, {4, "crc of the founding record"}, {4, "zeros"}, {4, "crc"},
			{4, "index of this node"}, {4, flags},
			{8, "Raft id of node 0"}, {8, "Raft id of node 1"}, {8, "Raft id of node 2"},
		}, last...)
	}
	founders := [MembersMax]uint64{0x0a, 0x0b, 0x0c}
	f("testdata/store-state-cluster.hex", false, group{node: 2, formed: true, ids: founders}, record("formed")...)
	f("testdata/store-state-placed.hex", true, group{node: 11, ids: founders, joinedID: 0x0e},
		record("joined", field{8, "Raft id of this node"})...)
}

// TestFormat_Number: older programs go by the number alone, so it is the highest that the store needs.
func TestFormat_Number(t *testing.T) {
	f := func(logs segment.StoreFormat, journal uint32, placed bool, want byte) {
		t.Helper()
		id := identity{logs: logs, journal: journal, placed: placed, seq: 1}
		b := id.encode()
		got, ok, err := decodeIdentity(append(b, make([]byte, slotSize-len(b))...))
		if b[8] != want || err != nil || !ok || got != id {
			t.Errorf("%+v has format %d, want %d; decoded %+v, %v, %v", id, b[8], want, got, ok, err)
		}
	}
	f(0, 7, true, 4)
	f(segment.FormatCommitTimes, 0, true, 3)
	f(segment.FormatCommitTimes, 7, false, 4)
	f(segment.FormatUpgraded, 0, false, 5)
	f(segment.FormatUpgraded, journalMax, true, 5)
	f(segment.Format6, 0, false, 6)
	f(segment.Format6, journalMax, true, 6)
	f(segment.Format7, journalMax, true, 7)
}

func TestFormat_Member(t *testing.T) {
	seed := memberSeed(goldenSalt, uuid.UUID{0x0d}, 3)
	file := ReplicaInfo{ID: 0x0102030405060708, Filling: true}.encode(seed)
	record := file[:memberSize]
	golden(t, "testdata/member.hex", record, field{8, "magic"}, field{8, "Raft id"}, field{4, "flags"}, field{4, "crc"})
	if !bytes.Equal(file, slices.Concat(record, make([]byte, 4096-memberSize), record)) {
		t.Errorf("the file of %d bytes does not have the record at 0 and at 4096", len(file))
	}
	if flags := (ReplicaInfo{ID: 1, Shared: true}).encode(seed)[16]; flags != 2 {
		t.Errorf("a shared copy has the flags %d", flags)
	}
}

func TestFormat_Placement(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	must(t, writeMap(fs, goldenSalt, &placement.Map{
		Number: 300, Factor: 1,
		Nodes: []placement.Node{
			{State: placement.Draining}, {State: placement.Active}, {State: placement.Joining, ID: uuid.UUID{0x0d}},
		},
		Buckets: []placement.Bucket{
			{Homes: []int{1, 0}, Since: 7},
			{Homes: []int{1}, Since: 9, Move: placement.Move{From: 0, To: 1, Why: placement.Drain}},
		},
	}))
	file, err := fs.ReadFile("placement")
	must(t, err)
	golden(t, "testdata/placement.hex", file, field{8, "magic"}, field{2, "number"}, field{1, "factor"},
		field{1, "nodes"}, field{1, "node 0: draining"}, field{1, "node 1: active"}, field{1, "node 2: joining"},
		field{16, "its id"}, field{1, "buckets"},
		field{3, "bucket 0: count of homes, homes"}, field{1, "since"}, field{1, "no move"},
		field{2, "bucket 1: count of homes, homes"}, field{1, "since"}, field{3, "move: drain, from, to"}, field{4, "crc"})
}
