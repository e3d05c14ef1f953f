package completeness

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/event"
)

var cluster = uuid.UUID{1, 2, 3, 4, 5, 6, 7}

// dir returns a directory with one bucket and one partition, whose voters are 0 to 2 unless they are given.
func dir(node uint32, term, index uint64, events event.Sequence, voters ...[]uint32) Directory {
	if voters == nil {
		voters = [][]uint32{{0, 1, 2}}
	}
	r := Replica{Term: term, Index: index, Voters: voters, Next: map[event.PartitionID]event.Sequence{0: events}}
	return Directory{Cluster: cluster, Node: node, Buckets: 1, Partitions: 1, Replicas: []Replica{r}}
}

func TestCompareEvents(t *testing.T) {
	stranger, bare := dir(0, 1, 9, 9), dir(1, 0, 0, 0)
	stranger.Cluster = uuid.UUID{9}
	bare.Replicas = nil
	wider := dir(0, 1, 9, 9, []uint32{0})
	wider.Partitions = 2
	moving := [][]uint32{{0, 1, 3}, {0, 1, 2}}
	for name, c := range map[string]struct {
		old  []Directory
		want string
	}{
		"all agree":                  {[]Directory{dir(0, 1, 9, 9), dir(1, 1, 9, 9), dir(2, 1, 9, 9)}, ""},
		"one lags, and one is gone":  {[]Directory{dir(0, 1, 4, 4), dir(2, 1, 9, 9)}, ""},
		"a deposed leader is ahead":  {[]Directory{dir(0, 1, 20, 20), dir(1, 2, 10, 9)}, ""},
		"the archive is behind":      {[]Directory{dir(0, 1, 9, 9), dir(1, 1, 12, 12)}, "lacks 3 events"},
		"the ends are outdated":      {[]Directory{dir(0, 1, 8, 8), dir(1, 1, 8, 8)}, "has 1 event that the ends don't"},
		"one node":                   {[]Directory{dir(0, 1, 9, 9)}, "add the ends of node 1"},
		"a node without the replica": {[]Directory{dir(0, 1, 9, 9), bare}, "no majority"},
		"a replica without a vote":   {[]Directory{dir(0, 1, 9, 9), dir(5, 1, 9, 9)}, "no majority"},
		"no replica":                 {[]Directory{bare}, "no replica of bucket 0"},
		"only the new voters":        {[]Directory{dir(0, 1, 9, 9, moving...), dir(3, 1, 9, 9, moving...)}, "no majority"},
		"the voters of a short log":  {[]Directory{dir(0, 1, 2, 2, []uint32{0}), dir(5, 1, 9, 9)}, "no majority"},
		"half of the voters":         {[]Directory{dir(0, 1, 9, 9, []uint32{0, 1})}, "no majority"},
		"other partitions":           {[]Directory{wider}, "was not restored"},
		"another store":              {[]Directory{stranger}, "was not restored"},
	} {
		_, err := compareEvents(dir(0, 7, 11, 9, []uint32{0}), c.old)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestParse(t *testing.T) {
	line := func(d Directory) string {
		text, _ := json.Marshal(d)
		return string(text) + "\r\n"
	}
	first, second, stranger, outside := line(dir(0, 1, 1, 1)), line(dir(1, 1, 1, 1)), dir(1, 1, 1, 1), dir(1, 1, 1, 1)
	stranger.Cluster = uuid.UUID{9}
	outside.Replicas[0].Bucket = 1
	with := func(old, new string) string { return strings.Replace(second, old, new, 1) }
	counts := `"buckets":1,"partitions":1`
	if _, err := Parse([]byte(with(counts, `"buckets":1,"partitions":65536`))); err != nil {
		t.Error(err)
	}
	for _, text := range []string{
		with(cluster.String(), uuid.Nil.String()), with(`[[0,1,2]]`, `[]`), with(counts, `"buckets":2,"partitions":1`),
		with(counts, `"buckets":1,"partitions":65537`), `{"cluster_id":"` + cluster.String() + `"}`,
	} {
		if _, err := Parse([]byte(text)); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
	if got, err := Parse([]byte(first + "\n" + second)); err != nil || len(got) != 2 || got[1].Replicas[0].Next[0] != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
	for text, want := range map[string]string{
		" \n":               "it is empty",
		first + second[:40]: "line 2 is not a whole line",
		"Welcome\n" + first: "line 1 is not a whole line",
		`{"events":3}`:      "line 1 is not a whole line",
		line(outside):       "line 1 is not a whole line",
		first + with(counts, `"buckets":2,"partitions":2`): "different clusters",
		first + first:          "both of node 0",
		first + line(stranger): "different clusters",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestFactor(t *testing.T) {
	for want, old := range map[int][]Directory{
		0: {{}, {}},
		1: {{Factor: 3, Map: 7}, {Factor: 1, Map: 8}, {Factor: 5, Map: 2}, {}},
		5: {{}, {Factor: 5}, {}},
	} {
		if got := Factor(old); got != want {
			t.Errorf("got %d for %+v, want %d", got, old, want)
		}
	}
}

// A single server that has grown by node.count has one founder, and no placement map.
func TestReadFactor_OfAGrownServer(t *testing.T) {
	alone := core.Identity{}.Alone(0)
	f := func(want int, voters ...uint32) {
		t.Helper()
		d := Directory{Replicas: []Replica{{Voters: [][]uint32{{0}}}, {Voters: [][]uint32{{0}, voters}}}}
		if err := d.readFactor(nil, alone); err != nil || d.Factor != want {
			t.Errorf("with the voters %v: got %d, %v, want %d", voters, d.Factor, err, want)
		}
	}
	f(0, 0)
	f(3, 0, 1)
	f(3, 0, 1, 1, 2)
	f(5, 0, 1, 2, 3, 4)
	f(5, 0, 1, 2, 3, 4, 5, 6) // no placement map has a higher factor
}

func TestCompareUndos(t *testing.T) {
	fresh := core.Identity{Cluster: uuid.MustParse("00000000-0000-4000-8000-000000000000")}
	undone := fresh.Restored(uuid.UUID{7: 1}, 1<<16, true)
	undoneAgain := undone.Restored(uuid.UUID{7: 2}, 2<<16, true)
	old := &Directory{Cluster: undone.Cluster, Buckets: 4}
	if err := compareUndos(&Directory{Cluster: undoneAgain.Cluster, Buckets: 4}, old); !errors.Is(err, ErrUndone) {
		t.Errorf("a second undo: %v", err)
	}
	if err := compareUndos(&Directory{Cluster: fresh.Cluster, Buckets: 8}, old); err == nil {
		t.Error("a split that has no revision passes for one with the undo")
	}
	if err := compareUndos(&Directory{Cluster: fresh.Cluster, Buckets: 4}, old); err == nil || errors.Is(err, ErrUndone) {
		t.Errorf("the directory from before the undo: %v", err)
	}
	split := &Directory{Cluster: core.InheritRevision(uuid.UUID{7: 3}, fresh.Cluster), Buckets: 8}
	if err := compareUndos(split, old); err == nil || errors.Is(err, ErrUndone) {
		t.Errorf("a split of the directory from before the undo: %v", err)
	}
}
