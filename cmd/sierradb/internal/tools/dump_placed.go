package tools

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// dumpedMap is the file placement as JSON.
type dumpedMap struct {
	Valid   bool               `json:"valid"`
	Number  uint64             `json:"number"`
	Factor  int                `json:"factor"`
	Nodes   []string           `json:"nodes"` // their states, by index
	Buckets []dumpedAssignment `json:"buckets"`
}

type dumpedAssignment struct {
	Homes []int  `json:"homes"`
	Move  string `json:"move,omitempty"`
}

// dumpMap prints the map that the node in a directory has stored.
func (c *toolCall) dumpMap(dir string) (int, error) {
	fs, id, err := c.openStore(dir)
	if err != nil {
		return 0, fmt.Errorf("%s can only be read inside its database: %w", core.MapName, err)
	}
	if !id.Placed {
		return 0, errWhole(core.MapName)
	}
	m, err := core.ReadMap(fs, id)
	if err != nil {
		return 0, err
	}
	d := dumpedMap{Valid: m.Known(), Number: m.Number, Factor: m.Factor, Nodes: []string{}, Buckets: []dumpedAssignment{}}
	for _, n := range m.Nodes {
		d.Nodes = append(d.Nodes, n.State.String())
	}
	for _, b := range m.Buckets {
		d.Buckets = append(d.Buckets, dumpedAssignment{Homes: b.Homes, Move: describeMove(b.Move)})
	}
	code := corruptionUnless(d.Valid)
	switch {
	case c.json:
		return code, c.printJSON(d)
	case !d.Valid:
		c.printf("the file is missing or corrupt")
		return code, nil
	}
	c.printf("map %d\nfactor %d", d.Number, d.Factor)
	for i, state := range d.Nodes {
		c.printf("node %d: %s", i, state)
	}
	for i, b := range d.Buckets {
		if b.Move != "" {
			b.Move = "; " + b.Move
		}
		c.printf("bucket %d: assigned to node %s%s", i, placement.List(b.Homes), b.Move)
	}
	return code, nil
}

func describeMove(m placement.Move) string {
	switch m.Why {
	case placement.NoMove:
		return ""
	case placement.Shortage:
		return fmt.Sprintf("node %d gets a replica (%s)", m.To, m.Why)
	}
	return fmt.Sprintf("a replica moves from node %d to node %d (%s)", m.From, m.To, m.Why)
}

// dumpReplica prints what a node has noted of its replica of a bucket.
func (c *toolCall) dumpReplica(fs vfs.FS, id core.Identity, b event.BucketID) (int, error) {
	if !id.Placed {
		return 0, errWhole(core.ReplicaInfoName)
	}
	noted, err := core.ReadReplicaInfo(fs, id, b)
	if err != nil {
		return 0, err
	}
	corrupt, err := core.IsReplicaInfoCorrupt(fs, id, b)
	if err != nil {
		return 0, err
	}
	valid, code := noted.ID != 0, corruptionUnless(!corrupt)
	switch {
	case !valid && !corrupt:
		return 0, fmt.Errorf("%s does not exist", c.args[0])
	case c.json:
		return code, c.printJSON(struct {
			Valid   bool   `json:"valid"`
			ID      uint64 `json:"raft_id"`
			Filling bool   `json:"filling"`
			Shared  bool   `json:"shared"`
		}{valid, noted.ID, noted.Filling, noted.Shared})
	case !valid:
		c.printf("no record is valid")
		return code, nil
	case corrupt:
		c.printf("one of two records is corrupt")
	}
	c.printf("Raft id %d\nfilling %t\nshared %t", noted.ID, noted.Filling, noted.Shared)
	return code, nil
}

// isElsewhere reports whether a file of a bucket is missing because other nodes have the bucket.
func isElsewhere(fs vfs.FS, id core.Identity, b event.BucketID, name string) bool {
	names, _ := fs.List(core.BucketDir(b))
	look, err := inspect.LookAt(fs, id, b)
	return err == nil && look.Holding == inspect.ReplicaAbsent && !slices.Contains(names, name)
}

func errWhole(file string) error {
	return errors.New("this database has all buckets, and uses no file " + file)
}
