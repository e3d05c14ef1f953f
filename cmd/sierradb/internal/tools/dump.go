package tools

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

var dumpTool = tool{
	name: "dump",
	about: `Print the contents of a database file: a segment, an index file, raft.state,
member, placement or store.state. Use it to examine corruption, or to compare
the logs of two replicas.

Usage:
  sierradb dump FILE
`,
	notes: `
dump prints a segment one frame after the other. A frame holds one entry of the
log, usually a transaction with its events. Corrupt ranges are reported and
skipped. With --json, each frame or corrupt range is one line. For an index
file, dump prints the segment and offset of each event.

The tick of a transaction is the number by which readers merge it with those of
other buckets. It is not a time of day.

The output includes deleted events that compaction has not removed yet.
`,
	args:   []string{"FILE"},
	newRun: func(c *toolCall) toolRun { return &dumpCall{c} },
}

// dumpCall is one run of dump.
type dumpCall struct{ *toolCall }

func (c *dumpCall) run() (int, error) {
	file, err := filepath.Abs(c.args[0])
	if err != nil {
		return 0, err
	}
	if dir := archiveAround(file); dir != "" {
		return 0, errors.New(datadir.OnlyAnArchive(dir))
	}
	dir, name := filepath.Split(file)
	if name == "store.state" {
		_, id, err := c.openStore(dir)
		if err != nil {
			return 0, err
		}
		return cmdline.ExitOK, c.dumpIdentity(id)
	}
	if name == core.MapName {
		return c.dumpMap(dir)
	}
	// The directory above is needed for raft.state, and for segments with a corrupt header.
	store, id, storeErr := c.openStore(filepath.Join(dir, "..", ".."))
	number, err := strconv.ParseUint(filepath.Base(dir), 10, 16)
	if storeErr == nil && err != nil {
		storeErr = fmt.Errorf("%s is not the directory of a bucket", dir)
	}
	b := event.BucketID(number)
	isIndex := strings.HasSuffix(name, index.Ext)
	switch {
	case storeErr != nil && (isIndex || name == bucket.StateName || name == core.ReplicaInfoName):
		return 0, fmt.Errorf("%s can only be read inside its database: %w", name, storeErr)
	case storeErr == nil && isElsewhere(store, id, b, name):
		return 0, fmt.Errorf("this node has no replica of bucket %d", b)
	case name == core.ReplicaInfoName:
		return c.dumpReplica(store, id, b)
	case name == bucket.StateName:
		st, err := inspect.ReadState(store, id, b)
		if err != nil {
			return 0, err
		}
		return c.dumpState(st)
	case isIndex:
		return c.dumpIndex(bucket.IndexOptions(store, core.BucketDir(b), id.Salt, b, id.Partitions), name)
	}
	files, err := openDir(dir)
	if err != nil {
		return 0, err
	}
	segmentNumber, ok := bucket.SegmentNumber(name)
	if !ok {
		return 0, fmt.Errorf("%s is not the name of a segment, an index file, raft.state, member, placement or "+
			"store.state", name)
	}
	d := &dumper{toolCall: c.toolCall, w: bufio.NewWriterSize(c.stdout, 64<<10), partitions: id.Partitions}
	path := name
	inPlace := filepath.Clean(dir) == filepath.Join(dir, "..", "..", core.BucketDir(b))
	if storeErr == nil && inPlace { // the journal may have more of it
		files, path = store, core.BucketDir(b)+"/"+name
	}
	err = inspect.ReadSegment(files, path, segmentNumber, segment.Seed(id.Salt, b, segmentNumber),
		d.header, d.frame, d.corruption)
	if err = errors.Join(err, d.w.Flush()); err != nil {
		return 0, err
	}
	if d.isCorrupt {
		return cmdline.ExitCorruption, nil
	}
	return cmdline.ExitOK, nil
}

// dumpIdentity prints store.state, without the salt, which is secret.
func (c *toolCall) dumpIdentity(id core.Identity) error {
	var members []uint64 // Raft ids, by the index of the node
	for _, m := range id.Members() {
		members = append(members, m.ID)
	}
	if c.json {
		return c.printJSON(struct {
			Cluster     uuid.UUID           `json:"cluster_id"`
			Node        uuid.UUID           `json:"node_id"`
			Buckets     int                 `json:"buckets"`
			Partitions  int                 `json:"partitions"`
			SegmentSize int64               `json:"segment_size"`
			Complete    bool                `json:"complete"`
			Index       int                 `json:"node_index"`
			Members     []uint64            `json:"raft_ids"`
			Formed      bool                `json:"formed"`
			Placed      bool                `json:"placed"`
			CommitTimes bool                `json:"stamped,omitempty"`
			Format      segment.StoreFormat `json:"log_format,omitempty"`
		}{id.Cluster, id.Node, id.Buckets, id.Partitions, id.SegmentSize, id.Complete, id.Index(), members, id.Formed(),
			id.Placed, id.HasCommitTimes(), id.Format})
	}
	c.printf("cluster %s\nnode %s\nbuckets %d\npartitions %d\nsegment size %d\ncomplete %t",
		id.Cluster, id.Node, id.Buckets, id.Partitions, id.SegmentSize, id.Complete)
	if id.HasCommitTimes() {
		c.printf("format %d", id.Format)
	}
	if id.HasPeers() {
		c.printf("node index %d\nRaft ids %d\nformed %t\nplaced %t", id.Index(), members, id.Formed(), id.Placed)
	}
	return nil
}

func (c *toolCall) dumpState(st inspect.State) (int, error) {
	code := corruptionUnless(st.Valid)
	if c.json {
		return code, c.printJSON(struct {
			Valid  bool   `json:"valid"`
			Term   uint64 `json:"term"`
			Vote   uint64 `json:"vote"`
			Commit uint64 `json:"commit_index"`
		}{st.Valid, st.Term, st.Vote, st.Commit})
	}
	if !st.Valid {
		c.printf("no slot is valid")
		return code, nil
	}
	c.printf("term %d\nvote %d\ncommit index %d", st.Term, st.Vote, st.Commit)
	return code, nil
}

// dumper prints the frames of a segment.
type dumper struct {
	*toolCall
	w         *bufio.Writer
	isCorrupt bool
	// partitions is the count of the store. If it is 0, nobody knows which one is the bucket's own.
	partitions int
}

// dumped is a line of JSON: a frame or a corrupt place.
type dumped struct {
	Offset     int64             `json:"offset"`
	Corruption string            `json:"damage,omitempty"`
	Entry      uint64            `json:"entry,omitempty"`
	Term       uint64            `json:"term,omitempty"`
	Kind       string            `json:"kind,omitempty"`
	Size       int64             `json:"size,omitempty"`
	CRC        string            `json:"crc,omitempty"`
	Commit     uint64            `json:"commit_index,omitempty"`
	Events     []json.RawMessage `json:"events,omitempty"`
	Stored     int64             `json:"stored,omitempty"`
	Tick       int64             `json:"tick,omitempty,string"` // too large for the numbers of JavaScript
	Tombstones []dumpedTombstone `json:"shells,omitempty"`
	Own        []dumpedOwn       `json:"own,omitempty"`
}

func (d *dumper) header(h *segment.Header) error {
	if h == nil || d.json {
		return nil
	}
	fmt.Fprintf(d.w, "segment %d, from entry %d on\n", h.Number, h.Base)
	for _, n := range h.NextSequences {
		name := fmt.Sprint("partition ", n.Partition)
		if d.isOwn(n.Partition) {
			name = "the system partition"
		}
		fmt.Fprintf(d.w, "  %s continues with sequence %d\n", name, n.Sequence)
	}
	return nil
}

func (d *dumper) corruption(e *event.CorruptionError) error {
	d.isCorrupt = true
	if d.json {
		return d.line(dumped{Offset: e.Offset, Corruption: e.Reason})
	}
	_, err := fmt.Fprintf(d.w, "offset %d  corrupt: %s\n", e.Offset, e.Reason)
	return err
}

// kindNames are the kinds of entries as they are printed.
var kindNames = map[segment.EntryKind]string{
	segment.Empty: "empty", segment.ConfChange: "members", segment.Transaction: "transaction",
}

func (d *dumper) frame(off int64, f *segment.Frame) error {
	line := dumped{
		Offset: off, Entry: f.Entry.Index, Term: f.Entry.Term, Kind: kindNames[f.Entry.Kind], Size: f.Size,
		CRC: fmt.Sprintf("%08x", f.CRC),
	}
	var events []client.Event
	if f.Entry.Kind == segment.Transaction {
		b, err := segment.DecodeBody(f.Entry.Index, f.Entry.Data)
		if err != nil {
			return d.corruption(&event.CorruptionError{Offset: off, Reason: err.Error()})
		}
		line.Commit = b.Commit
		line.Stored = b.Stored
		line.Tick = b.Tick
		var ev event.Event
		for b.Next(&ev) {
			switch {
			case d.isOwn(ev.Partition):
				line.Own = append(line.Own, ownOf(&ev))
			case ev.Fate != event.Kept:
				line.Tombstones = append(line.Tombstones, tombstoneOf(&ev))
			default:
				events = append(events, clientEvent(&ev))
			}
		}
	}
	if d.json {
		for i := range events {
			line.Events = append(line.Events, appendJSON(nil, &events[i]))
		}
		return d.line(line)
	}
	fmt.Fprintf(d.w, "offset %d  entry %d  term %d  %s  %d bytes  crc %s",
		off, line.Entry, line.Term, line.Kind, line.Size, line.CRC)
	if line.Stored > 0 {
		fmt.Fprintf(d.w, "  stored %s", timeText(line.Stored))
	}
	if line.Tick > 0 {
		fmt.Fprintf(d.w, "  tick %d", line.Tick)
	}
	d.w.WriteByte('\n')
	d.printDeletions(&line)
	for i := range events {
		d.w.WriteString("  ")
		d.w.Write(append(appendText(nil, &events[i]), '\n'))
	}
	return nil
}

func (d *dumper) line(v dumped) error { return encodeLine(d.w, v) }

// clientEvent returns an event as clients see it. It shares the memory of ev.
func clientEvent(ev *event.Event) client.Event {
	e := client.Event{ID: ev.ID, TransactionID: ev.Transaction, PartitionKey: ev.Key,
		Partition: client.PartitionID(ev.Partition),
		Sequence:  uint64(ev.Sequence), Stream: ev.Stream, Version: uint64(ev.Version), Time: time.UnixMilli(ev.Timestamp),
		Name: ev.Name, Metadata: ev.Metadata, Payload: ev.Payload, Tags: ev.Tags.List()}
	if ev.Due != 0 {
		e.Due = time.UnixMilli(ev.Due)
	}
	return e
}
